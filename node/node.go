package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/internal/datadir"
	"github.com/keysteward/keysteward/node/link"
)

// Node is one member of the cluster.
type Node struct {
	cfg      Config
	log      *slog.Logger
	folder   *datadir.Folder
	link     *link.Link
	replica  *replica
	raft     *raft.Raft
	waits    *diskWaits
	timedLog timedLog
	entries  *backgroundLog
	cache    *logCache
	disk     *Disk
	metrics  *metrics
	trans    *transport

	session atomic.Pointer[Session]
	leader  leaderSignal
	caught  atomic.Bool
	leaving atomic.Bool
	// processor notices when this node lacks processor time.
	processor processorWaits
	// shouldNotLead is true while this node is sealed or unfit. reloading serializes the changes of Raft's timeouts.
	shouldNotLead atomic.Bool
	reloading     sync.Mutex
	// suspected is when this node last saw a sign that its own link or process is slow, or nil. See [Node.suspectSelf].
	suspected atomic.Pointer[time.Time]
	// transfers counts how many times in a row this node has tried to transfer leadership because it was not eligible to lead.
	// lastTransfer is the time of the latest attempt.
	transfers    int
	lastTransfer time.Time
	// reports maps a node ID to its lastReport. It is cleared when this node becomes the leader.
	reports sync.Map

	controllers []Controller
	// working maps the name of each running controller to a channel that is closed when it stops.
	working sync.Map
	// ctx is canceled when the node closes or fails.
	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup
	// life guards begun. It also ensures that no goroutine starts once the node is closing.
	life   sync.Mutex
	begun  bool
	close  func() error
	failed chan error
}

const (
	// snapshotAfter is the number of new log entries after which Raft takes a snapshot.
	snapshotAfter = 65_536
	// trailingLogs is the number of entries kept after a snapshot, so that a follower can catch up from the log after an
	// outage.
	trailingLogs = 131_072
)

// Open opens the node's data folder and connects to the members that are listed in its log. The node then votes and
// replicates, but opens no leadership session before Start. The node owns the link: Close closes it, and so does Open if it
// fails.
func Open(cfg Config, link *link.Link) (opened *Node, err error) {
	cfg.RaftAdvertise = link.Advertised()
	failpoint.SetNode(cfg.Name)
	n := &Node{link: link, failed: make(chan error, 1), metrics: newMetrics()}
	n.leader.renew()
	n.replica = &replica{machine: fsm.New(), fail: n.fail, metrics: n.metrics, dataDir: cfg.DataDir, advanced: make(chan struct{}, 1)}
	n.replica.begun = make(chan struct{}, 1)
	n.close = sync.OnceValue(n.shutDown)
	n.ctx, n.stop = context.WithCancel(context.Background())
	defer func() {
		if err != nil {
			n.stop()
			err = errors.Join(datadir.WithNextStep(err), n.closeStores())
		}
	}()
	if err := cfg.complete(); err != nil {
		return nil, err
	}
	n.cfg = cfg
	n.log = cfg.Logger
	n.folder, err = datadir.Open(cfg.DataDir, cfg.Name)
	if err != nil {
		return nil, err
	}
	n.disk = datadir.NewDisk(cfg.DataDir, cfg.MinFreeDisk, cfg.free)
	logger := raftLogger(n.log, n.leaving.Load)
	stores := datadir.StoreConfig{Logger: n.log, RaftLogger: logger, SnapshotsKept: cfg.SnapshotsKept, Failed: n.diskFailed}
	if err := n.folder.OpenStores(stores); err != nil {
		return nil, err
	}
	if err := n.startRaft(logger); err != nil {
		return nil, err
	}
	return n, nil
}

// Start allows the node to lead. The controllers run in each of the node's leadership sessions. Only the first call has an
// effect.
func (n *Node) Start(controllers ...Controller) {
	n.life.Lock()
	defer n.life.Unlock()
	if n.begun || n.ctx.Err() != nil {
		return
	}
	n.begun = true
	n.controllers = controllers
	n.running.Go(func() { followLeadership(n.ctx, n.raft.LeaderCh(), n.startLeadership) })
	n.running.Go(func() { n.watchLeader(n.ctx) })
	n.running.Go(func() { n.answerTestWrites(n.ctx) })
	n.running.Go(func() { n.keepTime(n.ctx) })
	n.running.Go(func() { n.watchHeartbeats(n.ctx) })
	n.running.Go(func() { n.watchSeal(n.ctx) })
	n.running.Go(func() { n.watchDisk(n.ctx) })
}

