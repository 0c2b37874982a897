package fsm

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// imported is the ledger's record of an imported or adopted key.
type imported struct {
	sealed  string
	adopted bool
	// paid is set if the cluster derived the key and paid for it, and an import has ended its
	// retirement.
	paid      bool
	confirmed bool
	deadline  uint64
	// unchecked is set until the chain shows that the validator is inactive. active is set if the
	// chain has shown that it is active.
	unchecked, active bool
}

// A paid key that an operator has retired returns by an import: into quarantine, and without a
// second deposit. Random sequences seldom reach that state.
func TestPaidKeyReturnsInAnySequence(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		s := &sequence{t: t, single: New(), many: []*StateMachine{New()}, ledger: newLedger(), term: 1}
		s.state = copyOfState(s.single.View())
		s.run(begin(t)...)
		s.addInitialKeys()
		for _, key := range s.state.depositKeys(fsmpb.DepositState_DEPOSIT_STATE_FINAL) {
			sealed := ciphertextUnder(1, "x")
			s.run(command(1, 1, &fsmpb.RetireKeys{Pubkeys: [][]byte{key}, Reason: RetiredOperator, Force: true}))
			s.run(command(1, 1, &fsmpb.ImportKeys{Keys: []*fsmpb.ImportedKey{{Pubkey: key, Sealed: sealed}}}))
			s.run(command(1, 1, drawStopped(t, s.state)))
		}
		for range rapid.IntRange(0, 10).Draw(t, "commands") {
			s.run(command(1, 1, drawBody(t, s.state)))
		}
	})
}

// unretire expects what an import of the key's own secret would do.
func (l *ledger) unretire(t rapid.TB, c *fsmpb.UnretireKey, before *stateCopy) {
	t.Helper()
	k := before.keys[string(c.GetPubkey())]
	reason := l.retired[string(c.GetPubkey())]
	if reason == "" {
		return
	}
	require.Equal(t, RetiredOperator, reason, "undid another retirement than an operator's")
	require.Equal(t, k.GetFence(), c.GetFence(), "undid a retirement that the caller has not seen")
	require.True(t, l.returns(string(c.GetPubkey()), DefaultsLevel), "key %x returned without a stake", c.GetPubkey())
	keys := []*fsmpb.ImportedKey{{Pubkey: c.GetPubkey(), Sealed: k.GetSealed()}}
	l.importKeys(t, &fsmpb.ImportKeys{Keys: keys}, Result{Value: Imported{true}}, before)
}

func drawUnretire(t *rapid.T, w *stateCopy) proto.Message {
	var retired []string
	for _, pubkey := range slices.Sorted(maps.Keys(w.keys)) {
		if w.keys[pubkey].GetState() == fsmpb.KeyState_KEY_STATE_RETIRED {
			retired = append(retired, pubkey)
		}
	}
	if len(retired) == 0 {
		return drawRetire(t, w)
	}
	k := w.keys[rapid.SampledFrom(retired).Draw(t, "key")]
	c := &fsmpb.UnretireKey{Pubkey: k.GetPubkey(), Fence: k.GetFence()}
	if oneIn(t, 5, "otherFence") {
		c.Fence++
	}
	return c
}

func (l *ledger) importKeys(t rapid.TB, c *fsmpb.ImportKeys, res Result, before *stateCopy) {
	t.Helper()
	fresh, ok := res.Value.(Imported)
	require.True(t, ok)
	require.Len(t, fresh, len(c.GetKeys()))
	for i, k := range c.GetKeys() {
		known := before.keys[string(k.GetPubkey())] != nil || l.imports[string(k.GetPubkey())] != nil
		if l.returns(string(k.GetPubkey()), before.meta.GetFeatureLevel()) {
			require.True(t, fresh[i], "key %x did not return", k.GetPubkey())
			delete(l.retired, string(k.GetPubkey()))
			l.returning[string(k.GetPubkey())] = true
			back := &imported{sealed: string(k.GetSealed())}
			if was := l.imports[string(k.GetPubkey())]; was != nil && was.adopted {
				back = &imported{adopted: true}
			}
			if l.deposits[string(k.GetPubkey())] != nil {
				back = &imported{paid: true}
			}
			l.imports[string(k.GetPubkey())] = back
			continue
		}
		require.Equal(t, !known, fresh[i], "key %x", k.GetPubkey())
		if !known {
			l.imports[string(k.GetPubkey())] = &imported{sealed: string(k.GetSealed())}
		}
	}
}

// returns reports whether an import brings a retired key back.
func (l *ledger) returns(pubkey string, level uint32) bool {
	deposit := l.deposits[pubkey]
	paid := deposit != nil && deposit.state == fsmpb.DepositState_DEPOSIT_STATE_FINAL
	if level < ExportLevel || (deposit != nil && !paid) {
		return false
	}
	switch l.retired[pubkey] {
	case RetiredOperator:
		return l.imports[pubkey] != nil || (paid && level >= GateLevel)
	case RetiredForeign:
		return true
	}
	return false
}

