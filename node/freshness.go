package node

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// trustFor is how far a state may be behind and still count as current. It is longer than an election.
	trustFor = 5 * time.Second
	// progressInterval is how often a node asks for the leader's progress.
	progressInterval = 500 * time.Millisecond
	// questionRetry is the pause after a question that no leader answered. A change of leader ends it early.
	questionRetry = 50 * time.Millisecond
)

// Freshness knows whether a node's state is current: whether the node has applied all that the leader had applied at some
// moment of the last five seconds.
//
// Contact with the leader does not show that. Heartbeats also reach a node that replays its log, that has just been
// reconnected or resumed, or whose disk hangs. So the state counts as outdated unless an answer of the leader proves the
// opposite. The node asks in the background, so that no request waits for the proof.
type Freshness struct {
	node *Node
	http *http.Client
	// lookups limits the concurrent questions about tokens, because each takes a connection of the leader's Raft port.
	lookups    chan struct{}
	wasCurrent atomic.Bool

	mu sync.RWMutex
	// progress has the leader's recent answers, the oldest first.
	progress []leaderProgress
}

// leaderProgress says that no change beyond a log index had been acknowledged when this node asked.
type leaderProgress struct {
	asked time.Time
	index uint64
}

func (p leaderProgress) expired() bool { return time.Since(p.asked) > trustFor }

// NewFreshness returns the [Freshness] of an open node. It must be run, and served to the other members at [FreshnessPath].
func NewFreshness(n *Node) *Freshness {
	return &Freshness{node: n, http: n.link.Client(time.Minute), lookups: make(chan struct{}, maxLookups)}
}

// Current reports whether the node's state is current. It is cheap and does not wait. Read the state after the call.
func (f *Freshness) Current() bool {
	applied := f.node.View().Meta().GetAppliedIndex()
	f.mu.RLock()
	defer f.mu.RUnlock()
	return slices.ContainsFunc(f.progress, func(p leaderProgress) bool { return p.index <= applied && !p.expired() })
}

// WasCurrent reports whether the state has been current since the node started. Until then it can be as old as the node's last
// snapshot, and so lack changes that the node had applied before it stopped.
func (f *Freshness) WasCurrent() bool { return f.wasCurrent.Load() || f.Current() }

// Run follows the leader's progress until the context ends.
func (f *Freshness) Run(ctx context.Context) {
	defer f.http.CloseIdleConnections()
	for ctx.Err() == nil {
		_, leaderChanged := f.node.noteLeader()
		if f.Current() {
			f.wasCurrent.Store(true)
		}
		pause := progressInterval
		if f.learnProgress(ctx) != nil {
			pause = questionRetry
		}
		sleep.UnlessCalled(ctx, pause, leaderChanged)
	}
}

func (f *Freshness) learnProgress(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, trustFor)
	defer cancel()
	asked := time.Now()
	answer, err := f.ask(ctx, freshnessQuestion{})
	if errors.Is(err, errOlderLeader) && f.node.CaughtUp().OK {
		// During an upgrade, the best proof is that this node has caught up once and reaches the leader.
		err = nil
	}
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.progress = slices.DeleteFunc(f.progress, leaderProgress.expired)
	f.progress = append(f.progress, leaderProgress{asked: asked, index: answer.Index})
	return nil
}

// ranSteadily reports whether [Freshness.Run] has just had an answer, which shows that the process was not paused.
func (f *Freshness) ranSteadily() bool {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return slices.ContainsFunc(f.progress, func(p leaderProgress) bool { return time.Since(p.asked) < 2*progressInterval })
}