func (n *Node) startRaft(logger hclog.Logger) (err error) {
	n.waits = &diskWaits{slow: n.cfg.HeartbeatTimeout / 2}
	n.timedLog = timedLog{n.cfg.wrapLog(n.folder.Log), n.waits}
	n.trans = newTransportWithin(n.link, n.ID(), n.cfg.rpcTimeout, n.cfg.HeartbeatTimeout, n.waits, logger, n.log)
	n.entries = n.newBackgroundLog()
	n.cache = newLogCache(n.entries)
	n.trans.awaitDisk = n.entries.await
	n.trans.absences.replicates = n.replicates
	c := n.raftConfig()
	c.Logger = logger
	n.raft, err = raft.NewRaft(c, n.replica, n.cache, stableStore{n.folder.Stable, n.entries, n.waits}, n.folder.Snapshots, n.trans)
	if err != nil {
		return fmt.Errorf("start raft: %w", err)
	}
	n.watchElections()
	n.replica.live.Store(true)
	n.link.ServeTerms(n.ID(), n.log, n.answerTerms)
	n.link.Admit(n.memberAddresses)
	return nil
}

func (n *Node) memberAddresses() []string {
	var list []string
	for _, s := range n.servers() {
		list = append(list, string(s.Address))
	}
	return list
}

func (n *Node) raftConfig() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(n.ID())
	c.HeartbeatTimeout = n.cfg.HeartbeatTimeout
	c.ElectionTimeout = n.cfg.ElectionTimeout
	c.LeaderLeaseTimeout = n.cfg.LeaseTimeout
	c.CommitTimeout = min(50*time.Millisecond, n.cfg.HeartbeatTimeout/10)
	c.SnapshotThreshold = snapshotAfter
	c.TrailingLogs = trailingLogs
	if failpoint.FrequentSnapshots() {
		c.SnapshotInterval = time.Second
		c.SnapshotThreshold = 32
		c.TrailingLogs = 64
	}
	if failpoint.KeepWholeLog() {
		c.TrailingLogs = math.MaxInt64
	}
	c.BatchApplyCh = true
	c.ShutdownOnRemove = false // A removed node must still answer pending requests.
	return c
}

// ID returns the node's ID, which is created once and kept in its data folder.
func (n *Node) ID() string { return n.folder.NodeID() }

// Name returns the node's name.
func (n *Node) Name() string { return n.cfg.Name }

// View returns the applied state.
func (n *Node) View() *fsm.View { return n.replica.machine.View() }

// Failed delivers the error that stopped the node. The process must end then.
func (n *Node) Failed() <-chan error { return n.failed }

func (n *Node) fail(err error) {
	select {
	case n.failed <- err:
	default:
	}
	n.stop()
}

// HasState reports whether the node is or was part of a cluster.
func (n *Node) HasState() bool { return n.raft.LastIndex() > 0 || n.raft.CurrentTerm() > 0 }

// Bootstrap creates a cluster of these members. It must be called on a single node, after
// all members have reported that they have no state.
func (n *Node) Bootstrap(servers []raft.Server) error {
	// The node forgets any cluster that it was joining.
	if err := n.folder.RecordCluster(""); err != nil {
		return err
	}
	founded := make(chan error, 1)
	// This goroutine leaks if a disk failure ends Raft's main loop, because Raft then never answers.
	go func() { founded <- n.raft.BootstrapCluster(raft.Configuration{Servers: servers}).Error() }()
	select {
	case err := <-founded:
		if err != nil {
			return fmt.Errorf("bootstrap the cluster: %w", err)
		}
		return nil
	case <-n.ctx.Done():
		return fmt.Errorf("bootstrap the cluster: %w", n.ctx.Err())
	}
}

// Close stops the node and waits for everything that it started. It does not transfer
// leadership. Controllers that do not stop within CommitTimeout are named in the error.
func (n *Node) Close() error { return n.close() }

func (n *Node) shutDown() error {
	n.leaving.Store(true)
	n.life.Lock()
	n.stop()
	n.life.Unlock()
	// Wait for the session to end before stopping Raft, because Raft never answers the requests that are pending when it stops.
	err := n.awaitRunning()
	down := n.raft.Shutdown()
	err = errors.Join(err, n.link.Close()) // Closing the link unblocks pending requests.
	n.trans.closePipelines()
	return errors.Join(err, down.Error(), n.closeStores())
}

func (n *Node) awaitRunning() error {
	done := make(chan struct{})
	go func() {
		defer close(done)
		n.running.Wait()
	}()
	select {
	case <-done:
		return nil
	case <-time.After(n.cfg.CommitTimeout):
		return fmt.Errorf("%w: %s", errStuck, cmp.Or(n.activeControllers(), "none; Raft never answered a log entry"))
	}
}

func (n *Node) closeStores() error {
	var errs []error
	if n.trans != nil {
		errs = append(errs, n.trans.Close())
	}
	errs = append(errs, n.link.Close())
	if n.entries != nil {
		_ = n.entries.awaitAll() // The log store has already reported any error.
	}
	if n.folder != nil {
		errs = append(errs, n.folder.Close())
	}
	return errors.Join(errs...)
}
