package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/datadir"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/internal/consensus"
	"github.com/keysteward/keysteward/node/internal/wallclock"
	"github.com/keysteward/keysteward/node/link"
)

// Node is one member of the cluster.
type Node struct {
	cfg     Config
	log     *slog.Logger
	folder  *datadir.Folder
	link    *link.Link
	replica *raftFSM
	raft    *consensus.Raft
	disk    *datadir.Disk
	metrics *metrics

	wallClock *wallclock.Clock

	session  atomic.Pointer[Session]
	leader   leaderSignal
	caughtUp atomic.Bool
	leaving  atomic.Bool
	// transfers counts how many times in a row this node has tried to transfer leadership because
	// it was not eligible to lead. lastTransfer is the time of the latest attempt.
	transfers    int
	lastTransfer time.Time
	// reports maps a node ID to its lastReport. leaderships counts how often this node has begun to
	// work as the leader.
	reports     sync.Map
	leaderships atomic.Uint64
	brokenLinks atomic.Pointer[observedLinks]
	// toldRemovedAt is when a leader last answered that this node is no longer a member.
	toldRemovedAt atomic.Pointer[time.Time]

	// chooseLevel is nil until [Node.EnforceFloor] is called.
	chooseLevel atomic.Pointer[LevelChooser]

	controllers []Controller
	// controllerDone maps the name of each running controller to a channel that is closed when it
	// stops.
	controllerDone sync.Map
	// ctx is canceled when the node closes or fails.
	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup
	// lifecycleMu guards started. It also ensures that no goroutine starts once the node is
	// closing.
	lifecycleMu sync.Mutex
	started     bool
	close       func() error
	failed      chan error
}

// Open opens the node's data folder and connects to the members that are listed in its log. The
// node then votes and replicates, but opens no leadership session before Start. The node owns the
// link: Close closes it, and so does Open if it fails.
func Open(cfg Config, link *link.Link) (opened *Node, err error) {
	cfg.RaftAdvertise = link.Advertised()
	failpoint.SetNode(cfg.Name)
	n := &Node{link: link, failed: make(chan error, 1), metrics: newMetrics()}
	n.leader.renew()
	n.replica = &raftFSM{
		stateMachine: fsm.New(),
		fail:         n.fail,
		metrics:      n.metrics,
		dataDir:      cfg.DataDir,
		advanced:     make(chan struct{}, 1),
	}
	n.replica.sessionBegun = make(chan struct{}, 1)
	n.replica.observe = cfg.Applied
	n.replica.cost = newReplayCost()
	n.replica.advancedAt.Store(new(time.Now()))
	n.close = sync.OnceValue(n.shutDown)
	n.ctx, n.stop = context.WithCancel(context.Background())
	defer func() {
		if err != nil {
			n.stop()
			err = errors.Join(datadir.WithNextStep(err), link.Close())
			if n.folder != nil {
				err = errors.Join(err, n.folder.Close())
			}
		}
	}()
	if err := cfg.complete(); err != nil {
		return nil, err
	}
	n.cfg = cfg
	n.log = cfg.Logger
	n.wallClock = wallclock.New(link.Client(time.Minute), n.otherVoters, n.log)
	n.folder, err = datadir.Open(cfg.DataDir, cfg.Name)
	if err != nil {
		return nil, err
	}
	n.disk = datadir.NewDisk(cfg.DataDir, cfg.MinFreeDisk, cfg.free)
	logger := consensus.NewLogger(n.log, n.leaving.Load)
	stores := datadir.StoreConfig{
		Logger: n.log, RaftLogger: logger, SnapshotsKept: cfg.SnapshotsKept, Failed: n.diskFailed,
	}
	if err := n.folder.OpenStores(stores); err != nil {
		return nil, err
	}
	link.AnswerTwins(n.ID())
	if err := n.startRaft(logger); err != nil {
		return nil, err
	}
	return n, nil
}

