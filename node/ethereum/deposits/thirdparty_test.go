package deposits

import (
	"bytes"
	"cmp"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/core/types"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// toppedUp makes a third-party top-up for the key with this index. It needs no valid signature.
func (s *scene) toppedUp(index uint64) {
	s.t.Helper()
	s.topUp(s.pubkey(index))
}

func (s *scene) topUp(key validator.PublicKey) {
	s.t.Helper()
	input, wei, err := chain.DepositCall(validator.DepositData{
		PublicKey: key, Credentials: validator.AddressCredentials([20]byte{1}), AmountGwei: validator.MinDepositGwei,
	})
	require.NoError(s.t, err)
	s.Pay(chaintest.AccountKey(chaintest.Stranger), chaintest.ContractAddress, wei, input)
	s.mine()
	s.existing++
}

func (s *scene) pubkey(index uint64) validator.PublicKey {
	s.t.Helper()
	secret, err := mustSeed(s.t, s).SigningKey(index)
	require.NoError(s.t, err)
	return secret.PublicKey()
}

// requireFound checks the numbers of keys with third-party deposits.
func requireFound(t *testing.T, d *Controller, signed, topUps int) {
	t.Helper()
	require.InDelta(t, signed, testutil.ToFloat64(d.metrics.thirdParty.WithLabelValues("valid")), 0)
	require.InDelta(t, topUps, testutil.ToFloat64(d.metrics.thirdParty.WithLabelValues("other")), 0)
	require.Equal(t, signed, cmp.Or(d.SeedUse(), &SeedUse{}).Keys)
}

// This leader and the next one report third-party deposits for keys that have a deposit. Other
// deposits continue.
func TestThirdPartyDepositsAreReported(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		pay            func(*scene)
		signed, topUps int
	}{
		"nobody":          {pay: func(*scene) {}},
		"topped up":       {func(s *scene) { s.toppedUp(0) }, 0, 1},
		"with the secret": {func(s *scene) { s.deposited(0) }, 1, 0},
		"one key twice":   {func(s *scene) { s.deposited(0, 0) }, 1, 0},
		"both": {
			func(s *scene) { s.toppedUp(0); s.deposited(1) }, 1, 1,
		},
		"a key that is not ours yet": {func(s *scene) { s.toppedUp(1000) }, 0, 0},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScene(t, chaintest.NewChain(t), 1)
			s.Ask("a", 2)
			d := s.controller()
			leader := s.Begin()
			s.runUntilStable(d, leader)
			s.requirePaid(2)
			test.pay(s)
			for _, pod := range []string{"b", "c"} {
				s.Ask(pod, 1)
				s.confirm(d, leader)
				require.Empty(t, s.Status(), s.Detail())
				requireFound(t, d, test.signed, test.topUps)
				// A new leader repeats the search.
				d = s.controller()
				leader = s.Begin()
			}
			s.requireCounts(4)
		})
	}
}

// requireCounts checks the numbers of final deposits and of all deposits to the contract.
func (s *scene) requireCounts(n int) {
	s.t.Helper()
	require.Equal(s.t, n, s.States()[fsmpb.DepositState_DEPOSIT_STATE_FINAL])
	require.Equal(s.t, s.existing+uint64(n), s.Count())
	require.NoError(s.t, s.Machine.View().Check())
}

// Nothing is signed while a third-party deposit signed with a key's secret is not final. Then
// deposits continue.
func TestDepositsWaitWhileTheSeedIsInUse(t *testing.T) {
	t.Parallel()
	for name, vanishes := range map[string]bool{"final": false, "reorganized": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.Confirmations = 4 })
			s.Ask("a", 1)
			d := s.controller()
			leader := s.Begin()
			s.confirm(d, leader)
			start := s.Head().Hash()
			s.deposited(0)
			s.Ask("b", 1)
			require.NoError(t, d.iterate(t.Context(), leader))
			require.Equal(t, string(waiting.SeedUsedElsewhere), s.Status())
			require.Contains(t, s.Detail(), "new deposits continue when that block is final")
			require.Equal(t, 1, s.States()[fsmpb.DepositState_DEPOSIT_STATE_PLANNED])
			if vanishes {
				s.reorg(start, 1)
				s.existing--
			}
			s.confirm(d, leader)
			s.requireCounts(2)
			require.Empty(t, s.Status())
			if vanishes {
				requireFound(t, d, 0, 0)
				return
			}
			require.Contains(t, d.SeedUse().Place, "transaction 0x")
		})
	}
}

// Both clusters deposit for the same key before they can detect it, and both report it.
func TestSameSeedInTwoClusters(t *testing.T) {
	t.Parallel()
	c := chaintest.NewChain(t)
	first := newScene(t, c, 1)
	second := newScene(t, c, 2)
	second.seeds = first.seeds
	scenes := []*scene{first, second}
	controllers := make([]*Controller, 2)
	leaders := make([]*fsmtest.Session, 2)
	for i, s := range scenes {
		s.Ask("a", 1)
		controllers[i] = s.controller()
		leaders[i] = s.Begin()
		require.NoError(t, controllers[i].iterate(t.Context(), leaders[i]))
	}
	for range 3 {
		c.Backend.Commit()
		for i := range scenes {
			require.NoError(t, controllers[i].iterate(t.Context(), leaders[i]))
			requireFound(t, controllers[i], 1, 0)
		}
	}
}

