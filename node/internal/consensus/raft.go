// Package consensus adapts hashicorp/raft. It contains the transport, wrappers around the stores,
// early elections, and linearizable reads that write nothing. It knows neither the member that runs
// it nor the state machine.
//
// DESIGN.md in this folder lists what it assumes about the library.
package consensus

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/link"
)

// Config configures a [Raft].
type Config struct {
	ID string
	// Link belongs to the Raft once [New] has succeeded.
	Link   *link.Link
	Host   Host
	Logger *slog.Logger
	// RaftLogger gets the library's messages; see [NewLogger].
	RaftLogger hclog.Logger

	Machine   raft.FSM
	Log       DiskLog
	Stable    VoteStore
	Snapshots raft.SnapshotStore

	HeartbeatTimeout, ElectionTimeout, LeaseTimeout time.Duration
	// RPCTimeout limits the wait for another member's response. 0 means the default.
	RPCTimeout time.Duration
}

// Host is the member that runs a [Raft]. Its methods are not called before [Raft.Run] or
// [Raft.GiveWayIfDiskHangs].
type Host interface {
	// MayStand reports whether this member could work as the leader.
	MayStand() bool

	// LeaderFoundDown is called when [Raft.LeaderIsDown] has become true.
	LeaderFoundDown()
	// ReplacesLateLeader is called when this member begins an election because the leader is silent
	// or late.
	ReplacesLateLeader()
	// GaveWay is called when this member has given up leadership because of its disk. waited is how
	// long it has waited for the disk.
	GaveWay(term uint64, waited time.Duration)
	// WaitedForProcessor is called with the delay of each tick.
	WaitedForProcessor(delay time.Duration)
}

// Raft is the library's Raft with the adaptations of this package. Five of the library's methods
// must not be used:
//
//	instead of                   use
//	VerifyLeader                 [Raft.NewReadIndex]
//	AppliedIndex                 [Raft.AppliedThrough]
//	LeadershipTransfer           [Raft.TransferTo]
//	LeadershipTransferToServer   [Raft.TransferTo]
//	Shutdown                     [Raft.Close]
type Raft struct {
	*raft.Raft

	cfg   Config
	log   *slog.Logger
	trans *transport
	// The library reaches its log through a steppedLog, cache, entries and timedLog, in this order.
	cache    *logCache
	entries  *backgroundLog
	timedLog timedLog
	stable   *stableStore
	waits    *diskWaits
	// started is true once the field Raft is set. The library's goroutines begin before that.
	started atomic.Bool
	// processor notices when this node lacks processor time.
	processor processorWaits
	// shouldNotLead is true while this node is sealed or unfit.
	shouldNotLead atomic.Bool
	// reloading serializes the changes of Raft's timeouts, and guards backoff.
	reloading sync.Mutex
	backoff   backoff

	detector *failureDetector
	served   servedVoters
	commits  commitProgress
	// leadsSince is nil unless this node leads.
	leadsSince atomic.Pointer[time.Time]
	// abandonedTerm is the last term whose leader another voter has abandoned. abandonSignal
	// signals such a message.
	abandonedTerm atomic.Uint64
	abandonSignal chan struct{}
}

const (
	// snapshotAfter is the number of new log entries after which Raft takes a snapshot, if its host
	// has asked for none.
	snapshotAfter = 65_536
	// trailingLogs is the number of entries kept after a snapshot, so that a follower can catch up
	// from the log after an outage.
	trailingLogs = 131_072
)

// New starts the library, which then votes and replicates.
func New(cfg Config) (_ *Raft, err error) {
	r := &Raft{
		cfg:           cfg,
		log:           cfg.Logger,
		served:        servedVoters{byConn: map[net.Conn]time.Time{}},
		abandonSignal: make(chan struct{}, 1),
	}
	r.waits = &diskWaits{heartbeatTimeout: cfg.HeartbeatTimeout, processor: &r.processor}
	r.detector = newFailureDetector(r)
	r.timedLog = timedLog{cfg.Log, r.waits}
	r.entries = r.newBackgroundLog()
	r.cache = newLogCache(r.entries)
	r.stable = &stableStore{VoteStore: cfg.Stable, log: r.entries, waits: r.waits}
	r.trans = newTransport(cfg, r.waits, r.detector.intercept)
	r.trans.stalledRecently = r.processor.stalledRecently
	r.trans.isOvertaken = r.detector.isOvertaken
	r.trans.newestTerm = r.newestTerm
	r.trans.takeIn = r.takeIn
	r.trans.awaitDisk = r.entries.await
	r.trans.absences.replicates = r.replicates
	config := r.raftConfig()
	log := steppedLog{LogStore: r.cache, trailing: config.TrailingLogs}
	r.Raft, err = raft.NewRaft(config, cfg.Machine, log, r.stable, cfg.Snapshots, r.trans)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start raft: %w", err), r.trans.Close())
	}
	r.started.Store(true)
	r.trans.serve()
	cfg.Link.ServeTerms(cfg.ID, r.log, r.answerTerms)
	cfg.Link.Admit(r.memberAddresses)
	return r, nil
}

// Run watches the leader and this process until the context ends. Without it, only the library's
// timeouts begin elections.
func (r *Raft) Run(ctx context.Context) {
	var running sync.WaitGroup
	for _, work := range []func(context.Context){r.detector.run, r.watchRole, r.runTicker} {
		running.Go(func() { work(ctx) })
	}
	running.Wait()
}

// Close stops the library, closes the link, and waits for the last write. The library may never
// answer the requests that are still pending, so their callers must have returned before Close is
// called.
func (r *Raft) Close() error {
	down := r.Shutdown()
	err := r.cfg.Link.Close() // Closing the link unblocks pending requests.
	r.trans.closePipelines()
	err = errors.Join(err, down.Error(), r.trans.Close())
	_ = r.entries.awaitAll() // The log store has already reported any error.
	return err
}

func (r *Raft) raftConfig() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(r.cfg.ID)
	c.HeartbeatTimeout = r.cfg.HeartbeatTimeout
	c.ElectionTimeout = r.cfg.ElectionTimeout
	c.LeaderLeaseTimeout = r.cfg.LeaseTimeout
	c.CommitTimeout = min(50*time.Millisecond, r.cfg.HeartbeatTimeout/10)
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
	c.Logger = r.cfg.RaftLogger
	return c
}
