package fsm

import (
	"bytes"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// This file proves that the state machine is deterministic and keeps its invariants, whatever
// commands arrive. It draws random sequences, with stale and malformed commands among them, and
// requires:
//
//   - After each command, the state passes [View.Check] and agrees with the [ledger], a simple
//     model in plain maps.
//   - A batch has the same results and effects as its commands one by one.
//   - State machines that apply the same entries have the same hash, also after one is restored
//     from another's snapshot.
//   - A view does not change after it was taken.
//
// Most draws fit the current state, because commands that are all refused would prove little.

// TestValidatorCommandsInAnySequence applies random commands to several state machines. One applies
// them singly and is compared with the ledger after each; the others apply them in batches, and are
// replaced now and then by the snapshot of another.
func TestValidatorCommandsInAnySequence(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) { anySequence(t) })
}

func anySequence(t *rapid.T) *sequence {
	s := &sequence{
		t:      t,
		single: New(),
		many:   []*StateMachine{New(), New(), New()},
		ledger: newLedger(),
		term:   1,
	}
	s.state = copyOfState(s.single.View())
	s.run(begin(t)...)
	s.addInitialKeys()
	for range rapid.IntRange(1, 30).Draw(t, "entries") {
		var batch []*fsmpb.Command
		if oneIn(t, 12, "newTerm") {
			s.term++
			if !oneIn(t, 4, "silent") {
				batch = append(batch, command(0, 1, &fsmpb.BeginSession{
					NodeId:       "n2",
					NewClusterId: "other",
				}))
			}
		}
		for range rapid.IntRange(1, 5).Draw(t, "commands") {
			session := s.term
			if oneIn(t, 15, "stale") {
				session += rapid.SampledFrom([]uint64{1, ^uint64(0)}).Draw(t, "session")
			}
			wall := rapid.Int64Range(0, 9).Draw(t, "wall")
			batch = append(batch, command(session, wall, drawBody(t, s.state)))
		}
		s.run(batch...)
		s.swapMachines()
	}
	return s
}

// begin returns the commands that most others need.
func begin(t *rapid.T) []*fsmpb.Command {
	list := []*fsmpb.Command{
		command(1, 1, &fsmpb.BeginSession{NodeId: "n1", NewClusterId: "c"}),
		command(1, 1, &fsmpb.RaiseFeatureLevel{
			Level: rapid.Uint32Range(0, FeatureLevel).Draw(t, "level"),
		}),
	}
	if !oneIn(t, 20, "bare") {
		list = append(list,
			command(1, 1, &fsmpb.InstallKeyring{Sealed: []byte("k")}),
			command(1, 1, &fsmpb.InstallSeed{Sealed: ciphertextUnder(1, "s"), Fingerprint: "f"}),
			command(1, 1, &fsmpb.OpenAccount{Account: testAccount(1)}),
			command(1, 1, &fsmpb.GenerateKeys{Pubkeys: pubkeys(0, 4)}),
		)
	}
	return list
}

// addInitialKeys starts with some free keys and some pending deposits.
func (s *sequence) addInitialKeys() {
	for range rapid.IntRange(0, 4).Draw(s.t, "stock") {
		if oneIn(s.t, 3, "mess") {
			s.run(command(1, 1, drawObserve(s.t, s.state)))
		}
		s.run(command(1, 1, &fsmpb.Allocate{Pod: testPod("p", "1"), Keys: uint32(len(s.state.keys))}))
		s.run(command(1, 1, drawSign(s.t, s.state)))
		for range 3 {
			s.run(command(1, 1, &fsmpb.ObserveDeposits{Observations: onwards(s.state)}))
		}
		s.run(command(1, 1, &fsmpb.GenerateKeys{
			FirstIndex: s.state.meta.GetNextIndex(),
			Pubkeys:    pubkeys(s.state.meta.GetNextIndex(), 1),
		}))
		s.run(command(1, 1, drawRelease(s.t, s.state)))
	}
}

type sequence struct {
	t      *rapid.T
	single *StateMachine
	many   []*StateMachine
	ledger *ledger
	state  *stateCopy // the single state machine's
	index  uint64     // of the batches
	steps  uint64     // of the single commands
	term   uint64
	last   Result // of the newest command
	taken  []taken
}

