package signer

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/internal/wallclock"
	"github.com/keysteward/keysteward/node/link"
	"github.com/keysteward/keysteward/node/sleep"
)

// These are the HTTP paths at which a member sends requests to the leader.
const (
	SharePath     = "/peer/v1/signatures/share"
	OperationPath = "/peer/v1/signatures/operation"
	DecidePath    = "/peer/v1/signatures"
	HolderPath    = "/peer/v1/signatures/holder"
	ProposerPath  = "/peer/v1/signatures/proposer"
	AnswersPath   = "/peer/v1/signatures/answers"
)

const (
	// askTimeout limits one request to the leader. It is long enough for two writes to a slow disk.
	askTimeout = 2 * time.Second
	// maxMessage is the maximum length of a request to the leader, or of its response, in bytes. It
	// is large because a response can list all keys of a pool.
	maxMessage = 32 << 20
	// idleTimeout keeps the connection to the leader open between slots.
	idleTimeout = time.Minute
)

// leaderClient sends requests to the Raft leader. If this node is the Raft leader, it answers them
// itself.
type leaderClient struct {
	node   *node.Node
	chain  Chain
	http   *http.Client
	shares *shares.Shares
	clock  *wallclock.Clock

	exits ExitConfig
	// disputedAt is when a member last asked for signatures on another chain than this node's,
	// while the state had no chain recorded yet.
	disputedAt atomic.Pointer[time.Time]
}

// refusalJSON is the JSON form of a refusal in an answer between members.
type refusalJSON struct {
	Code   fsm.Code `json:"code"`
	Detail string   `json:"detail"`
}

// leaderResponse is the leader's answer about a list of keys. Refused maps a key's position in that
// list to its refusal. All other keys may sign.
type leaderResponse struct {
	Keys    int                 `json:"keys"`
	Refused map[int]refusalJSON `json:"refused,omitempty"`
	// Index is the leader's applied log index at the time when it checked that the pod may use the
	// keys.
	Index uint64 `json:"index,omitempty"`
}

// attemptContext returns the context for one request to the leader. It ends after askTimeout, or
// when the leader changes.
func (l *leaderClient) attemptContext(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancelTimeout := context.WithTimeout(ctx, askTimeout)
	ctx, cancel := l.node.UntilLeaderChanges(ctx)
	return ctx, func() {
		cancel()
		cancelTimeout()
	}
}

// decide asks the leader whether a batch of blocks and attestations may be signed. It returns one
// decision for each key, after the leader has committed the batch through Raft.
func (l *leaderClient) decide(ctx context.Context, c *fsmpb.DecideSignatures) (fsm.SignatureDecisions, error) {
	ctx, cancel := l.attemptContext(ctx)
	defer cancel()
	// Chain.check has verified that each request has this genesis validators root.
	c.GenesisValidatorsRoot = l.chain.GenesisValidatorsRoot[:]
	if l.node.Leads() {
		return l.propose(ctx, c)
	}
	var got leaderResponse
	if err := l.ask(ctx, DecidePath, c, &got); err != nil {
		return nil, err
	}
	list := make(fsm.SignatureDecisions, max(0, min(got.Keys, node.MaxCommandBytes)))
	for i, refusal := range got.Refused {
		if i < 0 || i >= len(list) {
			return nil, fmt.Errorf(
				"the leader's response has a decision with index %d, but covers only %d keys",
				i,
				len(list),
			)
		}
		list[i] = &fsm.Refusal{Code: refusal.Code, Detail: refusal.Detail}
	}
	return list, nil
}