// Deposits for imported keys and the existing deposits of adopted keys are ignored. Those for
// retired keys are no reason to wait, but still count.
func TestThirdPartyDepositsThatAreNotReported(t *testing.T) {
	t.Parallel()
	t.Run("imported", func(t *testing.T) {
		t.Parallel()
		s := newScene(t, chaintest.NewChain(t), 1)
		// not derived from the seed
		secret, err := validator.SecretKeyFromBytes(bytes.Repeat([]byte{0x2a}, 32))
		require.NoError(t, err)
		key := secret.PublicKey()
		s.Propose(fsmpb.NewCommand(&fsmpb.ImportKeys{
			Keys: []*fsmpb.ImportedKey{{Pubkey: key[:], Sealed: []byte("sealed")}},
		}))
		s.topUp(key)
		d := s.controller()
		leader := s.Begin()
		s.runUntilStable(d, leader)
		require.Empty(t, s.Status())
		requireFound(t, d, 0, 0)
	})
	t.Run("adopted", func(t *testing.T) {
		t.Parallel()
		s := freshScene(t, chaintest.NewChain(t), 1)
		s.deposited(0)
		d := s.controller()
		leader := s.Begin()
		s.runUntilStable(d, leader)
		require.Equal(t, []uint64{0}, s.adopted())
		require.Empty(t, s.Status())
		requireFound(t, d, 0, 0)
		s.toppedUp(0)
		s.runUntilStable(d, leader)
		require.Empty(t, s.Status())
		requireFound(t, d, 0, 1)
	})
	t.Run("retired", func(t *testing.T) {
		t.Parallel()
		s := newScene(t, chaintest.NewChain(t), 1)
		s.Ask("a", 1)
		d := s.controller()
		leader := s.Begin()
		s.runUntilStable(d, leader)
		s.deposited(0)
		s.runUntilStable(d, leader)
		key := s.pubkey(0)
		s.Propose(fsmpb.NewCommand(&fsmpb.RetireKeys{
			Pubkeys: [][]byte{key[:]}, Reason: fsm.RetiredOperator, Detail: "paid twice", Force: true,
		}))
		s.runUntilStable(d, leader)
		require.Empty(t, s.Status(), s.Detail())
		requireFound(t, d, 1, 0)
	})
}

// Several iterations look up all keys, and again if the index had too many new events.
func TestSearchForThirdPartyDepositsContinues(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	s.Ask("a", 5)
	d := s.controller()
	leader := s.Begin()
	s.runUntilStable(d, leader)
	s.requirePaid(5)
	require.True(t, d.thirdParty.scannedAll)
	for index := range uint64(5) {
		s.toppedUp(index)
	}
	p := &depositIteration{Controller: d, session: leader, view: leader.View()}
	require.NoError(t, p.readChain(t.Context()))
	require.NoError(t, p.readEvents(t.Context()))
	added, overflow := d.index.Drain()
	require.Len(t, added, 5)
	require.False(t, overflow)
	d.thirdParty = thirdPartySearch{}
	for n := range 3 {
		require.Len(t, d.thirdParty.found, 2*n)
		require.NoError(t, p.scanKeys(leader.View(), 2))
	}
	require.Len(t, d.thirdParty.found, 5)
	require.True(t, d.thirdParty.scannedAll)

	d.thirdParty.found = nil
	d.thirdParty.addIndexed(nil, true)
	require.NoError(t, p.findThirdParty(t.Context()))
	require.Len(t, d.thirdParty.found, 5)
}

func TestFailedLookupDoesNotMakeASignedDepositATopUp(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	s.Ask("a", 1)
	s.runUntilStable(s.controller(), s.Begin())
	s.deposited(0)
	s.Front.Refusing(func(call chaintest.Call) bool {
		return call.Method == "eth_getLogs" && bytes.Contains(call.Params[0], []byte("blockHash"))
	})
	d := s.controller()
	leader := s.Begin()
	s.runUntilStable(d, leader)
	require.Len(t, d.thirdParty.found, 1)
	requireFound(t, d, 0, 0)
	s.Front.Refusing(nil)
	s.Front.Forget(func(*types.Log) bool { return false })
	s.runUntilStable(d, leader)
	requireFound(t, d, 0, 0)
	s.Front.Forget(func(*types.Log) bool { return true })
	it := &depositIteration{Controller: d, session: leader, view: leader.View()}
	require.NoError(t, it.readChain(t.Context()))
	s.Front.Prune(s.Head().Number.Uint64() + 1)
	require.NoError(t, it.updateThirdPartyDeposits(t.Context(), leader.View()))
	require.Empty(t, it.thirdPartyDeposits())
	s.Front.Prune(0)
	s.runUntilStable(d, leader)
	requireFound(t, d, 1, 0)
}

func TestOldDepositForTheNextKeyIsNewWhenItIsFound(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	s.Ask("a", 1)
	s.runUntilStable(s.controller(), s.Begin())
	s.deposited(1)
	later := time.Unix(int64(s.Head().Time), 0).Add(48 * time.Hour)
	d := s.controller()
	d.cfg.Now = func() time.Time { return later }
	s.Ask("b", 1)
	s.runUntilStable(d, s.Begin())
	require.Equal(t, s.pubkey(1).String(), d.SeedUse().Key)
	require.WithinDuration(t, later, d.SeedUse().At, 0)
}

// A new leader dates a final deposit by its block, so that an old one raises no new alert.
func TestSeedUseKeepsItsTime(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	s.Ask("a", 1)
	s.runUntilStable(s.controller(), s.Begin())
	s.deposited(0)
	made := time.Unix(int64(s.Head().Time), 0)
	d := s.controller()
	d.cfg.Now = func() time.Time { return made.Add(48 * time.Hour) }
	s.runUntilStable(d, s.Begin())
	require.Equal(t, s.pubkey(0).String(), d.SeedUse().Key)
	require.WithinDuration(t, made, d.SeedUse().At, 0)

	d.thirdParty = thirdPartySearch{}
	(&depositIteration{Controller: d}).reportThirdParty()
	require.NotNil(t, d.SeedUse(), "the next session has not searched yet")
}
