package node

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// maxStaleness is how far a state may lag behind the leader's and still count as current. It is
	// longer than an election takes.
	maxStaleness = 5 * time.Second
	// progressInterval is how often a node asks for the leader's progress.
	progressInterval = 500 * time.Millisecond
	// queryRetryDelay is the pause after a query that no leader answered. A change of leader ends
	// the pause early.
	queryRetryDelay = 50 * time.Millisecond
)

// Freshness tracks whether a node's state is current. The state is current if the node has applied
// everything that the leader had applied at some moment in the last five seconds.
//
// Contact with the leader does not prove that the state is current, because heartbeats also reach a
// node that replays its log, that has just been reconnected or resumed, or whose disk hangs. The
// state therefore counts as outdated unless a response from the leader proves otherwise. The node
// queries the leader in the background, so that no request waits for the proof.
type Freshness struct {
	node *Node
	http *http.Client
	// lookups limits the number of concurrent token lookups, because each uses a connection to the
	// leader's Raft port.
	lookups    chan struct{}
	wasCurrent atomic.Bool

	mu sync.RWMutex
	// progress holds the leader's recent answers, oldest first.
	progress []leaderProgress
}

// leaderProgress records that, at queriedAt, the cluster had acknowledged no change beyond the log
// index.
type leaderProgress struct {
	queriedAt time.Time
	index     uint64
}

func (p leaderProgress) expired() bool { return time.Since(p.queriedAt) > maxStaleness }

// NewFreshness returns the [Freshness] of an open node. The caller must call [Freshness.Run], and
// serve the Freshness to the other members at [FreshnessPath].
func NewFreshness(n *Node) *Freshness {
	return &Freshness{node: n, http: n.link.Client(time.Minute), lookups: make(chan struct{}, maxLookups)}
}

// Current reports whether the node's state is current. It is cheap and does not wait. Call Current
// first, and read the state afterwards.
func (f *Freshness) Current() bool {
	applied := f.node.View().Meta().GetAppliedIndex()
	f.mu.RLock()
	defer f.mu.RUnlock()
	return slices.ContainsFunc(f.progress, func(p leaderProgress) bool { return p.index <= applied && !p.expired() })
}

// WasCurrent reports whether the state has been current at any time since the node started. Until
// then the state can be as old as the node's last snapshot, and can therefore lack changes that the
// node had applied before it stopped.
func (f *Freshness) WasCurrent() bool { return f.wasCurrent.Load() || f.Current() }

// Run polls the leader's progress until the context ends.
func (f *Freshness) Run(ctx context.Context) {
	defer f.http.CloseIdleConnections()
	for ctx.Err() == nil {
		_, leaderChanged := f.node.noteLeader()
		if f.Current() {
			f.wasCurrent.Store(true)
		}
		pause := progressInterval
		if f.learnProgress(ctx) != nil {
			pause = queryRetryDelay
		}
		sleep.UnlessCalled(ctx, pause, leaderChanged)
	}
}

func (f *Freshness) learnProgress(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, maxStaleness)
	defer cancel()
	queriedAt := time.Now()
	answer, err := f.queryLeader(ctx, freshnessQuestion{})
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.progress = slices.DeleteFunc(f.progress, leaderProgress.expired)
	f.progress = append(f.progress, leaderProgress{queriedAt: queriedAt, index: answer.Index})
	return nil
}

// ranSteadily reports whether [Freshness.Run] has just received an answer, which shows that the
// process was not paused.
func (f *Freshness) ranSteadily() bool {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return slices.ContainsFunc(f.progress, func(p leaderProgress) bool {
		return time.Since(p.queriedAt) < 2*progressInterval
	})
}

// FreshnessPath is the URL path on the Raft port where a [Freshness] answers the other members.
const FreshnessPath = "/peer/v1/freshness"

const (
	maxLookups       = 16
	lookupTimeout    = 2 * time.Second
	maxFreshnessBody = 1 << 20
)

var errNoLeader = errors.New("no leader is known")

// freshnessQuestion asks for the leader's applied index. If TokenHash is set, it also asks for the
// access token with that hash.
type freshnessQuestion struct {
	TokenHash []byte `json:"tokenHash,omitempty"`
}

