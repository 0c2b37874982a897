package deposits

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"math/big"
	"slices"
	"sync"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/params"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/funding"
	"github.com/keysteward/keysteward/node/ethereum/statetest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

var poolOwner = [20]byte{19: 7}

func (s *scene) putPool(name string, settings *fsmpb.PoolSettings) {
	settings.Namespaces = []string{"*"}
	settings.AmountGwei = cmp.Or(settings.GetAmountGwei(), validator.ActivationGwei)
	if settings.WithdrawalAddress == nil {
		settings.WithdrawalAddress = poolOwner[:]
	}
	s.Propose(fsmpb.NewCommand(&fsmpb.PutPool{Name: name, Settings: settings}))
}

// payOffered deposits for an offered index with a signature for this fork version.
func (s *scene) payOffered(position uint64, owner [20]byte, gwei uint64, version [4]byte) {
	key, err := mustSeed(s.t, s).SigningKey(fsm.FirstOfferedIndex + position)
	require.NoError(s.t, err)
	d := validator.DepositData{
		PublicKey:   key.PublicKey(),
		Credentials: validator.AddressCredentials(owner),
		AmountGwei:  gwei,
	}
	d.Signature = key.Sign(d.SigningRoot(version))
	input, wei, err := chain.DepositCall(d)
	require.NoError(s.t, err)
	s.Pay(chaintest.AccountKey(chaintest.Stranger), chaintest.ContractAddress, wei, input)
	s.mine()
}

func watchOnly(cfg *Config) {
	cfg.Funding = funding.None{}
	cfg.Off = true
	cfg.Withdrawal = Withdrawal{}
}

func TestFirstValidDepositDecidesAnOfferedKey(t *testing.T) {
	t.Parallel()
	for name, fromQueue := range map[string]bool{"from events": false, "from the beacon state's queue": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			requireFirstValidDepositDecides(t, fromQueue)
		})
	}
}

func requireFirstValidDepositDecides(t *testing.T, fromQueue bool) {
	t.Helper()
	s := freshScene(t, chaintest.NewChain(t), 1, watchOnly)
	s.raiseLevel()
	s.putPool("lido", &fsmpb.PoolSettings{External: true})
	d := s.controller()
	leader := s.Begin()
	s.runUntilStable(d, leader)
	require.True(t, s.View().Meta().GetOffers().GetSearchDone())
	keys, err := publicKeys(t.Context(), mustSeed(t, s),
		nextIndexes([]indexRange{{fsm.FirstOfferedIndex, math.MaxUint64}}, 0, 5))
	require.NoError(t, err)
	s.Propose(fsmpb.NewCommand(&fsmpb.OfferKeys{
		Pool: "lido", Id: "a", Count: 5, FirstIndex: fsm.FirstOfferedIndex, Pubkeys: keys,
	}))
	version := s.cfg.Network.ForkVersion
	thief := [20]byte{1}
	stake := validator.ActivationGwei
	s.payOffered(0, poolOwner, stake, version)
	s.payOffered(0, thief, validator.MinDepositGwei, version) // a top-up
	s.payOffered(1, thief, validator.MinDepositGwei, [4]byte{9})
	s.payOffered(1, poolOwner, stake, version)
	// more than its credentials can use, but valid
	s.payOffered(2, thief, stake+validator.GweiPerETH, version)
	s.payOffered(2, poolOwner, stake, version)
	s.payOffered(3, poolOwner, stake, [4]byte{9})
	if fromQueue { // A new leader begins its index after these deposits.
		s.Front.Prune(s.useBeacon(0, 0).Finalize())
		d = s.controller()
		leader = s.Begin()
	}
	s.runUntilStable(d, leader)
	free := fsmpb.KeyState_KEY_STATE_FREE
	retired := fsmpb.KeyState_KEY_STATE_RETIRED
	offered := fsmpb.KeyState_KEY_STATE_OFFERED
	for i, want := range []fsmpb.KeyState{free, free, retired, offered, offered} {
		require.Equal(t, want, s.View().Key(keys[i]).GetState(), "key %d", i)
	}
	require.Empty(t, s.Status(), "top-ups are no alarm: %s", s.Detail())
	require.Empty(t, slices.Collect(s.View().Accounts()))
	require.NoError(t, s.View().Check())
}

