package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const (
	stateFree        = fsmpb.KeyState_KEY_STATE_FREE
	stateHeld        = fsmpb.KeyState_KEY_STATE_HELD
	stateQuarantined = fsmpb.KeyState_KEY_STATE_RESTING
	stateOffered     = fsmpb.KeyState_KEY_STATE_OFFERED
	stateShared      = fsmpb.KeyState_KEY_STATE_SHARED
)

type poolOption = func(*fsmpb.PoolSettings)

func poolSettings(address byte, options ...poolOption) *fsmpb.PoolSettings {
	s := &fsmpb.PoolSettings{
		Namespaces:        []string{"ns"},
		WithdrawalAddress: bytes.Repeat([]byte{address}, addressLength),
		AmountGwei:        32e9,
	}
	for _, option := range options {
		option(s)
	}
	return s
}

func external(s *fsmpb.PoolSettings) { s.External = true }

func maxKeys(n uint32) poolOption { return func(s *fsmpb.PoolSettings) { s.MaxKeys = n } }

func sharedAt(keys uint32) poolOption {
	return func(s *fsmpb.PoolSettings) {
		s.Copies = 1
		s.SharedKeys = keys
	}
}

func (r *replica) putPool(name string, options ...poolOption) {
	r.t.Helper()
	r.ok(&fsmpb.PutPool{Name: name, Settings: poolSettings(1, options...)})
}

// signedFor returns a signed deposit with the key's deposit settings.
func signedFor(v *View, nonce uint64, key []byte) *fsmpb.SignedDeposit {
	s := signed(nonce, key)
	if t := v.TermsOf(v.Key(key)); t != nil {
		s.Credentials = t.GetCredentials()
		s.AmountGwei = t.GetAmountGwei()
	}
	return s
}

func (r *replica) signPlanned(keys ...[]byte) {
	r.t.Helper()
	c := &fsmpb.SignDeposits{ChainId: 1, Account: testAccount(1).GetAddress()}
	for i, key := range keys {
		c.Deposits = append(c.Deposits,
			signedFor(r.View(), r.View().Account(1, c.GetAccount()).GetNextNonce()+uint64(i), key))
	}
	r.ok(c)
}

// payPools makes all deposits that are needed, and returns their keys.
func (r *replica) payPools() [][]byte {
	r.t.Helper()
	r.generate(uint64(r.View().Shortfall()))
	keys := r.toSign()
	r.signPlanned(keys...)
	r.finish(keys...)
	return keys
}

func inPool(pool, name string, n uint32) *fsmpb.Allocate {
	return &fsmpb.Allocate{Pod: testPod(name, name), Keys: n, Pool: pool}
}

func remoteIn(pool, name string, n uint32) *fsmpb.AllocateToSigner {
	return &fsmpb.AllocateToSigner{Pod: testPod(name, name), Keys: n, Pool: pool, Shrink: true}
}

func (r *replica) keysOf(name string) [][]byte { return r.View().Allocation("ns", name).GetKeys() }

func (r *replica) requireKeys(pool string, state fsmpb.KeyState, keys ...[]byte) {
	r.t.Helper()
	require.NotEmpty(r.t, keys)
	for _, key := range keys {
		k := r.View().Key(key)
		require.Equal(r.t, pool+" "+state.String(), r.View().PoolOf(k)+" "+k.GetState().String())
	}
}

func TestKeysReturnOnlyToTheirPool(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.putPool("a")
	r.putPool("b")
	r.ok(inPool("a", "p", 2))
	keys := r.payPools()
	r.free("p", proof(), 0)
	r.refused(PoolShort, &fsmpb.Allocate{Pod: testPod("q", "q"), Keys: 1, Pool: "b", PoolOnly: true})
	r.ok(inPool("b", "q", 1))
	r.ask("r", "r", 1)
	require.Len(t, r.payPools(), 2)
	r.requireKeys("a", stateFree, keys...)

	r.ok(inPool("a", "p", 2))
	r.ok(&fsmpb.Allocate{Pod: testPod("p", "next"), Keys: 2, Pool: "b", SlashingProtection: true})
	r.free("p", proof(), 0)
	r.requireKeys("a", stateFree, keys...)
	require.Equal(t, 2, r.View().Shortfall(), "a successor in another pool gets none of its predecessor's keys")
}

