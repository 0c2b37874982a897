package server

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
)

// nodeOptions are the flags about the node's name, disk, elections and shutdown.
type nodeOptions struct {
	name, dataDir       string
	hostName            string // hostName is the default of name.
	heartbeat, election time.Duration
	lease, shutdown     time.Duration
	drain               time.Duration
	minFreeDisk         diskSpace
	snapshotsKept       int
	maxFeatureLevel     uint32
}

func (o *nodeOptions) bind(f *pflag.FlagSet) {
	o.hostName, _ = os.Hostname()
	f.StringVar(&o.name, "name", o.hostName,
		"node name, from which the node ID is derived at the first start (default: the host name)")
	// The default is hidden, so that the help text is the same on every machine.
	f.Lookup("name").DefValue = ""
	f.StringVar(&o.dataDir, "data-dir", "", "folder for the log, snapshots and the node ID (required)")
	f.DurationVar(&o.heartbeat, "heartbeat-timeout", node.DefaultHeartbeatTimeout,
		"time without contact to the leader before a node starts an election; "+
			"also the maximum time that a leader waits for its disk")
	f.DurationVar(&o.election, "election-timeout", 0,
		"time before a candidate retries an election (default: --heartbeat-timeout)")
	f.DurationVar(&o.lease, "lease-timeout", 0,
		"time without a quorum after which a leader steps down; at most --heartbeat-timeout (default: "+
			"--heartbeat-timeout)")
	f.DurationVar(&o.shutdown, "shutdown-timeout", 10*time.Second,
		"maximum time for the leadership transfer at shutdown")
	f.DurationVar(
		&o.drain,
		"drain",
		0,
		"time for which the node keeps serving at shutdown, after it reports that it is not ready",
	)
	f.Var(&o.minFreeDisk, "min-free-disk",
		"free space in --data-dir below which the node is not ready and transfers leadership, such as 256Mi "+
			"(default: 256Mi, or 5 % of the disk if that is less; 0: disabled)")
	f.IntVar(&o.snapshotsKept, "snapshots-kept", node.DefaultSnapshotsKept, "number of snapshots to keep in --data-dir")
	f.Uint32Var(&o.maxFeatureLevel, "max-feature-level", 0,
		"highest feature level to which this node raises the cluster, so that an upgrade can be rolled back; "+
			"at least 14; set it on all members (0: no limit)")
}

func (o *nodeOptions) checkMaxFeatureLevel() error {
	if o.maxFeatureLevel == 0 || o.maxFeatureLevel >= node.MinFeatureLevel {
		return nil
	}
	return fmt.Errorf(
		"--max-feature-level %d: this version does not work below level %d; set at least that or remove the flag, or stay with 0.12.0 while you need a way back to an earlier version",
		o.maxFeatureLevel,
		node.MinFeatureLevel,
	)
}

func (o *nodeOptions) checkElections() error {
	const shortest = 5 * time.Millisecond // hashicorp/raft accepts nothing shorter.
	switch {
	case o.heartbeat != 0 && o.heartbeat < shortest:
		return fmt.Errorf("--heartbeat-timeout %v: expected at least %v", o.heartbeat, shortest)
	case o.lease != 0 && o.lease < shortest:
		return fmt.Errorf("--lease-timeout %v: expected at least %v", o.lease, shortest)
	case o.lease > o.heartbeat:
		return fmt.Errorf("--lease-timeout %v: expected at most --heartbeat-timeout, %v", o.lease, o.heartbeat)
	case o.election != 0 && o.election < o.heartbeat:
		return fmt.Errorf("--election-timeout %v: expected at least --heartbeat-timeout, %v", o.election, o.heartbeat)
	}
	return nil
}

func (o *nodeOptions) open(c *components, network *fsmpb.Network) (err error) {
	node.PaceGarbageCollection()
	cfg := node.Config{
		Name:             o.name,
		DataDir:          o.dataDir,
		APIAdvertise:     c.apiURL,
		HeartbeatTimeout: o.heartbeat,
		ElectionTimeout:  o.election,
		LeaseTimeout:     o.lease,
		Sealer:           c.sealer,
		Logger:           c.log,
		Checks:           c.readinessChecks,
		Unfit:            c.whyUnfitToLead,
		MinFreeDisk:      o.minFreeDisk.bytes,
		SnapshotsKept:    o.snapshotsKept,
		Network:          network,
		CheckChain:       c.checkChain,
		Tracer:           c.tracing.Tracer(),
		Origins:          c.origins,
		RequestLevel:     c.requestLevel,
	}
	if c.epochLedger != nil {
		cfg.Applied = c.epochLedger.Observe
	}
	c.node, err = node.Open(cfg, c.link)
	if err != nil {
		return fmt.Errorf("--data-dir %s: %w", o.dataDir, err)
	}
	return nil
}

// diskSpace is the value of --min-free-disk. The field bytes has the meaning of
// [node.Config.MinFreeDisk]: 0 selects the default, and a negative number disables the check.
type diskSpace struct {
	text  string
	bytes int64
}

var _ pflag.Value = (*diskSpace)(nil)

// String implements pflag.Value.
func (s *diskSpace) String() string { return s.text }

// Type implements pflag.Value.
func (s *diskSpace) Type() string { return "size" }

var errSize = errors.New("expected a size such as 256Mi or 1Gi, or 0")

// Set implements pflag.Value.
func (s *diskSpace) Set(text string) error {
	q, err := resource.ParseQuantity(text)
	if err != nil || q.Sign() < 0 {
		return errSize
	}
	s.bytes = q.Value()
	s.text = text
	if s.bytes == 0 {
		s.bytes = -1
	}
	return nil
}