func TestSearchFindsOfferedKeysBeyondAnUnpaidBatch(t *testing.T) {
	t.Parallel()
	s := freshScene(t, chaintest.NewChain(t), 1, watchOnly)
	s.raiseLevel()
	s.payOffered(2000, poolOwner, validator.ActivationGwei, s.cfg.Network.ForkVersion)
	s.putPool("lido", &fsmpb.PoolSettings{External: true})
	s.runUntilStable(s.controller(), s.Begin())
	found := slices.Collect(s.View().UnplacedKeys())
	require.Len(t, found, 1)
	require.EqualValues(t, fsm.FirstOfferedIndex+2000, found[0].GetIndex())
	require.True(t, s.View().Meta().GetOffers().GetSearchDone() && s.View().Meta().GetOffers().GetUnknown())
}

func TestPoolsArePaidByTheirSettingsAndTheFlags(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) {
		cfg.AllowedOwners = []common.Address{poolOwner}
		cfg.MaxPerDay = 5
	})
	s.raiseLevel()
	s.putPool("stolen", &fsmpb.PoolSettings{WithdrawalAddress: bytes.Repeat([]byte{6}, 20), Copies: 1, SharedKeys: 1})
	s.putPool("large", &fsmpb.PoolSettings{
		Compounding: true, AmountGwei: 2 * validator.ActivationGwei, Copies: 1, SharedKeys: 3,
	})
	s.runUntilStable(s.controller(), s.Begin())
	events := s.Events()
	require.Len(t, events, 2, "each counts twice for the daily limit")
	for _, e := range events {
		require.Equal(t, validator.CompoundingCredentials(poolOwner), e.Credentials)
		require.Equal(t, 2*validator.ActivationGwei, e.AmountGwei)
	}
	require.Equal(t, string(waiting.OwnerNotAllowed), s.Status(), s.Detail())
	require.NoError(t, s.View().Check())
}

func TestDepositAboveTheWholeDailyLimitIsNoIntendedWait(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) {
		cfg.AllowedOwners = []common.Address{poolOwner}
		cfg.MaxPerDay = 1
	})
	s.raiseLevel()
	s.putPool("large", &fsmpb.PoolSettings{
		Compounding: true, AmountGwei: 2 * validator.ActivationGwei, Copies: 1, SharedKeys: 1,
	})
	s.runUntilStable(s.controller(), s.Begin())
	require.Empty(t, s.Events())
	require.Equal(t, string(waiting.AboveDailyLimit), s.Status(), s.Detail())
}

// interruptedWallet calls a function before each signature.
type interruptedWallet struct {
	wallet

	before func()
}

func (w interruptedWallet) SignTx(
	ctx context.Context, tx *types.Transaction, chainID *big.Int,
) (*types.Transaction, error) {
	w.before()
	return w.wallet.SignTx(ctx, tx, chainID)
}

func TestPoolIsCorrectedWhileItsDepositsAreSigned(t *testing.T) {
	t.Parallel()
	former := common.Address{6}
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) {
		cfg.AllowedOwners = []common.Address{former, poolOwner}
	})
	s.raiseLevel()
	s.putPool("team", &fsmpb.PoolSettings{WithdrawalAddress: former[:], Copies: 1, SharedKeys: 2})
	correct := func() { s.putPool("team", &fsmpb.PoolSettings{Copies: 1, SharedKeys: 2}) }
	s.cfg.Funding = interruptedWallet{wallet{chaintest.AccountKey(1)}, sync.OnceFunc(correct)}
	d := s.controller()
	leader := s.Begin()
	s.mine()
	require.ErrorContains(t, d.iterate(t.Context(), leader), "deposit-terms-differ")
	require.Empty(t, s.Status(), "one refused pass is no alarm: %s", s.Detail())
	s.runUntilStable(d, leader)
	s.requirePaid(2)
	for _, e := range s.Events() {
		require.Equal(t, validator.AddressCredentials(poolOwner), e.Credentials)
	}
}

func TestDepositsAreSignedOnlyIfAffordable(t *testing.T) {
	t.Parallel()
	s := &scene{
		Cluster: statetest.NewCluster(t),
		t:       t,
		cfg:     Config{AmountGwei: validator.ActivationGwei, Funding: funding.None{}},
	}
	f := fees{capWei: big.NewInt(params.GWei)}
	for ether, want := range map[int64]int{0: 0, 32: 0, 33: 1, 96: 2, 97: 3, 1000: 3} {
		p := &depositIteration{
			Controller: s.controller(),
			session:    s.Begin(),
			chain:      chainView{balance: chaintest.Ether(ether)},
		}
		keys, err := p.affordableKeys(make([]*fsmpb.Key, 3), f)
		require.NoError(t, err)
		require.Len(t, keys, want, "%d ETH", ether)
		require.Equal(t, want < 3, len(p.reasons) == 1)
	}
}
