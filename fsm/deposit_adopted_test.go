package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// adopting returns a cluster without pools that has adopted its first four keys at a level.
func adopting(t *testing.T, level uint32) (*fleet, [][]byte) {
	t.Helper()
	f := &fleet{replica: newReplicaAt(t, level), starts: map[string]int{}, adjust: func(*fsmpb.AllocateToSigner) {}}
	f.ok(search(0, 40, true, 0, 1, 2, 3))
	f.ok(&fsmpb.RaiseFeatureLevel{Level: FeatureLevel})
	f.generate(20)
	return f, pubkeys(0, 4)
}

// signs reports whether the state machine accepts the next deposit.
func (f *fleet) signs() bool {
	f.t.Helper()
	account := f.View().Account(1, testAccount(1).GetAddress())
	deposit := signedFor(f.View(), account.GetNextNonce(), f.toSign()[0])
	c := &fsmpb.SignDeposits{ChainId: 1, Account: account.GetAddress(), Deposits: []*fsmpb.SignedDeposit{deposit}}
	return f.do(c).Refusal == nil
}

func TestNothingIsPaidUntilAdoptedKeysAreDecided(t *testing.T) {
	t.Parallel()
	f, adopted := adopting(t, FeatureLevel)
	f.ok(&fsmpb.SetSpareKeys{Keys: 1})
	require.False(t, f.signs(), "a spare key")
	f.waits("a", 5)
	for _, key := range adopted[:3] {
		require.False(t, f.signs())
		f.confirmKey(key)
	}
	require.Equal(t, AdoptedUnconfirmed, f.View().AdoptionHold(0))
	f.ok(&fsmpb.RetireKeys{Pubkeys: adopted[3:], Reason: RetiredOperator, Force: true})
	f.orders(2 + 1)
	require.True(t, f.signs())
}

func TestKeysThatWereAdoptedAtAnEarlierLevelHoldNothing(t *testing.T) {
	t.Parallel()
	f, _ := adopting(t, DefaultsLevel)
	f.waits("a", 1)
	require.True(t, f.signs())
}

func TestNamedPoolWaitsForAdoptedKeysInDefault(t *testing.T) {
	t.Parallel()
	f, adopted := adopting(t, FeatureLevel)
	f.putPool("main", sharedAt(4))
	for _, key := range adopted {
		f.confirmKey(key)
	}
	require.Equal(t, NoAdoptionHold, f.View().AdoptionHold(0))
	f.gets("a", 1, adopted[0])
	f.stops("a")
	for _, key := range adopted[1:] {
		require.False(t, f.signs())
		f.ok(&fsmpb.MoveKeys{Pubkeys: [][]byte{key}, Pool: "main"})
	}
	f.orders(1)
	require.True(t, f.signs(), "a pod has had the last key in default")
}

func TestPodsRunBesideUndecidedAdoptedKeys(t *testing.T) {
	t.Parallel()
	f, _ := adopting(t, FeatureLevel)
	a, b := f.running("a", 2), f.running("b", 2)
	f.waits("new", 3)
	f.stops("a")
	f.stops("b")
	f.gets("b", 2, b...)
	require.Equal(t, 2, f.outlook("a", 3).Keys)
	f.gets("a", 3, a...)

	free := f.addUnused(1)
	f.pass(15)
	f.gets("new", 3, free...)
	f.orders(0)
}

func TestPodWaitsWhileItsAdoptedKeysAreConfirmedInParts(t *testing.T) {
	t.Parallel()
	f, adopted := adopting(t, FeatureLevel)
	f.waits("a", 4)
	for _, key := range adopted {
		f.pass(15)
		f.waits("a", 4)
		require.Equal(t, 4, f.outlook("a", 4).Keys)
		f.confirmKey(key)
	}
	f.gets("a", 4, adopted...)
}

func TestPodWaitsWhileItsAdoptedKeysAreMovedInParts(t *testing.T) {
	t.Parallel()
	f, adopted := adopting(t, FeatureLevel)
	f.putPool("main")
	f.adjust = func(a *fsmpb.AllocateToSigner) { a.Pool = "main" }
	for _, key := range adopted {
		f.confirmKey(key)
	}
	f.waits("a", 4)
	for _, key := range adopted {
		f.pass(15)
		f.waits("a", 4)
		f.ok(&fsmpb.MoveKeys{Pubkeys: [][]byte{key}, Pool: "main"})
	}
	f.gets("a", 4, adopted...)
}