func (s *sequence) run(batch ...*fsmpb.Command) {
	want := make([]Result, len(batch))
	for i, c := range batch {
		want[i] = s.step(c)
	}
	s.index++
	data := entry(s.t, batch...)
	var hash [32]byte
	for _, m := range s.many {
		got, err := m.Apply(s.index, s.term, data)
		require.NoError(s.t, err)
		require.Len(s.t, got, len(want))
		for i := range got {
			sameResult(s.t, want[i], got[i])
		}
		if m != s.many[0] {
			require.Equal(s.t, hash, m.View().Hash(), "machines differ")
			continue
		}
		hash = m.View().Hash()
	}
	s.taken = append(s.taken, taken{Term: s.term, Entry: data, Hash: hash})
	require.Equal(s.t, s.state.digest, digest(s.many[0].View()), "a batch is more than its commands")
}

// step applies a single command and checks the whole state.
func (s *sequence) step(c *fsmpb.Command) Result {
	old := s.single.View()
	before := s.state
	s.steps++
	results, err := s.single.Apply(s.steps, s.term, entry(s.t, c))
	require.NoError(s.t, err)
	require.NoError(s.t, s.single.View().Check(), "after %v", c)
	if s.steps%4 == 0 {
		require.Equal(s.t, before.digest, digest(old), "a view changed after it was taken")
	}
	s.state = copyOfState(s.single.View())
	s.ledger.check(s.t, before, c, results[0], s.state)
	requireOnRecord(s.t, before, c, results[0], s.state, s.single.View())
	requireNetworkStays(s.t, before.meta.GetNetwork(), c, results[0], s.state.meta.GetNetwork())
	requireJustifiedStays(s.t, before.meta, c, results[0], s.state.meta)
	requireSuspensionsStay(s.t, old, c, s.single.View())
	s.last = results[0]
	return results[0]
}

// swapMachines restores the snapshot of one state machine into a new one, or into one with another
// state.
func (s *sequence) swapMachines() {
	if !oneIn(s.t, 4, "restore") {
		return
	}
	from := rapid.IntRange(0, len(s.many)-1).Draw(s.t, "from")
	to := rapid.IntRange(0, len(s.many)-1).Draw(s.t, "to")
	snap := snapshot(s.t, s.many[from].View())
	m := s.many[to]
	if rapid.Bool().Draw(s.t, "fresh") {
		m = New()
	} else {
		stray := command(s.term, 1, &fsmpb.Allocate{Pod: testPod("stray", "1"), Keys: 9})
		_, err := m.Apply(s.index+1, s.term, entry(s.t, stray))
		require.NoError(s.t, err)
	}
	require.NoError(s.t, m.Restore(bytes.NewReader(snap)))
	require.Equal(s.t, snap, snapshot(s.t, m.View()), "a restored machine writes another snapshot")
	s.many[to] = m
}

func oneIn(t *rapid.T, n int, label string) bool {
	return rapid.IntRange(1, n).Draw(t, label) == n
}

// drawBody draws a command of any kind, mostly one that fits the state.
func drawBody(t *rapid.T, w *stateCopy) proto.Message {
	draws := []func(*rapid.T, *stateCopy) proto.Message{
		drawAllocate, drawAllocate, drawAllocate, drawRelease, drawRelease,
		drawSign, drawSign, drawObserve, drawObserve, drawObserve, drawGenerate, drawTick, drawRare,
		drawReplace, drawAccount,
		drawSpares,
		drawRetire, drawUnretire, drawClearLost, drawValidators,
		drawImport, drawStopped, drawStopped, drawAdopt, drawSeeFinal,
		drawKeyring, drawReseal,
		drawToken, drawSuspension,
		drawPods, drawPods, drawLease,
		drawAllocateToSigner, drawDecide, drawDecide, drawHistory, drawConfirmChain,
		drawPause, drawActivity, drawNetwork, drawGenesis, drawJustified,
	}
	return rapid.SampledFrom(draws).Draw(t, "kind")(t, w)
}

func drawPod(t *rapid.T) *fsmpb.Pod {
	return testPod(rapid.SampledFrom([]string{"p", "q", "r"}).Draw(t, "pod"),
		rapid.SampledFrom([]string{"1", "2", "3"}).Draw(t, "uid"))
}