func TestInvalidPoolCommandsStoreNothing(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.putPool("a")
	r.putPool("closed", func(s *fsmpb.PoolSettings) { s.Namespaces = nil })
	r.ok(inPool("a", "p", 1))
	r.refused(InUse, &fsmpb.DeletePool{Name: "a"})
	r.refused(WrongState, inPool("", "p", 1))
	key := r.payPools()[0]
	for _, name := range []string{"", DefaultPool, NoPool, "a\x00"} {
		r.refused(Invalid, &fsmpb.PutPool{Name: name, Settings: poolSettings(1)})
	}
	for _, wrong := range []poolOption{
		func(s *fsmpb.PoolSettings) { s.WithdrawalAddress = nil }, func(s *fsmpb.PoolSettings) { s.AmountGwei = 0 },
		func(s *fsmpb.PoolSettings) { s.FeeRecipient = []byte{1} },
		func(s *fsmpb.PoolSettings) { s.Copies = MaxCopies + 1 },
		func(s *fsmpb.PoolSettings) { s.SharedKeys = 1 }, func(s *fsmpb.PoolSettings) {
			s.Copies = 1
			s.SharedKeys = 1
			s.External = true
		},
	} {
		r.refused(Invalid, &fsmpb.PutPool{Name: "x", Settings: poolSettings(9, wrong)})
	}
	for _, c := range []proto.Message{
		inPool("x", "q", 1), remoteIn("x", "q", 1), &fsmpb.ImportKeys{Pool: "x"},
		&fsmpb.DeletePool{Name: "x"}, &fsmpb.MoveKeys{Pool: "x"},
		&fsmpb.OfferKeys{Pool: "x"}, &fsmpb.RegisterOffers{Pool: "x"}, poolPod("x", "q", ready),
	} {
		r.refused(NotFound, c)
	}
	r.refused(WrongState, inPool("closed", "q", 1))
	r.refused(WrongState, inPool("", "p", 1))
	r.refused(Invalid, &fsmpb.DeletePool{Name: DefaultPool})
	r.refused(InUse, &fsmpb.DeletePool{Name: "a"})

	r.retire(RetiredExited, key)
	r.ok(&fsmpb.DeletePool{Name: "a"})
	r.refused(NotFound, inPool("a", "q", 1))
	r.putPool("a", maxKeys(1))
	r.ok(inPool("a", "q", 1))
	require.Empty(t, r.payPools(), "deleting a pool does not reset its count")
}

func TestPoolsNeedTheirFeatureLevel(t *testing.T) {
	t.Parallel()
	r := &replica{StateMachine: New(), t: t, term: 1}
	r.ok(&fsmpb.BeginSession{NodeId: "n1", NewClusterId: "c"})
	r.ok(&fsmpb.RaiseFeatureLevel{Level: PoolLevel - 1})
	r.refused(FeatureRefused, &fsmpb.PutPool{Name: "a", Settings: poolSettings(1)})
	for _, c := range []proto.Message{
		inPool("a", "p", 1), remoteIn("", "p", 1), &fsmpb.ImportKeys{Pool: "a"},
		&fsmpb.CreateToken{Token: &fsmpb.Token{Pools: []string{"a"}}},
	} {
		require.ErrorIs(t, r.View().Accepts(command(1, 1, c)), Refused(FeatureRefused), "%v", c)
	}
}

