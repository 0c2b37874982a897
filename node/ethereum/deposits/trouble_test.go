package deposits

import (
	"errors"
	"math/big"
	"slices"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/keys"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

func noForward([]string) bool { return false }

// noSending breaks the connection for requests that send transactions.
func noSending(methods []string) bool { return !slices.Contains(methods, "eth_sendRawTransaction") }

func TestDepositsContinueWhenTheClientRecovers(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.RPC[0] += "/v3/access-key" })
	s.Ask("a", 2)
	d := s.controller()
	leader := s.Begin()
	s.Front.Hook(noForward, nil)
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, string(waiting.ChainUnreachable), s.Status())
	require.NotContains(t, s.Detail(), "access-key")
	require.Zero(t, s.Nonce(s.address()))

	applied := s.Machine.View().Meta().GetAppliedIndex()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, applied, s.Machine.View().Meta().GetAppliedIndex(), "the same status was reported twice")

	s.Front.Hook(nil, nil)
	s.runUntilStable(d, leader)
	s.requirePaid(2)
	require.Empty(t, s.Status())
}

func TestWrongChainGetsNoDeposit(t *testing.T) {
	t.Parallel()
	c := chaintest.NewChain(t, func(alloc types.GenesisAlloc) {
		alloc[common.Address{0xaa}] = types.Account{Code: []byte{0x00}, Balance: new(big.Int)}
	})
	tests := map[string]struct {
		code    waiting.Code
		detail  string
		change  func(*Config)
		prepare func(*scene)
	}{
		"wrong chain ID": {
			code: waiting.WrongChainID, detail: "1337",
			change: func(cfg *Config) { cfg.Network.ChainID = 1338 },
		},
		"no contract": {
			code: waiting.ContractMissing, detail: "no contract",
			change: func(cfg *Config) { cfg.Network.DepositContract[0] ^= 1 },
		},
		"another contract": {
			code: waiting.ContractMissing, detail: "is not the deposit contract",
			change: func(cfg *Config) { cfg.Network.DepositContract = [20]byte{0xaa} },
		},
		"another genesis": {
			code: waiting.ForeignGenesis, detail: "0101: if the chain was created again, as for a postponed genesis",
			prepare: func(s *scene) {
				s.Propose(fsmpb.NewCommand(&fsmpb.OpenAccount{Account: &fsmpb.Account{
					ChainId:     chaintest.SimulatedChainID,
					Address:     make([]byte, 20),
					GenesisHash: slices.Repeat([]byte{1}, 32),
				}}))
			},
		},
		"unconfigured": {
			code: waiting.Unconfigured, detail: "no execution client",
			change: func(cfg *Config) { *cfg = Config{} },
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScene(t, c, 1)
			if test.change != nil {
				test.change(&s.cfg)
			}
			s.Ask("a", 1)
			if test.prepare != nil {
				test.prepare(s)
			}
			require.NoError(t, s.controller().iterate(t.Context(), s.Begin()))
			require.Equal(t, string(test.code), s.Status(), s.Detail())
			require.Contains(t, s.Detail(), test.detail)
			states := s.States() // only planned if the seed was searched
			delete(states, fsmpb.DepositState_DEPOSIT_STATE_PLANNED)
			require.Empty(t, states)
		})
	}
}

func TestSeedIsUnavailable(t *testing.T) {
	t.Parallel()
	c := chaintest.NewChain(t)
	for want, err := range map[waiting.Code]error{waiting.SeedMissing: keys.ErrNoSeed, waiting.Sealed: keys.ErrSealed} {
		t.Run(string(want), func(t *testing.T) {
			t.Parallel()
			s := newScene(t, c, 1)
			s.seeds.err = errors.Join(err)
			s.Ask("a", 1)
			require.NoError(t, s.controller().iterate(t.Context(), s.Begin()))
			require.Equal(t, string(want), s.Status())
		})
	}
}

func TestMissingSeedDoesNotHideAnUnreachableClient(t *testing.T) {
	t.Parallel()
	s := freshScene(t, chaintest.NewChain(t), 1)
	s.State = fsmtest.New("c")
	s.Caller = &fsmpb.Caller{Name: "leader"}
	for want, answers := range map[waiting.Code]bool{waiting.SeedMissing: true, waiting.ChainUnreachable: false} {
		s.Front.Hook(func([]string) bool { return answers }, nil)
		require.NoError(t, s.controller().iterate(t.Context(), s.Begin()))
		require.Equal(t, string(want), s.Status())
	}
}

