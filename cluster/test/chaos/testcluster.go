package main

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ethereum/go-ethereum/ethclient"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
	"github.com/keysteward/keysteward/cluster/test/chaos/ledger"
)

const (
	// confirmations is the number of blocks until a deposit is final. It is more than one, so that
	// a deposit becomes included and final in different passes of the controller.
	confirmations = 2
	// quarantineTime is the quarantine after proof of termination, in cluster time.
	quarantineTime = 500 * time.Millisecond
	pollTime       = 50 * time.Millisecond
	// diskBytes is the size of disks in memory. They must have room for the log of a long run.
	diskBytes = 512 << 20
)

// testCluster contains all processes: nodes, the links between them, and geth. The caller must
// close it.
type testCluster struct {
	faults.Cluster
	apiClient

	keysteward    string // path of the program
	count         int
	down          bool // nodes are stopped
	dir           string
	referee       referee
	stopMeasuring func() error
	// disks contains the unmount functions.
	disks []func() error
	// loopDisks and duties are nil outside the phase "duties".
	loopDisks []*faults.LoopDisk
	duties    *dutyRecord
	chain     *ethclient.Client
	ledger    *ledger.Reader
	// kubernetes is nil without logical clouds.
	kubernetes *local.Kubernetes
	slow       int  // member with a slow clock
	snapshots  bool // nodes create snapshots frequently
	kills      int  // nodes killed by --crash
	// reserve reserves a member's process for a fault, unreserve releases it.
	reserve   func(member int) bool
	unreserve func(member int)

	// proxiedUIDs has the UIDs of the pods with a real signer proxy.
	proxiedUIDs sync.Map
	// proposingLate is held during the fault late-proposals.
	proposingLate sync.Mutex
}

func startCluster(ctx context.Context, p program, dir string) (s *testCluster, err error) {
	s = &testCluster{
		keysteward: p.keysteward, count: p.nodes, dir: dir, slow: p.slowMember(),
		reserve: func(int) bool { return true }, unreserve: func(int) {},
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.close(ctx))
		}
	}()
	s.Cluster, err = faults.Open(ctx, dir, p.keysteward, p.nodes)
	if err != nil {
		return s, err
	}
	syncedFile := ""
	if !p.hasOwnDisks() {
		syncedFile = filepath.Join(dir, "synced")
	}
	s.stopMeasuring = s.referee.stalls.measure(ctx, syncedFile)
	if err := s.authenticate(); err != nil {
		return s, err
	}
	flags := []string{
		"--confirmations", strconv.Itoa(confirmations), "--witness", "operator",
		"--rest-after-proof", quarantineTime.String(),
	}
	if !p.crash {
		flags = append(flags, "--spare-keys", strconv.Itoa(pods),
			"--seconds-per-slot", strconv.Itoa(secondsPerSlot), "--slots-per-epoch", strconv.Itoa(slotsPerEpoch))
		if err := s.setUp(ctx, p); err != nil {
			return s, err
		}
	}
	if p.kubernetes != "" {
		s.kubernetes, err = local.StartKubernetes(ctx, p.kubernetes, filepath.Join(dir, "kubernetes"))
		if err != nil {
			return s, err
		}
	}
	s.chain, err = ledger.StartGeth(ctx, p.geth, dir, s.Nodes)
	if err != nil {
		return s, err
	}
	s.ledger, err = ledger.Open(ctx, s.chain, s.Nodes.FundedAddress())
	if err != nil {
		return s, err
	}
	return s, s.Start(ctx, ledger.ChainOf(s.Nodes), append(flags, ledger.Flags(s.Nodes)...)...)
}