// propose commits a batch of signing requests through Raft, and returns for each key whether it may
// sign. It runs on the leader. A request for a slot beyond the next epoch is refused without being
// proposed. The current epoch comes from the median of the voters' clocks.
func (l *leaderClient) propose(ctx context.Context, c *fsmpb.DecideSignatures) (fsm.SignatureDecisions, error) {
	// Decide nothing if another member has reported a restore from backup that this node has not
	// applied. The leader must check this itself, because the member that sent the request may not
	// have heard of the restore.
	if err := l.node.MissedRestore(); err != nil {
		return nil, err
	}
	root := c.GetGenesisValidatorsRoot()
	if err := cmp.Or(l.node.WrongNetwork(), l.checkRoot(root)); err != nil {
		return nil, err
	}
	if err := awaitClock(ctx, l.clock); err != nil {
		return nil, err
	}
	now := l.clock.Now()
	c.PresentSlot = l.chain.slot(now)
	c.SlotsPerEpoch = uint64(l.chain.SlotsPerEpoch) //nolint:gosec // positive
	early := make(map[int]*fsm.Refusal)
	c, keys := l.withoutEarly(c, now, early)
	c.SlotMs = uint64(l.chain.SecondsPerSlot) * 1000 //nolint:gosec // positive
	c.GenesisValidatorsRoot = root
	decided := fsm.SignatureDecisions{}
	if len(c.GetRequests()) > 0 {
		value, err := l.node.Propose(ctx, fsmpb.NewCommand(c))
		if err != nil {
			return nil, fmt.Errorf("decide signatures: %w", err)
		}
		var ok bool
		decided, ok = value.(fsm.SignatureDecisions)
		if !ok {
			return nil, fmt.Errorf("decide signatures: unexpected result %T", value)
		}
		decided = l.explainLate(c, decided)
	}
	list := make(fsm.SignatureDecisions, 0, keys)
	for i := range keys {
		if refusal := early[i]; refusal != nil {
			list = append(list, refusal)
			continue
		}
		if len(decided) == 0 {
			return nil, errors.New("decide signatures: too few decisions")
		}
		list = append(list, decided[0])
		decided = decided[1:]
	}
	return list, nil
}

// withoutEarly filters out the requests that came too early, because their slot is beyond the next
// epoch. It returns a command with the remaining requests, and the number of keys in the original
// command. Each removed key gets a refusal in the map early, under its position in the original
// command.
func (l *leaderClient) withoutEarly(
	c *fsmpb.DecideSignatures, now time.Time, early map[int]*fsm.Refusal,
) (rest *fsmpb.DecideSignatures, keys int) {
	rest = &fsmpb.DecideSignatures{PresentSlot: c.GetPresentSlot(), SlotsPerEpoch: c.GetSlotsPerEpoch()}
	for _, r := range c.GetRequests() {
		slot := max(r.GetBlock().GetSlot(), r.GetAttestationSlot())
		tooEarly := l.chain.checkEpoch(slot, now) != nil
		for _, s := range r.GetSigners() {
			for range s.GetPubkeys() {
				if tooEarly {
					early[keys] = fsm.RefuseSlot(slot, c.GetPresentSlot())
				}
				keys++
			}
		}
		if !tooEarly {
			rest.Requests = append(rest.Requests, r)
		}
	}
	return rest, keys
}

// firstError returns the refusal of the answer's first key as an error, or nil if that key may
// sign.
func (a *leaderResponse) firstError() error {
	if refusal, is := a.Refused[0]; is {
		return refusedError(&fsm.Refusal{Code: refusal.Code, Detail: refusal.Detail})
	}
	return nil
}

// catchUpPause is how often catchUp checks this node's applied index.
const catchUpPause = 5 * time.Millisecond

// catchUp returns once this node has applied everything that was committed before the call.
func (l *leaderClient) catchUp(ctx context.Context) error {
	ctx, cancel := l.attemptContext(ctx)
	defer cancel()
	if l.node.Leads() {
		return l.node.ReadBarrier(ctx)
	}
	var got leaderResponse
	if err := l.ask(ctx, HolderPath, &fsmpb.KeysOfPod{}, &got); err != nil {
		return err
	}
	for {
		applied := l.node.View().Meta().GetAppliedIndex()
		if applied >= got.Index {
			return nil
		}
		if sleep.For(ctx, catchUpPause) != nil {
			return fmt.Errorf("this node has applied log entry %d of %d: %w", applied, got.Index, ctx.Err())
		}
	}
}