func (l *ledger) confirmStopped(t rapid.TB, c *fsmpb.ConfirmStopped, before *stateCopy) {
	t.Helper()
	k := l.imports[string(c.GetPubkey())]
	require.NotNil(t, k, "confirmed what was never imported")
	require.Equal(t, fsmpb.Proof_KIND_OPERATOR, c.GetProof().GetKind(), "only an operator can know")
	require.Equal(t, before.keys[string(c.GetPubkey())].GetFence(), c.GetFence(),
		"confirmed for a key that has moved on")
	require.Empty(t, before.holders(t)[string(c.GetPubkey())], "confirmed while a pod has the key")
	waivesCheck := k.unchecked && !c.GetCheckChain()
	if !k.confirmed || k.active || waivesCheck {
		k.unchecked = c.GetCheckChain() && before.meta.GetFeatureLevel() >= PoolLevel
		k.active = false
		k.confirmed = true
		k.deadline = l.clock + min(c.GetWaitMs(), 1<<50)
	}
}

// checkImports checks that the quarantine since an import ends only by an operator's
// confirmation and the wait after it, and that no deposit is planned.
func (l *ledger) checkImports(t rapid.TB, before, after *stateCopy) {
	t.Helper()
	for pubkey, k := range after.keys {
		known := l.imports[pubkey]
		require.Equal(t, known != nil && !known.adopted && !known.paid, k.GetImported(), "key %x", pubkey)
		require.Equal(t, known != nil && known.adopted, k.GetAdopted() != nil, "key %x", pubkey)
		if known == nil {
			continue
		}
		require.Equal(t, known.sealed, string(k.GetSealed()), "the secret of key %x changed", pubkey)
		if known.paid {
			require.Equal(t, fsmpb.DepositState_DEPOSIT_STATE_FINAL, after.deposits[pubkey].GetState())
		} else {
			require.NotContains(t, after.deposits, pubkey, "a stake for a key that has one")
		}
		old := before.keys[pubkey]
		justAdopted := known.adopted && old.GetAdopted() == nil
		if old == nil || justAdopted {
			require.Greater(t, k.GetFence(), before.meta.GetFence(), "a new key at an old fence")
		}
		quarantined := k.GetState() == fsmpb.KeyState_KEY_STATE_RESTING && k.GetHolder() == nil
		waits := !known.confirmed || known.unchecked || l.clock < known.deadline
		require.Equal(t, waits && l.retired[pubkey] == "", quarantined, "key %x is %v of %v",
			pubkey, k.GetState(), k.GetHolder())
	}
}

// drawImport draws an import of keys that are new, known, or derived later.
func drawImport(t *rapid.T, w *stateCopy) proto.Message {
	next := w.meta.GetNextIndex()
	c := &fsmpb.ImportKeys{}
	for range rapid.IntRange(0, 3).Draw(t, "n") {
		index := rapid.SampledFrom([]uint64{0, next, next, next + 1, next + 2, 1 << 20, 1<<20 + 1, 1<<20 + 2}).
			Draw(t, "import")
		k := &fsmpb.ImportedKey{
			Pubkey: pubkey(index), Sealed: ciphertextUnder(max(w.meta.GetSeal().GetCurrentVersion(), 1),
				rapid.SampledFrom([]string{"x", "y"}).Draw(t, "sealed")),
		}
		switch {
		case oneIn(t, 20, "short"):
			k.Pubkey = k.GetPubkey()[:1]
		case oneIn(t, 20, "open"):
			k.Sealed = nil
		}
		c.Keys = append(c.Keys, k)
	}
	return c
}

// drawStopped draws a ConfirmStopped, usually for a key that has been in quarantine since its
// import.
func drawStopped(t *rapid.T, w *stateCopy) proto.Message {
	var keys [][]byte
	for _, pubkey := range slices.Sorted(maps.Keys(w.keys)) {
		if IsImportedOrAdopted(w.keys[pubkey]) || w.keys[pubkey].GetReturned() {
			keys = append(keys, []byte(pubkey))
		}
	}
	if len(keys) == 0 || oneIn(t, 8, "other") {
		keys = [][]byte{pubkey(0), pubkey(1 << 21), nil}
	}
	key := rapid.SampledFrom(keys).Draw(t, "key")
	c := &fsmpb.ConfirmStopped{
		Pubkey: key, Fence: w.keys[string(key)].GetFence(), Proof: proof(), CheckChain: oneIn(t, 3, "check"),
		WaitMs: rapid.SampledFrom([]uint64{0, 0, 100, 60_000, 1 << 63}).Draw(t, "wait"),
	}
	if oneIn(t, 8, "otherFence") {
		c.Fence += rapid.SampledFrom([]uint64{1, ^uint64(0)}).Draw(t, "fence")
	}
	if kind := rapid.SampledFrom([]int32{2, 2, 2, 2, 0, 1, 3, 6}).Draw(t, "proof"); kind != 2 {
		c.Proof = &fsmpb.Proof{Kind: fsmpb.Proof_Kind(kind), By: "b"}
	}
	return c
}