func TestWrongSeedSignsNothing(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.InFlight = 1 })
	s.Ask("a", 2)
	leader := s.Begin()
	require.NoError(t, s.controller().iterate(t.Context(), leader))
	s.seeds.number = 77
	s.runUntilStable(s.controller(), leader)
	require.Equal(t, string(waiting.SeedMismatch), s.Status())
	require.Equal(t, uint64(1), s.Count())
}

func TestInsufficientFunds(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), chaintest.PoorAccount)
	s.Ask("a", 3)
	d := s.controller()
	leader := s.Begin()
	s.runUntilStable(d, leader)
	require.Equal(t, string(waiting.InsufficientFunds), s.Status())
	require.Contains(t, s.Detail(), "has 0 ETH")
	require.Contains(t, s.Detail(), "96.0")

	s.Pay(chaintest.AccountKey(chaintest.Stranger), s.address(), chaintest.Ether(70), nil)
	s.runUntilStable(d, leader)
	require.Equal(t, string(waiting.InsufficientFunds), s.Status())
	require.Equal(t, map[fsmpb.DepositState]int{
		fsmpb.DepositState_DEPOSIT_STATE_FINAL: 2, fsmpb.DepositState_DEPOSIT_STATE_PLANNED: 1,
	}, s.States())

	s.Pay(chaintest.AccountKey(chaintest.Stranger), s.address(), chaintest.Ether(70), nil)
	s.runUntilStable(d, leader)
	s.requirePaid(3)
	require.Empty(t, s.Status())
}

func TestFundsForDepositsInFlightAreReserved(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), chaintest.PoorAccount, func(cfg *Config) { cfg.InFlight = 1 })
	s.Pay(chaintest.AccountKey(chaintest.Stranger), s.address(), chaintest.Ether(33), nil)
	s.mine()
	s.Ask("a", 2)
	leader := s.Begin()
	require.NoError(t, s.controller().iterate(t.Context(), leader))
	s.cfg.InFlight = 2
	require.NoError(t, s.controller().iterate(t.Context(), leader))
	require.Equal(t, string(waiting.InsufficientFunds), s.Status())
	require.Equal(t, map[fsmpb.DepositState]int{
		fsmpb.DepositState_DEPOSIT_STATE_SENT: 1, fsmpb.DepositState_DEPOSIT_STATE_PLANNED: 1,
	}, s.States())
}

// countThen returns a contract without deposits. Calls with more data than get_deposit_count
// execute rest, which begins at byte 7.
func countThen(remaining string) func(types.GenesisAlloc) {
	const answer = "5b60206000526008602052606060" + "00f3"
	code := common.FromHex("36600414" + "60ff57" + remaining)
	code[5] = byte(len(code))
	code = append(code, common.FromHex(answer)...)
	return func(alloc types.GenesisAlloc) {
		alloc[chaintest.ContractAddress] = types.Account{Code: code, Balance: new(big.Int)}
	}
}

func TestContractWouldRevert(t *testing.T) {
	t.Parallel()
	// revert with Error("closed")
	c := chaintest.NewChain(t,
		countThen("6308c379a060e01b6000526020600452600660245265636c6f73656460d01b60445260646000fd"))
	s := newScene(t, c, 1)
	s.Ask("a", 2)
	d := s.controller()
	leader := s.Begin()
	s.runUntilStable(d, leader)
	require.Equal(t, string(waiting.ContractReverts), s.Status())
	require.Contains(t, s.Detail(), "closed")
	require.Zero(t, s.Nonce(s.address()), "a transaction was paid for")
}

// The simulation succeeds, but the transaction reverts, which costs only gas. When that is
// final, the deposit is planned again.
func TestRevertedDepositIsPlannedAgain(t *testing.T) {
	t.Parallel()
	// revert in blocks with an odd number: NUMBER 1 AND 0x0c... JUMPI STOP JUMPDEST REVERT
	c := chaintest.NewChain(t, countThen("4360011660"+"0e"+"57"+"00"+"5b60006000fd"))
	now := time.Unix(0, 0)
	s := newScene(t, c, 1, func(cfg *Config) {
		cfg.Confirmations = 2
		cfg.Now = func() time.Time { now = now.Add(detailInterval); return now }
	})
	s.Ask("a", 1)
	d := s.controller()
	leader := s.Begin()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, 1, s.States()[fsmpb.DepositState_DEPOSIT_STATE_SENT], s.Detail())
	s.mine()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, 1, s.States()[fsmpb.DepositState_DEPOSIT_STATE_SENT], "it is not final that it was reverted")
	require.Equal(t, string(waiting.ContractReverts), s.Status())
	s.mine()
	require.NoError(t, d.iterate(t.Context(), leader))
	var lost *fsmpb.Deposit
	for lost = range s.Machine.View().Deposits(nil) {
		require.Len(t, lost.GetLosses(), 1)
	}
	require.Equal(t, "reverted in block 1", lost.GetLosses()[0].GetReason())

	for range 12 * maxLosses {
		s.mine()
		require.NoError(t, d.iterate(t.Context(), leader))
	}
	require.Contains(t, s.Detail(), "was lost 3 times")
	require.Equal(t, uint64(maxLosses), s.Nonce(s.address()), "gas is spent without end")
	require.NoError(t, s.Machine.View().Check())
}