func drawAllocate(t *rapid.T, _ *stateCopy) proto.Message {
	c := &fsmpb.Allocate{
		Pod:                drawPod(t),
		Keys:               rapid.SampledFrom([]uint32{1, 2, 2, 3, 4, 5}).Draw(t, "keys"),
		Disclose:           rapid.Bool().Draw(t, "disclose"),
		PoolOnly:           oneIn(t, 4, "poolOnly"),
		SlashingProtection: rapid.Bool().Draw(t, "slashingProtection"),
	}
	if oneIn(t, 20, "odd") {
		c.Keys = rapid.SampledFrom([]uint32{0, MaxKeysPerPod + 1, 1 << 31}).Draw(t, "keys")
	}
	return c
}

func drawRelease(t *rapid.T, w *stateCopy) proto.Message {
	pod := rapid.SampledFrom([]string{"p", "q", "r"}).Draw(t, "pod")
	fence := w.allocations["ns/"+pod].GetFence()
	c := &fsmpb.Release{
		Namespace: "ns",
		Pod:       pod,
		Fence:     fence,
		WaitMs:    rapid.SampledFrom([]uint64{0, 0, 100, 60_000, 1 << 63}).Draw(t, "wait"),
	}
	if oneIn(t, 4, "otherFence") {
		c.Fence = rapid.SampledFrom([]uint64{0, fence - 1, fence + 1}).Draw(t, "fence")
	}
	if oneIn(t, 2, "names the UID") {
		c.PodUid = rapid.SampledFrom([]string{"1", "2", "3"}).Draw(t, "uid")
	}
	kinds := []int32{1, 2, 2, 3, 4, 5, -1, -1, -1, 0, 6}
	if kind := rapid.SampledFrom(kinds).Draw(t, "proof"); kind >= 0 {
		c.Proof = &fsmpb.Proof{Kind: fsmpb.Proof_Kind(kind), By: "b"}
	}
	return c
}

func drawGenerate(t *rapid.T, w *stateCopy) proto.Message {
	next := w.meta.GetNextIndex()
	c := &fsmpb.GenerateKeys{
		FirstIndex: next,
		Pubkeys:    pubkeys(next, rapid.Uint64Range(0, 4).Draw(t, "n")),
	}
	switch {
	case oneIn(t, 12, "stale"):
		c.FirstIndex++
	case oneIn(t, 12, "known"):
		c.Pubkeys = append(c.Pubkeys, pubkey(0))
	case oneIn(t, 12, "twice"):
		c.Pubkeys = append(c.Pubkeys, c.GetPubkeys()...)
	case oneIn(t, 12, "short"):
		c.Pubkeys = append(c.Pubkeys, []byte{1})
	}
	return c
}

func drawTick(t *rapid.T, _ *stateCopy) proto.Message {
	return &fsmpb.Tick{
		ElapsedMs: rapid.SampledFrom([]uint64{0, 50, 99, 100, 60_000, 1 << 62}).Draw(t, "ms"),
	}
}

// depositKeys lists keys by the state of their deposit, in a deterministic order.
func (w *stateCopy) depositKeys(states ...fsmpb.DepositState) [][]byte {
	var list [][]byte
	for _, k := range slices.Sorted(maps.Keys(w.deposits)) {
		if len(states) == 0 || slices.Contains(states, w.deposits[k].GetState()) {
			list = append(list, []byte(k))
		}
	}
	return list
}

func drawSign(t *rapid.T, w *stateCopy) proto.Message {
	a := testAccount(rapid.SampledFrom([]uint64{1, 1, 1, 2}).Draw(t, "chain"))
	c := &fsmpb.SignDeposits{ChainId: a.GetChainId(), Account: a.GetAddress()}
	keys := w.depositKeys(fsmpb.DepositState_DEPOSIT_STATE_PLANNED)
	if oneIn(t, 10, "unplanned") {
		keys = append(w.depositKeys(), pubkey(0), pubkey(1<<20), nil)
	}
	next := uint64(5)
	if known := w.accounts[string(accountKey(a.GetChainId(), a.GetAddress()))]; known != nil {
		next = known.GetNextNonce()
	}
	if oneIn(t, 10, "staleNonce") {
		next += rapid.SampledFrom([]uint64{1, ^uint64(0)}).Draw(t, "nonce")
	}
	for i := range rapid.IntRange(0, min(len(keys), 5)).Draw(t, "n") {
		s := signed(next+uint64(i), rapid.SampledFrom(keys).Draw(t, "key"))
		if oneIn(t, 30, "empty") {
			s.Attempt.Raw = nil
		}
		c.Deposits = append(c.Deposits, s)
	}
	return c
}