func TestDepositUsesTheCurrentSettingsOfItsPool(t *testing.T) {
	t.Parallel()
	former := poolSettings(1)
	present := poolSettings(2, func(s *fsmpb.PoolSettings) {
		s.Compounding = true
		s.AmountGwei = 64e9
	})
	for _, c := range []struct {
		level        uint32
		right, wrong *fsmpb.PoolSettings
		fixed        int
	}{{GateLevel, former, present, 1}, {HoldLevel, present, former, 0}} {
		t.Run(fmt.Sprint("level ", c.level), func(t *testing.T) {
			t.Parallel()
			r := newReplicaAt(t, c.level)
			r.ok(&fsmpb.PutPool{Name: "a", Settings: former})
			r.ok(inPool("a", "p", 1))
			r.generate(2)
			require.Len(t, slices.Collect(r.View().KeysWithFixedTerms(1)), c.fixed)
			r.ok(&fsmpb.PutPool{Name: "a", Settings: present})
			r.ok(inPool("a", "p", 2))
			keys := r.toSign()
			require.True(t, hasTerms(r.View().TermsOf(r.View().Key(keys[0])), CredentialsOf(c.right),
				c.right.GetAmountGwei()))
			require.True(t, hasTerms(r.View().TermsOf(r.View().Key(keys[1])),
				slices.Concat([]byte{2}, make([]byte, 11), bytes.Repeat([]byte{2}, 20)), 64e9))
			for _, wrong := range []func(*fsmpb.SignedDeposit){
				func(s *fsmpb.SignedDeposit) { s.Credentials = CredentialsOf(c.wrong) },
				func(s *fsmpb.SignedDeposit) { s.AmountGwei = c.wrong.GetAmountGwei() },
			} {
				s := signedFor(r.View(), 5, keys[0])
				wrong(s)
				r.refused(Invalid, &fsmpb.SignDeposits{
					ChainId:  1,
					Account:  testAccount(1).GetAddress(),
					Deposits: []*fsmpb.SignedDeposit{s},
				})
			}
			require.Len(t, r.payPools(), 2)
			require.Empty(t, slices.Collect(r.View().KeysWithFixedTerms(1)))
		})
	}
}

func TestSignedDepositKeepsItsSettings(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.putPool("a", sharedAt(2))
	r.generate(2)
	keys := r.toSign()
	signed := signedFor(r.View(), 5, keys[0])
	r.ok(&fsmpb.SignDeposits{
		ChainId:  1,
		Account:  testAccount(1).GetAddress(),
		Deposits: []*fsmpb.SignedDeposit{signed},
	})
	r.ok(&fsmpb.PutPool{Name: "a", Settings: poolSettings(2, sharedAt(2))})
	fixed := slices.Collect(r.View().KeysWithFixedTerms(1))
	require.Len(t, fixed, 1)
	require.Equal(t, signed.GetCredentials(), r.View().TermsOf(fixed[0]).GetCredentials())
	require.Equal(t, CredentialsOf(poolSettings(2)), r.View().TermsOf(r.View().Key(keys[1])).GetCredentials())
}

func TestMaxKeysCountsEveryKeyEverPaidFor(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.putPool("a", maxKeys(4))
	r.ok(inPool("a", "p", 5))
	r.generate(9)
	require.Len(t, r.toSign(), 4)
	r.putPool("a", maxKeys(2))
	keys := r.payPools()
	require.Len(t, keys, 2, "planned deposits beyond a lower limit are dropped")
	r.retire(RetiredExited, keys...)
	require.Empty(t, r.payPools())
	r.putPool("a", maxKeys(3))
	require.Len(t, r.toSign(), 1)
	r.putPool("a", external)
	require.Empty(t, r.payPools())
}