func TestMissingEventCausesNoDoubleDeposit(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t, countThen("00")), 1, func(cfg *Config) { cfg.InFlight = 1 })
	s.Ask("a", 2)
	d := s.controller()
	leader := s.Begin()
	s.runUntilStable(d, leader)
	s.runUntilStable(d, leader)
	require.Equal(t, string(waiting.EventMissing), s.Status())
	require.Equal(t, uint64(1), s.Nonce(s.address()))
	require.Equal(t, map[fsmpb.DepositState]int{
		fsmpb.DepositState_DEPOSIT_STATE_SENT: 1, fsmpb.DepositState_DEPOSIT_STATE_PLANNED: 1,
	}, s.States())
}

// depositOf returns the call of a valid deposit for the key with this index.
func (s *scene) depositOf(index uint64) (input []byte, wei *big.Int) {
	s.t.Helper()
	seed, err := s.seeds.Seed(s.t.Context())
	require.NoError(s.t, err)
	key, err := seed.SigningKey(index)
	require.NoError(s.t, err)
	data, err := validator.NewDepositData(key, validator.AddressCredentials([20]byte{1}),
		validator.MinDepositGwei, s.cfg.Network.ForkVersion)
	require.NoError(s.t, err)
	input, wei, err = chain.DepositCall(data)
	require.NoError(s.t, err)
	return input, wei
}

func TestKeyWithThirdPartyDepositIsRetired(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	input, wei := s.depositOf(0)
	s.Pay(chaintest.AccountKey(chaintest.Stranger), chaintest.ContractAddress, wei, input)
	s.Ask("a", 2)
	d := s.controller()
	leader := s.Begin()
	s.runUntilStable(d, leader)
	require.Empty(t, s.Status())
	s.existing++ // the third-party deposit
	s.requirePaid(2)
	require.Len(t, s.Machine.View().Allocation("default", "a").GetKeys(), 2, "the pod has its keys")
	s.requireRetired(1)
}

// requireRetired checks the number of retired keys without a deposit.
func (s *scene) requireRetired(n int) {
	s.t.Helper()
	for k := range s.Machine.View().Keys(nil) {
		if k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED {
			require.Nil(s.t, s.Machine.View().Deposit(k.GetPubkey()))
			require.Equal(s.t, fsm.RetiredForeign, k.GetRetiredReason())
			require.Contains(s.t, k.GetRetiredDetail(), "third-party deposit in transaction 0x")
			n--
		}
	}
	require.Zero(s.t, n, "retired keys")
}

func TestKeyIsRetiredWhenTheThirdPartyDepositIsFinal(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.Confirmations = 3 })
	input, wei := s.depositOf(0)
	s.Pay(chaintest.AccountKey(chaintest.Stranger), chaintest.ContractAddress, wei, input)
	s.mine()
	s.Ask("a", 1)
	d := s.controller()
	leader := s.Begin()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, string(waiting.SeedUsedElsewhere), s.Status())
	s.mine()
	require.NoError(t, d.iterate(t.Context(), leader))
	s.requireRetired(0)
	s.mine()
	require.NoError(t, d.iterate(t.Context(), leader))
	s.requireRetired(1)
	s.confirm(d, leader)
	s.existing++
	s.requirePaid(1)
}

// The third-party deposit counts until its replaced block is final.
func TestThirdPartyDepositIsReorged(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.Confirmations = 3 })
	start := s.Head().Hash()
	input, wei := s.depositOf(0)
	s.Pay(chaintest.AccountKey(chaintest.Stranger), chaintest.ContractAddress, wei, input)
	s.mine()
	s.Ask("a", 1)
	d := s.controller()
	leader := s.Begin()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, string(waiting.SeedUsedElsewhere), s.Status())
	s.reorg(start, 2)
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, string(waiting.SeedUsedElsewhere), s.Status())
	s.confirm(d, leader)
	s.requirePaid(1)
	require.Empty(t, s.Status())
}