func drawObserve(t *rapid.T, w *stateCopy) proto.Message {
	c := &fsmpb.ObserveDeposits{}
	keys := append(w.depositKeys(), pubkey(1<<20), nil)
	courses := []string{"onwards", "onwards", "any", "any", "back", "back", "foreign"}
	switch rapid.SampledFrom(courses).Draw(t, "observations") {
	case "onwards":
		c.Observations = onwards(w)
		return c
	case "back":
		c.Observations = back(w)
		return c
	case "foreign":
		for _, pubkey := range w.depositKeys(fsmpb.DepositState_DEPOSIT_STATE_PLANNED) {
			if oneIn(t, 2, "paid") {
				c.Observations = append(c.Observations, &fsmpb.Observation{
					Pubkey: pubkey,
					Kind:   foreign,
					Reason: "r",
				})
			}
		}
		return c
	}
	for range rapid.IntRange(0, 6).Draw(t, "n") {
		pubkey := rapid.SampledFrom(keys).Draw(t, "key")
		d := w.deposits[string(pubkey)]
		o := onward(pubkey, d)
		if oneIn(t, 3, "other") {
			o.Kind = rapid.SampledFrom([]fsmpb.Observation_Kind{
				unmined, lost, unmined, lost, sent, mined, final, foreign, foreign, 0, 7,
			}).Draw(t, "observation")
		}
		o.ForeignTransaction = oneIn(t, 4, "foreign")
		if oneIn(t, 6, "otherBlock") {
			o.BlockHash = rapid.SampledFrom([][]byte{hash32(1), hash32(2), nil}).Draw(t, "block")
		}
		if oneIn(t, 10, "otherHash") {
			o.TxHash = rapid.SampledFrom([][]byte{nil, hash32(9)}).Draw(t, "tx")
		}
		c.Observations = append(c.Observations, o)
	}
	return c
}

// onward returns the observation that moves a deposit one step toward final.
func onward(pubkey []byte, d *fsmpb.Deposit) *fsmpb.Observation {
	next := map[fsmpb.DepositState]fsmpb.Observation_Kind{
		fsmpb.DepositState_DEPOSIT_STATE_SIGNED: fsmpb.Observation_KIND_SENT,
		fsmpb.DepositState_DEPOSIT_STATE_SENT:   fsmpb.Observation_KIND_MINED,
		fsmpb.DepositState_DEPOSIT_STATE_MINED:  fsmpb.Observation_KIND_FINAL,
	}[d.GetState()]
	o := &fsmpb.Observation{
		Pubkey:      pubkey,
		Kind:        next,
		BlockNumber: 3,
		BlockHash:   d.GetBlockHash(),
		Reason:      "r",
	}
	if len(d.GetAttempts()) > 0 {
		o.TxHash = d.GetAttempts()[len(d.GetAttempts())-1].GetTxHash()
	}
	if len(o.GetBlockHash()) == 0 {
		o.BlockHash = hash32(1)
	}
	return o
}

func onwards(w *stateCopy) []*fsmpb.Observation {
	var list []*fsmpb.Observation
	for _, pubkey := range w.depositKeys() {
		list = append(list, onward(pubkey, w.deposits[string(pubkey)]))
	}
	return list
}

// back returns observations of a reorg: every second included deposit is pending again, and
// every second pending one is lost.
func back(w *stateCopy) []*fsmpb.Observation {
	list := onwards(w)
	for i, o := range list {
		switch {
		case i%2 == 0 && o.GetKind() == final:
			o.Kind = unmined
		case i%2 == 0 && o.GetKind() != 0:
			o.Kind = lost
			o.ForeignTransaction = i%4 == 0
		}
	}
	return list
}