// Start allows the node to lead. The controllers run in each of the node's leadership sessions.
// Only the first call has an effect.
func (n *Node) Start(controllers ...Controller) {
	n.lifecycleMu.Lock()
	defer n.lifecycleMu.Unlock()
	if n.started || n.ctx.Err() != nil {
		return
	}
	n.started = true
	n.controllers = controllers
	n.running.Go(func() { watchLeadership(n.ctx, n.raft.LeaderCh(), n.startLeadership) })
	n.running.Go(func() { n.raft.Run(n.ctx) })
	n.running.Go(func() { n.watchSeal(n.ctx) })
	n.running.Go(func() { n.watchDisk(n.ctx) })
	n.running.Go(func() { n.snapshotWhenDue(n.ctx) })
}

func (n *Node) startRaft(logger hclog.Logger) (err error) {
	n.raft, err = consensus.New(consensus.Config{
		ID:               n.ID(),
		Link:             n.link,
		Host:             raftHost{n},
		Logger:           n.log,
		RaftLogger:       logger,
		Machine:          n.replica,
		Log:              n.cfg.wrapLog(n.folder.Log),
		Stable:           n.folder.Stable,
		Snapshots:        n.folder.Snapshots,
		HeartbeatTimeout: n.cfg.HeartbeatTimeout,
		ElectionTimeout:  n.cfg.ElectionTimeout,
		LeaseTimeout:     n.cfg.LeaseTimeout,
		RPCTimeout:       n.cfg.rpcTimeout,
	})
	if err != nil {
		return err
	}
	n.replica.live.Store(true)
	n.watchElections()
	return nil
}

// ID returns the node's ID, which is created once and kept in its data folder.
func (n *Node) ID() string { return n.folder.NodeID() }

// Name returns the node's name.
func (n *Node) Name() string { return n.cfg.Name }

// View returns the applied state.
func (n *Node) View() *fsm.View { return n.replica.stateMachine.View() }

// Failed delivers the error that stopped the node. The process must then exit.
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
	bootstrapped := make(chan error, 1)
	// This goroutine leaks if a disk failure ends Raft's main loop, because Raft then never
	// answers.
	go func() { bootstrapped <- n.raft.BootstrapCluster(raft.Configuration{Servers: servers}).Error() }()
	select {
	case err := <-bootstrapped:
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
	n.lifecycleMu.Lock()
	n.stop()
	n.lifecycleMu.Unlock()
	// Wait for the session to end before stopping Raft, because Raft may never answer the requests
	// that are pending when it stops.
	err := n.awaitRunning()
	return errors.Join(err, n.raft.Close(), n.folder.Close())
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
		if controllers := n.activeControllers(); controllers != "" {
			return fmt.Errorf("%w: %s", errStuck, controllers)
		}
		return errors.New("shutdown timed out: Raft never returned the result of a log entry")
	}
}

// raftHost implements the callbacks of package consensus, and turns its events into metrics.
type raftHost struct{ node *Node }

// MayStand implements consensus.Host.
func (h raftHost) MayStand() bool {
	_, eligible := h.node.mayLead()
	return eligible
}

// LeaderFoundDown implements consensus.Host.
func (h raftHost) LeaderFoundDown() { h.node.noteLeader() }

// ReplacesLateLeader implements consensus.Host.
func (h raftHost) ReplacesLateLeader() { h.node.metrics.lateLeaders.Inc() }

// GaveWay implements consensus.Host.
func (h raftHost) GaveWay(term uint64, waited time.Duration) {
	n := h.node
	n.metrics.gaveWay.Inc()
	n.log.Error("disk hangs: giving up leadership",
		"folder", n.cfg.DataDir, "waited", waited.Round(time.Millisecond), "term", term)
}

// WaitedForProcessor implements consensus.Host.
func (h raftHost) WaitedForProcessor(delay time.Duration) {
	h.node.metrics.processorWait.Add(delay.Seconds())
}