type freshnessAnswer struct {
	Index uint64 `json:"index"`
	// Token is an encoded [fsmpb.Token]. It is empty if the leader knows no such token.
	Token []byte `json:"token,omitempty"`
}

// LeadersToken returns the access token with this hash as the leader knows it, or nil if the leader
// knows none. If an election has just begun, LeadersToken waits for the new leader. It fails after
// two seconds.
func (f *Freshness) LeadersToken(ctx context.Context, hash [sha256.Size]byte) (*fsmpb.Token, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	select {
	case f.lookups <- struct{}{}:
		defer func() { <-f.lookups }()
	case <-ctx.Done():
		return nil, fmt.Errorf("too many token lookups are waiting for the leader: %w", ctx.Err())
	}
	for {
		leaderChanged := f.node.AwaitLeader(ctx)
		answer, err := f.queryLeader(ctx, freshnessQuestion{TokenHash: hash[:]})
		switch {
		case err == nil:
			return answer.token()
		case errors.Is(err, errNoLeader), ctx.Err() != nil:
			return nil, err
		}
		sleep.UnlessCalled(ctx, queryRetryDelay, leaderChanged)
	}
}

func (a freshnessAnswer) token() (*fsmpb.Token, error) {
	if len(a.Token) == 0 {
		return nil, nil
	}
	token := new(fsmpb.Token)
	if err := proto.Unmarshal(a.Token, token); err != nil {
		return nil, fmt.Errorf("decode the token returned by the leader: %w", err)
	}
	return token, nil
}

// queryLeader puts a question to the leader, which can be this node.
func (f *Freshness) queryLeader(ctx context.Context, q freshnessQuestion) (freshnessAnswer, error) {
	ctx, cancel := f.node.UntilLeaderChanges(ctx)
	defer cancel()
	if f.node.raft.State() == raft.Leader {
		return f.answer(ctx, q)
	}
	address := f.node.LeaderAddress()
	if address == "" {
		return freshnessAnswer{}, errNoLeader
	}
	return f.post(ctx, address, q)
}

func (f *Freshness) post(ctx context.Context, address string, q freshnessQuestion) (answer freshnessAnswer, err error) {
	body, err := json.Marshal(q)
	if err != nil {
		return answer, err
	}
	url := "http://" + address + FreshnessPath
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return answer, err
	}
	response, err := f.http.Do(request)
	if err != nil {
		return answer, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(io.LimitReader(response.Body, maxFreshnessBody))
	switch {
	case err != nil:
		return answer, err
	case response.StatusCode != http.StatusOK:
		return answer, fmt.Errorf("ask the leader at %s: %s", address, bytes.TrimSpace(body))
	}
	err = json.Unmarshal(body, &answer)
	return answer, err
}

// ServeHTTP answers the question of another member.
func (f *Freshness) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var q freshnessQuestion
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxFreshnessBody)).Decode(&q); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	answer, err := f.answer(r.Context(), q)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	_ = json.NewEncoder(w).Encode(answer) //nolint:errchkjson // the member has disconnected
}

func (f *Freshness) answer(ctx context.Context, q freshnessQuestion) (answer freshnessAnswer, err error) {
	if err := f.checkLeads(ctx); err != nil {
		return answer, err
	}
	view := f.node.View()
	answer.Index = view.Meta().GetAppliedIndex()
	if len(q.TokenHash) == sha256.Size {
		answer.Token, err = proto.Marshal(view.TokenBySHA256([sha256.Size]byte(q.TokenHash)))
	}
	return answer, err
}

// checkLeads returns nil if this node leads and has applied every change that was acknowledged.
func (f *Freshness) checkLeads(ctx context.Context) error {
	n := f.node
	switch {
	case n.raft.State() != raft.Leader:
		return ErrNotLeader
	case n.Leads() && f.ranSteadily():
		// The process was not paused, and Raft deposes a leader that loses its majority. So no read
		// barrier is needed, which saves messages in an idle cluster.
		return nil
	case n.Leads():
		return n.ReadBarrier(ctx)
	case n.appliedIndex() < n.raft.LastIndex():
		return fmt.Errorf("%w: this node was elected, but has not applied its log yet", ErrNotLeader)
	}
	// A sealed node opens no leadership session. Operators still need their tokens to see why the
	// cluster is sealed.
	return nil
}