// drawReplace draws a replacement transaction for a pending deposit.
func drawReplace(t *rapid.T, w *stateCopy) proto.Message {
	keys := w.depositKeys(fsmpb.DepositState_DEPOSIT_STATE_SIGNED,
		fsmpb.DepositState_DEPOSIT_STATE_SENT)
	if len(keys) == 0 || oneIn(t, 10, "any") {
		keys = append(w.depositKeys(), pubkey(1<<20), nil)
	}
	key := rapid.SampledFrom(keys).Draw(t, "key")
	attempts := w.deposits[string(key)].GetAttempts()
	if len(attempts) == 0 {
		return &fsmpb.ReplaceDeposit{Pubkey: key, Attempt: signed(5, key).GetAttempt()}
	}
	a := replacement(attempts[len(attempts)-1])
	switch {
	case oneIn(t, 10, "otherNonce"):
		a.Nonce++
	case oneIn(t, 10, "sameFee"):
		a.FeeCapWei--
	case oneIn(t, 10, "sameHash"):
		a.TxHash = attempts[0].GetTxHash()
	}
	return &fsmpb.ReplaceDeposit{Pubkey: key, Attempt: a}
}

// drawAccount draws a command about third-party use of an account.
func drawAccount(t *rapid.T, w *stateCopy) proto.Message {
	a := testAccount(rapid.SampledFrom([]uint64{1, 1, 1, 2}).Draw(t, "chain"))
	now := w.accounts[string(accountKey(a.GetChainId(), a.GetAddress()))]
	more := rapid.Uint64Range(0, 3).Draw(t, "more")
	return rapid.SampledFrom([]proto.Message{
		&fsmpb.StopAccount{
			ChainId: a.GetChainId(),
			Account: a.GetAddress(),
			Stop:    &fsmpb.Stop{Reason: "r", Nonce: now.GetNextNonce() + more},
		},
		&fsmpb.StopAccount{
			ChainId: a.GetChainId(),
			Account: a.GetAddress(),
			Stop:    &fsmpb.Stop{Nonce: 1 << 40},
		},
		&fsmpb.ResumeDeposits{
			ChainId: a.GetChainId(),
			Account: a.GetAddress(),
			Nonce:   now.GetStop().GetNonce(),
		},
		&fsmpb.ResumeDeposits{
			ChainId: a.GetChainId(),
			Account: a.GetAddress(),
			Nonce:   now.GetNextNonce() + more,
		},
		&fsmpb.AdvanceNonce{
			ChainId: a.GetChainId(),
			Account: a.GetAddress(),
			From:    now.GetNextNonce(),
			To:      now.GetNextNonce() + more,
		},
		&fsmpb.AdvanceNonce{
			ChainId: a.GetChainId(),
			Account: a.GetAddress(),
			From:    now.GetNextNonce() - 1,
			To:      now.GetNextNonce() + more,
		},
	}).Draw(t, "account")
}

func drawRare(t *rapid.T, _ *stateCopy) proto.Message {
	text := rapid.SampledFrom([]string{"", "a", "b"})
	account := testAccount(rapid.SampledFrom([]uint64{0, 1, 2}).Draw(t, "chain"))
	if oneIn(t, 3, "foreign") {
		account.GenesisHash = hash32(99)
	}
	return rapid.SampledFrom([]proto.Message{
		&fsmpb.SetMember{
			Member: &fsmpb.Member{NodeId: text.Draw(t, "node"), RaftAddress: text.Draw(t, "raft")},
		},
		&fsmpb.RemoveMember{NodeId: text.Draw(t, "gone")},
		&fsmpb.InstallKeyring{Sealed: []byte(text.Draw(t, "keyring"))},
		&fsmpb.InstallSeed{Sealed: ciphertextUnder(1, "x"), Fingerprint: text.Draw(t, "seed")},
		&fsmpb.OpenAccount{Account: account},
		&fsmpb.SetDepositStatus{Code: text.Draw(t, "code"), Detail: text.Draw(t, "detail")},
		&fsmpb.BeginSession{NodeId: "n3"},
	}).Draw(t, "rare")
}