func TestPoolsTakeTurnsAtTheFundingAccount(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.putPool("a")
	r.putPool("b")
	r.ok(inPool("a", "p", 4))
	r.ok(inPool("b", "q", 2))
	r.ask("r", "r", 1)
	r.generate(7)
	var order []string
	for len(r.toSign()) > 0 {
		key := r.toSign()[0]
		order = append(order, r.View().PoolOf(r.View().Key(key)))
		r.signPlanned(key)
	}
	require.Equal(t, []string{"a", "b", DefaultPool, "a", "b", "a", "a"}, order)
}

func TestRetiredGenesisValidatorsWaitForNoPool(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.putPool("a")
	paid := &fsmpb.FoundKey{
		Pubkey: pubkey(1),
		Index:  1,
		Stake:  &fsmpb.Stake{TxHash: hash32(1), BlockNumber: 3, AmountGwei: 32e9},
	}
	atGenesis := &fsmpb.FoundKey{Pubkey: pubkey(0), Stake: &fsmpb.Stake{TxHash: make([]byte, 32), AmountGwei: 32e9}}
	r.ok(&fsmpb.AdoptMoreKeys{Found: []*fsmpb.FoundKey{atGenesis, paid}})
	r.ok(&fsmpb.RetireKeys{Pubkeys: pubkeys(0, 2), Reason: RetiredOperator, Force: true})
	r.requireKeys(DefaultPool, fsmpb.KeyState_KEY_STATE_RETIRED, pubkey(0))
	r.requireKeys(NoPool, fsmpb.KeyState_KEY_STATE_RETIRED, pubkey(1))
}

func TestAdoptedKeysWaitForTheirPool(t *testing.T) {
	t.Parallel()
	r := restored(t, func(r *replica) { r.putPool("a", sharedAt(2)) }, func(r *replica) { r.payPools() })
	r.settled(7, 0, 1)
	r.confirmRestored(0)
	r.ok(resumeAt(7))
	r.confirm(pubkey(0), 0)
	r.requireKeys(NoPool, stateQuarantined, pubkey(0), pubkey(1))
	require.Empty(t, r.payPools())
	r.ok(&fsmpb.MoveKeys{Pool: "a", Pubkeys: pubkeys(0, 1)})
	r.requireKeys("a", stateShared, pubkey(0))
	r.retire(RetiredExited, pubkey(1))
	require.Empty(t, r.payPools(), "a validator that has exited may be of the pool too")
	require.Len(t, slices.Collect(r.View().UnplacedKeys()), 1)
	r.ok(&fsmpb.MoveKeys{Pool: "a", Pubkeys: pubkeys(1, 1)})
	r.putPool("a", sharedAt(3))
	require.Len(t, r.payPools(), 1)
}

func TestRestoreKeepsThePoolOfAReplacedDeposit(t *testing.T) {
	t.Parallel()
	r := restored(t, func(r *replica) {
		r.putPool("a", sharedAt(1))
		r.generate(1)
		r.signPlanned(pubkey(0))
	}, nil)
	r.settled(6, 0)
	r.requireKeys("a", stateQuarantined, pubkey(0))
	require.EqualValues(t, 1, r.View().Pool("a").GetCounted())
}

func TestRestoredPoolDoesNotPayForItsLostKeys(t *testing.T) {
	t.Parallel()
	r := restored(t, func(r *replica) { r.unused(2) }, func(r *replica) {
		r.putPool("a")
		r.ok(&fsmpb.MoveKeys{Pool: "a", Pubkeys: pubkeys(0, 2)})
		r.putPool("a", sharedAt(2))
	})
	r.settled(7)
	r.confirmRestored(0)
	require.NotNil(t, r.View().Pool("a"))
	require.Empty(t, r.payPools())
}

