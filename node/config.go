package node

import (
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/datadir"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/internal/consensus"
	"github.com/keysteward/keysteward/node/tracing"
)

// Config configures a node. Zero durations are replaced by defaults.
type Config struct {
	// Name is the node's name, such as the name of its pod. The node's ID is derived from it once
	// and kept in DataDir.
	Name string
	// DataDir holds the log, the snapshots and the node's ID.
	DataDir string
	// MinFreeDisk is the required free disk space in bytes. With less space, the node is not ready,
	// and it leads only if no other member can. 0 means [datadir.DefaultMinFreeDisk] or 5 % of the disk,
	// whichever is less. A negative number disables the check.
	MinFreeDisk int64
	// SnapshotsKept is the number of snapshots that stay on disk. 0 means [DefaultSnapshotsKept].
	SnapshotsKept int
	// RaftAdvertise is the host:port at which other members reach this one.
	RaftAdvertise string
	// APIAdvertise is the URL of this node's API.
	APIAdvertise string

	// HeartbeatTimeout is how long a follower waits for a message from the leader before it starts
	// an election.
	HeartbeatTimeout time.Duration
	// ElectionTimeout is the time after which a candidate tries again. It must be at least
	// HeartbeatTimeout, which is also the default.
	ElectionTimeout time.Duration
	// LeaseTimeout is how long a leader may be out of contact with a quorum before it steps down.
	// The default and the maximum are HeartbeatTimeout. Safety does not depend on the lease,
	// because a majority confirms each read and commits each write.
	LeaseTimeout time.Duration
	// TickInterval is the time between two log entries that advance cluster time.
	TickInterval time.Duration
	// CommitTimeout is the limit after which a stuck process exits. It applies to a leader that
	// cannot commit, and to a controller (a control loop of the leader) that was told to stop but
	// keeps running. It does not apply while the node lacks processor time.
	CommitTimeout time.Duration

	// Network is what the node's flags say about the Ethereum network. It is nil if they name none.
	Network *fsmpb.Network
	// CheckChain returns an error while the node sees a different Ethereum chain than the one
	// recorded in the cluster's data. It may be nil, and must not block. It does not affect
	// readiness.
	CheckChain func(*fsm.View) error
	// Sealer decides whether this node may lead.
	Sealer Sealer
	Logger *slog.Logger
	// Checks returns additional readiness checks. It may be nil.
	Checks func() []Check
	// Unfit returns a reason why another node should lead, such as an expired certificate, or "" if
	// there is none. It may be nil.
	Unfit func() string
	// Applied is called after each log entry was applied, with the states before and after the
	// entry. It may be nil. It must not block or change its arguments, because proposals wait for
	// it.
	Applied func(entry []byte, results []fsm.Result, before, after *fsm.View)

	// Tracer traces commands and reads. If it is nil, nothing is traced.
	Tracer trace.Tracer
	// Origins remembers the last API request that caused background work for a pod or a logical
	// cloud, so that the work can be traced to that request. It may be nil.
	Origins *tracing.Origins
	// RequestLevel is the level at which the node logs each proposed command.
	RequestLevel slog.Level

	// Only tests set the following fields. free measures the free disk space, and diskInterval is
	// the time between two measurements. rpcTimeout limits the wait for another member's response.
	// wrapLog lets a test delay writes to the log. starved replaces the measurement of whether the
	// node lacks processor time.
	starved      func() bool
	free         func(folder string) (datadir.Space, error)
	diskInterval time.Duration
	rpcTimeout   time.Duration
	wrapLog      func(consensus.DiskLog) consensus.DiskLog
}

// Sealer reports whether this node has a usable key-encryption key.
type Sealer interface {
	// Usable reports whether this node can decrypt the secrets in the view, and gives the reason if
	// it cannot. A node that cannot decrypt them still votes and replicates, but does not lead.
	Usable(view *fsm.View) (reason string, ok bool)
}

const (
	// DefaultHeartbeatTimeout balances needless elections against fast failover. A leader that
	// stalls for 300 ms causes no election, even with 100 ms between two heartbeats. A dead leader
	// is noticed after at most three timeouts (1.5 s). A validator's signing request may take 2.5
	// s, so one second remains to elect a new leader and sign.
	DefaultHeartbeatTimeout = 500 * time.Millisecond
	defaultTickInterval     = 5 * time.Second
	defaultCommitTimeout    = 20 * time.Second
	maxNameBytes            = 200
	// DefaultSnapshotsKept keeps a second snapshot in case the newest one is damaged.
	DefaultSnapshotsKept = 2
)

var nodeName = regexp.MustCompile(`^[A-Za-z0-9][-._A-Za-z0-9]*$`)

func (c *Config) complete() error {
	fallback := func(d *time.Duration, value time.Duration) {
		if *d == 0 {
			*d = value
		}
	}
	fallback(&c.HeartbeatTimeout, DefaultHeartbeatTimeout)
	fallback(&c.ElectionTimeout, c.HeartbeatTimeout)
	fallback(&c.LeaseTimeout, c.HeartbeatTimeout)
	for _, d := range []*time.Duration{&c.HeartbeatTimeout, &c.ElectionTimeout, &c.LeaseTimeout} {
		*d *= time.Duration(failpoint.ClockFactor())
	}
	fallback(&c.TickInterval, defaultTickInterval)
	fallback(&c.CommitTimeout, defaultCommitTimeout)
	fallback(&c.diskInterval, diskInterval)
	if c.SnapshotsKept == 0 {
		c.SnapshotsKept = DefaultSnapshotsKept
	}
	if c.free == nil {
		c.free = datadir.MeasureSpace
	}
	if c.wrapLog == nil {
		c.wrapLog = func(l consensus.DiskLog) consensus.DiskLog { return l }
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c.check()
}

func (c *Config) check() error {
	switch {
	case len(c.Name) > maxNameBytes || !nodeName.MatchString(c.Name):
		return fmt.Errorf("node name %q: expected at most %d letters, digits, '-', '_' and '.'", c.Name, maxNameBytes)
	case c.RaftAdvertise == "":
		return errors.New("advertised Raft address is empty")
	case c.Sealer == nil:
		return errors.New("node has no sealer")
	case c.SnapshotsKept < 0:
		return fmt.Errorf("cannot keep %d snapshots: expected at least 1", c.SnapshotsKept)
	case c.TickInterval < 0, c.CommitTimeout < 0:
		return fmt.Errorf("tick interval %v, commit timeout %v: must not be negative", c.TickInterval, c.CommitTimeout)
	case c.LeaseTimeout > c.HeartbeatTimeout:
		return fmt.Errorf("lease timeout %v: must be at most the heartbeat timeout %v",
			c.LeaseTimeout, c.HeartbeatTimeout)
	case c.ElectionTimeout < c.HeartbeatTimeout:
		return fmt.Errorf("election timeout %v: must be at least the heartbeat timeout %v",
			c.ElectionTimeout, c.HeartbeatTimeout)
	}
	return nil
}
