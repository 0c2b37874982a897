package servertest

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// fakeNode is a cluster of one with the real state machine. Tests can set its leadership and the
// outcome of commands.
type fakeNode struct {
	*apitest.State

	mu        sync.Mutex
	status    node.Status
	checks    []node.Check
	proposed  []*fsmpb.Command
	barriers  int
	onPropose func(apply func() (any, error)) (any, error)
	onBarrier func(context.Context) error
}

func newFakeNode() *fakeNode {
	n := &fakeNode{State: apitest.NewState("node-a", "cluster-1", 1_700_000_000_000), status: node.Status{
		NodeID: "node-a", IsLeader: true, LeaderID: "node-a", LeaderAPI: "https://a.example:7400", Term: apitest.Term,
		Peers: []node.Peer{
			{ID: "node-a", Raft: "a:7500", API: "https://a.example:7400", Voter: true},
			{ID: "node-b", Raft: "b:7500", API: "https://b.example:7400", Voter: true, Lag: 3},
			{ID: "node-c", Raft: "c:7500", Voter: true, Lag: -1},
		},
	}}
	n.checks = []node.Check{{Name: "leader", OK: true, Detail: "node-a"}}
	return n
}

func (n *fakeNode) Status() node.Status {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := n.status
	s.AppliedIndex = n.Applied()
	s.CommitIndex = s.AppliedIndex
	return s
}

func (n *fakeNode) Leads() bool { return n.Status().IsLeader }

func (n *fakeNode) LastContact() time.Duration { return n.Status().LastContact }

func (n *fakeNode) Checks() []node.Check { return n.checks }

func (*fakeNode) AwaitLeader(context.Context) <-chan struct{} { return nil }

func (n *fakeNode) ReadBarrier(ctx context.Context) error { return n.Barrier(ctx) }

func (n *fakeNode) Barrier(ctx context.Context) error {
	n.mu.Lock()
	n.barriers++
	leads := n.status.IsLeader
	hook := n.onBarrier
	n.mu.Unlock()
	if hook != nil {
		return hook(ctx)
	}
	if !leads {
		return node.ErrNotLeader
	}
	return ctx.Err()
}

func (n *fakeNode) Propose(_ context.Context, cmd *fsmpb.Command) (any, error) {
	if !n.Status().IsLeader {
		return nil, node.ErrNotLeader
	}
	n.mu.Lock()
	n.proposed = append(n.proposed, cmd)
	hook := n.onPropose
	n.mu.Unlock()
	if hook != nil {
		return hook(func() (any, error) { return n.Apply(cmd) })
	}
	return n.Apply(cmd)
}

// proposals is the number of commands from the server.
func (n *fakeNode) proposals() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.proposed)
}

// becomeFollower makes the node a follower of this leader.
func (n *fakeNode) becomeFollower(leaderID, api string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.status.IsLeader = false
	n.status.LeaderID = leaderID
	n.status.LeaderAPI = api
	n.status.LastContact = 120 * time.Millisecond
}

func (n *fakeNode) deposit(code, detail string) {
	n.Must(fsmpb.NewCommand(&fsmpb.SetDepositStatus{Code: code, Detail: detail}))
}

var testSeed = sync.OnceValue(func() *validator.Seed {
	b := make([]byte, 64)
	for i := range b {
		b[i] = byte(i)
	}
	seed, err := validator.SeedFromBytes(b)
	if err != nil {
		panic(err)
	}
	return seed
})

// pubkeys are n public keys of the test seed from index first.
func pubkeys(first uint64, n int) [][]byte {
	keys := make([][]byte, n)
	for i := range keys {
		public := testPublicKey(first + uint64(i))
		keys[i] = public[:]
	}
	return keys
}

// derivedKeys has the public keys of testSeed by index, because a derivation takes milliseconds.
var derivedKeys sync.Map

func testPublicKey(index uint64) validator.PublicKey {
	if known, found := derivedKeys.Load(index); found {
		return known.(validator.PublicKey)
	}
	secret, err := testSeed().SigningKey(index)
	if err != nil {
		panic(err)
	}
	public := secret.PublicKey()
	derivedKeys.Store(index, public)
	return public
}

func (n *fakeNode) installSeed(fingerprint string) error {
	_, err := n.Apply(fsmpb.NewCommand(&fsmpb.InstallSeed{Sealed: []byte("ciphertext"), Fingerprint: fingerprint}))
	return err
}

// Work of the leader's controllers for pending requests.

func (n *fakeNode) generate() { n.GenerateKeys(testSeed()) }
func (n *fakeNode) sign()     { n.SignDeposits(testSeed()) }

// observe reports the same about every deposit in a state.
func (n *fakeNode) observe(in fsmpb.DepositState, kind fsmpb.Observation_Kind) {
	n.ObserveDeposits(kind, slices.Collect(n.View().DepositsIn(in))...)
}

func (n *fakeNode) finish() {
	n.generate()
	n.pay()
}

func (n *fakeNode) pay() {
	n.sign()
	n.observe(fsmpb.DepositState_DEPOSIT_STATE_SIGNED, fsmpb.Observation_KIND_MINED)
	n.observe(fsmpb.DepositState_DEPOSIT_STATE_MINED, fsmpb.Observation_KIND_FINAL)
}

// fakeSealer can be sealed.
type fakeSealer struct {
	apitest.Sealer

	mu     sync.Mutex
	reason string
	by     *fsmpb.Caller
	// onSecrets, if set, is called when secrets are requested.
	onSecrets func()
}

func (s *fakeSealer) Secrets(ctx context.Context, list []*fsmpb.Key) ([]*validator.SecretKey, error) {
	if _, isSealed := s.Sealed(); isSealed {
		return nil, node.ErrSealed
	}
	if s.onSecrets != nil {
		s.onSecrets()
	}
	return s.Sealer.Secrets(ctx, list)
}

func (s *fakeSealer) InstallSeed(
	ctx context.Context, seed *validator.Seed, generated bool, caller *fsmpb.Caller, requestID string,
) error {
	s.mu.Lock()
	s.by = caller
	s.mu.Unlock()
	return s.Sealer.InstallSeed(ctx, seed, generated, caller, requestID)
}

func (s *fakeSealer) Sealed() (string, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reason, s.reason != ""
}

func (s *fakeSealer) seal(reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reason = reason
}