func TestPodWaitsWhileAdoptedKeysWithoutAPoolArePlacedInParts(t *testing.T) {
	t.Parallel()
	f := &fleet{replica: newReplicaAt(t, FeatureLevel), starts: map[string]int{}}
	f.adjust = func(a *fsmpb.AllocateToSigner) { a.Pool = "main" }
	f.putPool("main")
	f.ok(search(0, 40, true, 0, 1, 2, 3))
	f.generate(20)
	f.waits("a", 4)
	for _, key := range pubkeys(0, 4) {
		f.pass(15)
		require.Equal(t, 4, f.outlook("a", 4).Keys)
		f.ok(&fsmpb.MoveKeys{Pubkeys: [][]byte{key}, Pool: "main"})
		f.confirmKey(key)
	}
	f.gets("a", 4, pubkeys(0, 4)...)
}

func TestPodWaitsWhileConfirmedKeysWithoutAPoolAreMovedInParts(t *testing.T) {
	t.Parallel()
	f := &fleet{replica: newReplicaAt(t, FeatureLevel), starts: map[string]int{}}
	f.adjust = func(a *fsmpb.AllocateToSigner) { a.Pool = "main" }
	f.putPool("main")
	f.ok(search(0, 40, true, 0, 1, 2, 3, 4)) // The last key is another team's, and stays undecided.
	f.generate(20)
	f.waits("a", 4)
	for _, key := range pubkeys(0, 4) {
		f.confirmKey(key)
	}
	for _, key := range pubkeys(0, 4) {
		f.pass(15)
		require.Equal(t, 4, f.outlook("a", 4).Keys)
		f.ok(&fsmpb.MoveKeys{Pubkeys: [][]byte{key}, Pool: "main"})
	}
	f.pass(15)
	f.gets("a", 4, pubkeys(0, 4)...)
}

func TestPodWaitsForAnAdoptedAndAnImportedKeyTogether(t *testing.T) {
	t.Parallel()
	f, adopted := adopting(t, FeatureLevel)
	f.ok(&fsmpb.ImportKeys{Keys: []*fsmpb.ImportedKey{{Pubkey: pubkeys(900, 901)[0], Sealed: []byte{0, 0, 0, 1, 1}}}})
	for _, key := range adopted[:3] {
		f.confirmKey(key)
	}
	f.waits("a", 5)
	f.pass(15)
	require.Equal(t, 5, f.outlook("a", 5).Keys)
}

func TestPodDoesNotWaitForAdoptedKeysThatCannotCompleteItsRequest(t *testing.T) {
	t.Parallel()
	for _, isLeftInDefault := range []bool{false, true} {
		f, adopted := adopting(t, FeatureLevel)
		for _, key := range adopted[:3] {
			f.confirmKey(key)
		}
		if isLeftInDefault {
			f.putPool("main")
			f.adjust = func(a *fsmpb.AllocateToSigner) { a.Pool = "main" }
			f.confirmKey(adopted[3])
			f.ok(&fsmpb.MoveKeys{Pubkeys: adopted[:3], Pool: "main"})
		}
		f.waits("a", 10)
		f.pass(15)
		require.Equal(t, 3, f.outlook("a", 10).Keys)
	}
}

func TestPodStillWaitsForKeysThatAreDueBesideAdoptedOnes(t *testing.T) {
	t.Parallel()
	f, _ := adopting(t, FeatureLevel)
	a := f.running("a", 2)
	due := f.unconfirmed(1)
	f.stops("a")
	f.waits("a", 3)
	f.waits("a", 3)
	f.confirmKey(due[0])
	f.gets("a", 3, append(a, due...)...)
}

func TestOnlyAGeneratedSeedHasNoEarlierOffers(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		level           uint32
		generated, asks bool
	}{{FeatureLevel, true, false}, {FeatureLevel, false, true}, {DefaultsLevel, false, false}} {
		r := &replica{StateMachine: New(), t: t, term: 1}
		r.ok(&fsmpb.BeginSession{NodeId: "n1", NewClusterId: "c"})
		r.ok(&fsmpb.RaiseFeatureLevel{Level: c.level})
		r.ok(&fsmpb.InstallKeyring{Sealed: []byte("keyring")})
		r.ok(&fsmpb.InstallSeed{Sealed: ciphertextUnder(1, "s"), Fingerprint: "f", Generated: c.generated})
		r.ok(&fsmpb.RaiseFeatureLevel{Level: FeatureLevel})
		r.ok(&fsmpb.InstallSeed{Sealed: ciphertextUnder(1, "s"), Fingerprint: "f"})
		r.putPool("x", external)
		offer := &fsmpb.OfferKeys{Pool: "x", Id: "a", Count: 1, FirstIndex: FirstOfferedIndex}
		require.Equal(t, c.asks, r.do(offer).Refusal != nil, c)
		r.ok(&fsmpb.RegisterOffers{Pool: "x", Complete: true})
		r.ok(offer)
	}
}