// accessHandler returns the function with which the leader answers the question "may this pod sign
// this kind of message with these keys?". The answer is based on a linearizable read. The message's
// slot is not checked here, because the member that asks has already done that.
func (l *leaderClient) accessHandler(kind shares.Kind) func(context.Context, *fsmpb.KeysOfPod) (leaderResponse, error) {
	return func(ctx context.Context, k *fsmpb.KeysOfPod) (leaderResponse, error) {
		if err := l.node.MissedRestore(); err != nil {
			return leaderResponse{}, err
		}
		if err := l.node.ReadBarrier(ctx); err != nil {
			return leaderResponse{}, fmt.Errorf("read the key's holder: %w", err)
		}
		view := l.node.View()
		got := leaderResponse{Keys: len(k.GetPubkeys()), Index: view.Meta().GetAppliedIndex()}
		for i, pubkey := range k.GetPubkeys() {
			r := shares.Request{Pod: k.GetPod(), Kind: kind}
			copy(r.Key[:], pubkey)
			err := l.shares.Check(view, &r)
			if errors.Is(err, shares.ErrAskLeader) {
				return leaderResponse{}, err
			}
			got.refuse(i, finalRefusal(err))
		}
		return got, nil
	}
}

func (a *leaderResponse) refuse(i int, refusal *fsm.Refusal) {
	if refusal == nil {
		return
	}
	if a.Refused == nil {
		a.Refused = make(map[int]refusalJSON)
	}
	a.Refused[i] = refusalJSON{refusal.Code, refusal.Detail}
}

// encode encodes a protocol buffer message in its binary form, and any other value as JSON.
func encode(question any) ([]byte, error) {
	if m, is := question.(proto.Message); is {
		return proto.Marshal(m)
	}
	return json.Marshal(question)
}

func decode(body []byte, question any) error {
	if m, is := question.(proto.Message); is {
		return proto.Unmarshal(body, m)
	}
	return json.Unmarshal(body, question)
}

// ask sends a question to the leader.
func (l *leaderClient) ask(ctx context.Context, path string, question, got any) error {
	address := l.node.LeaderAddress()
	if address == "" {
		return fmt.Errorf("%w: no leader", node.ErrNotLeader)
	}
	body, err := encode(question)
	if err != nil {
		return fmt.Errorf("encode a question: %w", err)
	}
	data, err := link.Post(ctx, l.http, address, path, body, maxMessage)
	if err == nil {
		err = json.Unmarshal(data, got)
	}
	if err != nil {
		return fmt.Errorf("ask the leader at %s: %w", address, err)
	}
	return nil
}

// Handlers returns the HTTP handlers that answer other members, by path.
func (s *Signer) Handlers() map[string]http.Handler {
	return map[string]http.Handler{
		DecidePath: handler(func(ctx context.Context, c *fsmpb.DecideSignatures) (leaderResponse, error) {
			// A follower can learn that this node leads just before this node's leadership session
			// begins, so wait for that session.
			s.leader.node.AwaitLeader(ctx)
			list, err := s.leader.propose(ctx, c)
			got := leaderResponse{Keys: len(list)}
			for i, refusal := range list {
				got.refuse(i, refusal)
			}
			return got, err
		}),
		HolderPath:    handler(s.leader.accessHandler(shares.OtherMessage)),
		ProposerPath:  handler(s.leader.accessHandler(shares.Block)),
		orderPath:     handler(s.answerOrder),
		SharePath:     handler(s.answerReport),
		AnswersPath:   handler(s.receiveAnswers),
		OperationPath: handler(s.leader.commitOperation),
		ClockPath:     s.clock,
	}
}

// handler returns an HTTP handler that decodes the request, calls decide and encodes the result. If
// decide fails, the status is 503 and the requesting member tries again.
func handler[Q, A any](decide func(context.Context, *Q) (A, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxMessage))
		question := new(Q)
		if err == nil {
			err = decode(body, question)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		got, err := decide(r.Context(), question)
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(got) // An error means that the member has disconnected.
	})
}