func TestMoveKeysBetweenPools(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.unused(6)
	r.putPool("a")
	r.ok(inPool("", "keystore", 1))
	r.ok(remoteIn("", "whole", 2))
	r.ok(remoteIn("", "part", 2))
	r.generate(1)
	for code, key := range map[Code][]byte{KeyInUse: keys[0], NotFound: pubkey(99)} {
		r.refused(code, &fsmpb.MoveKeys{Pool: "a", Pubkeys: [][]byte{keys[5], key}})
	}
	require.NotNil(t, r.do(&fsmpb.MoveKeys{Pool: "a", Pubkeys: pubkeys(6, 1)}).Refusal, "it has no deposit")
	for range 2 {
		r.ok(&fsmpb.MoveKeys{Pool: "a", Pubkeys: [][]byte{keys[1], keys[2], keys[2], keys[4], keys[5]}})
		require.EqualValues(t, 4, r.View().Pool("a").GetCounted())
	}
	r.requireKeys("a", stateHeld, keys[1:3]...)
	r.requireKeys("a", stateFree, keys[4:]...)
	require.Equal(t, keys[3:4], r.keysOf("part"))
	r.refused(WrongState, remoteIn("", "whole", 2))
	r.free("keystore", nil, 0)
	r.refused(KeyInUse, &fsmpb.MoveKeys{Pool: "a", Pubkeys: keys[:1]})
}

func TestAllocationShrinksOnlyOnRequest(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.unused(3)
	r.ok(remoteIn("", "p", 3))
	r.ok(&fsmpb.AllocateToSigner{Pod: testPod("p", "p"), Keys: 1})
	require.Equal(t, keys, r.keysOf("p"), "only a pod that asks for it shrinks")
	r.ok(remoteIn("", "q", 1))
	r.ok(remoteIn("", "p", 1))
	require.Equal(t, keys[:1], r.keysOf("p"))
	require.Equal(t, keys[1:2], r.keysOf("q"))
	require.Equal(t, NotHolder, r.propose("p", keys[1], 5, 1))

	r.ok(remoteIn("", "p", 6))
	r.generate(4)
	r.ok(remoteIn("", "p", 3))
	require.Len(t, r.toSign(), 1, "a pending request shrinks too")
	r.ok(remoteIn("", "p", 2))
	require.Empty(t, r.toSign())
	require.Len(t, r.keysOf("p"), 2)
}

// BenchmarkAllocateAmongPools reports how many percent slower BenchmarkAllocateRelease is in a
// cluster with 1,000 pools, in the pool default and in a named one. The cases take turns, so that a
// busy machine slows all alike.
func BenchmarkAllocateAmongPools(b *testing.B) {
	pools := [...]string{DefaultPool, DefaultPool, "0"}
	var replicas [len(pools)]*replica
	var took [len(pools)][]time.Duration
	for i, pool := range pools {
		r := newReplica(b)
		keys := r.addFreeKeys(2000)
		for n := range min(i, 1) * 1000 {
			s := poolSettings(byte(n), func(s *fsmpb.PoolSettings) { s.Copies = uint32(n % 2) })
			require.NoError(b, r.do(&fsmpb.PutPool{Name: strconv.Itoa(n), Settings: s}).Err())
			require.NoError(b, r.do(&fsmpb.MoveKeys{Pool: strconv.Itoa(n), Pubkeys: keys[n : n+1]}).Err())
		}
		r.ok(&fsmpb.MoveKeys{Pool: pool, Pubkeys: keys[1000:]})
		replicas[i] = r
	}
	for b.Loop() {
		for i, r := range replicas {
			start := time.Now()
			answer := r.do(inPool(pools[i], "a", 1)).Value.(Allocated)
			require.NoError(b, r.do(&fsmpb.Release{
				Namespace: "ns", Pod: "a", Fence: answer.Allocation.GetFence(), Proof: proof(),
			}).Err())
			r.log = nil
			took[i] = append(took[i], time.Since(start))
		}
	}
	median := func(i int) float64 { return float64(slices.Sorted(slices.Values(took[i]))[len(took[i])/2]) }
	b.ReportMetric(100*(median(1)/median(0)-1), "%-default")
	b.ReportMetric(100*(median(2)/median(0)-1), "%-named")
}