// authenticate reads the token and CA for requests.
func (s *testCluster) authenticate() error {
	token, err := os.ReadFile(s.Nodes.AdminToken())
	if err != nil {
		return fmt.Errorf("token: %w", err)
	}
	pem, err := os.ReadFile(s.Nodes.CA())
	if err != nil {
		return fmt.Errorf("CA of the nodes: %w", err)
	}
	authorities := x509.NewCertPool()
	authorities.AppendCertsFromPEM(pem)
	s.apiClient = apiClient{
		token:       strings.TrimSpace(string(token)),
		authorities: authorities,
		http:        newHTTPClient(authorities),
	}
	return nil
}

// newClient returns a client.Client that tries the given node first.
func (s *testCluster) newClient(first int, retryFor time.Duration) (*client.Client, error) {
	apis := s.Nodes.APIs()
	first %= len(apis)
	c, err := client.New(client.Config{
		Servers:        slices.Concat(apis[first:], apis[:first]),
		TokenFile:      s.Nodes.AdminToken(),
		CAFile:         s.Nodes.CA(),
		UserAgent:      "keysteward-chaos",
		RequestTimeout: callTime,
		RetryFor:       retryFor,
		BackoffMin:     pollTime,
		BackoffMax:     500 * time.Millisecond,
	})
	if err != nil {
		return nil, fmt.Errorf("client: %w", err)
	}
	return c, nil
}

// mayMount reports whether this process can mount disks in memory.
func mayMount() bool { return runtime.GOOS == "linux" && os.Geteuid() == 0 }

// hasOwnDisks reports whether the nodes get disks in memory, so that the speed of the machine's
// disk does not matter.
func (p program) hasOwnDisks() bool {
	lacksLoops := p.phase == phaseDuties && p.noLoops != nil
	return p.disks && !p.crash && !lacksLoops
}

// setUp prepares clocks and disks. In half of the runs, nodes create snapshots every few seconds,
// but keep the whole log for the audit. The clock of one member is slow, except in the phase
// "duties", which needs the default Raft timeouts.
func (s *testCluster) setUp(ctx context.Context, p program) (err error) {
	if p.phase == phaseDuties {
		s.duties = &dutyRecord{nodes: s.count, stalls: &s.referee.stalls}
		err = s.RelaySigners(ctx)
	} else {
		err = s.Points.SlowClock(faults.NodeName(s.slow), clockSlowdown)
	}
	s.snapshots = p.seed/2%2 == 0
	if s.snapshots {
		err = errors.Join(err, s.Points.SnapshotOften(), s.Points.KeepLog())
	}
	for i := 0; p.disks && err == nil && i < s.count; i++ {
		err = s.mount(ctx, p, i)
	}
	return err
}

// mount gives a member a separate disk: one that can be frozen in the phase "duties", and otherwise
// one that can be filled.
func (s *testCluster) mount(ctx context.Context, p program, member int) (err error) {
	var unmount func() error
	switch {
	case p.phase != phaseDuties:
		unmount, err = s.MountDisk(member, diskBytes)
	case p.noLoops == nil:
		var loop *faults.LoopDisk
		loop, unmount, err = s.MountLoopDisk(ctx, member, diskBytes)
		s.loopDisks = append(s.loopDisks, loop)
	}
	if unmount != nil {
		s.disks = append(s.disks, unmount)
	}
	return err
}

// stop stops nodes and chain. Their disks stay.
func (s *testCluster) stop() error {
	if err := s.Close(); err != nil {
		return fmt.Errorf("stop the nodes: %w", err)
	}
	s.down = true
	return nil
}

// close stops all processes, and copies the contents of the in-memory disks to the run's folder.
func (s *testCluster) close(ctx context.Context) error {
	if s.chain != nil {
		s.chain.Close()
	}
	var errs []error
	if s.stopMeasuring != nil {
		errs = append(errs, s.stopMeasuring())
	}
	if !s.down {
		errs = append(errs, s.Close())
	}
	for _, unmount := range s.disks {
		errs = append(errs, unmount())
	}
	if s.kubernetes != nil {
		errs = append(errs, s.kubernetes.Close(ctx))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("stop: %w", err)
	}
	return nil
}
