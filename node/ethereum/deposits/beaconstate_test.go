package deposits

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/depositindex"
	"github.com/keysteward/keysteward/node/ethereum/statetest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

const (
	mainnetValidators = 1_000_000
	mainnetPending    = 50_000
)

// useBeacon gives later controllers a beacon node.
func (s *scene) useBeacon(validators, pending uint64) *chainBeacon {
	s.t.Helper()
	b := newBeacon(s.t, s.Chain, validators, pending)
	var err error
	s.cfg.Beacon, err = beacon.NewDeposits(beaconapi.Config{URL: b.URL, Network: s.cfg.Network})
	require.NoError(s.t, err)
	return b
}

// requireWaits runs iterations and checks that nothing is signed.
func (s *scene) requireWaits(d *Controller, leader Session, code waiting.Code) {
	s.t.Helper()
	before := len(openTransactions(s.Machine.View()))
	for range 2 {
		require.NoError(s.t, d.iterate(s.t.Context(), leader))
		require.Equal(s.t, string(code), s.Status(), s.Detail())
	}
	require.Len(s.t, openTransactions(s.Machine.View()), before)
}

func TestFirstDepositWithPrunedHistory(t *testing.T) {
	t.Parallel()
	for fork, rules := range map[string]chaintest.Fork{"fulu": chaintest.Osaka, "gloas": chaintest.Amsterdam} {
		t.Run(fork, func(t *testing.T) {
			t.Parallel()
			testPrunedHistory(t, fork, rules, 3, 2)
		})
	}
}

func testPrunedHistory(t *testing.T, fork string, rules chaintest.Fork, validators, pending uint64) {
	t.Helper()
	s := freshScene(t, chaintest.NewChainAt(t, rules, chaintest.EarlierDeposits(int64(validators+pending))), 1)
	b := s.useBeacon(validators, pending)
	b.Set(func(node *beacontest.Node) { node.Fork = fork })
	s.deposited(1, 0) // pending, processed
	s.Front.Prune(b.Finalize())
	s.deposited(2) // just included
	b.Set(processLast)
	s.Ask("a", 1)
	d := s.controller()
	leader := s.Begin()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, fsmpb.DepositState_DEPOSIT_STATE_SENT, s.only().GetState(), "in the first pass: %s", s.Detail())
	require.Equal(t, []uint64{0, 1, 2}, s.adopted())
	s.runUntilStable(d, leader)
	s.requirePaid(1)
	require.Empty(t, s.Status(), s.Detail())
	require.Len(t, b.Take("/pending_deposits"), 1)

	s.Front.Prune(b.Finalize())
	s.Ask("b", 1)
	s.runUntilStable(s.controller(), s.Begin())
	s.requirePaid(2)
	require.Len(t, b.Take("/validators"), 1, "a new member asks only for the new key")
}

// The finalized state changes between any two requests.
func TestDepositThatLeavesTheQueueIsFound(t *testing.T) {
	t.Parallel()
	c := chaintest.NewChain(t)
	freshScene(t, c, 1).deposited(0)
	for at, reached := 1, true; reached; at++ {
		s := freshScene(t, c, 1)
		b := s.useBeacon(0, 0)
		n := 0
		c.Front.Prune(b.Finalize())
		b.Set(func(node *beacontest.Node) {
			node.After = func(beacontest.Request) {
				n++
				if n == at {
					processLast(node)
				}
			}
		})
		require.NoError(t, s.controller().iterate(t.Context(), s.Begin()))
		require.Equal(t, []uint64{0}, s.adopted(), "after request %d", at)
		b.Set(func(*beacontest.Node) { reached = n >= at })
	}
}

func TestDepositsWaitForTheBeaconNode(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	b := s.useBeacon(0, 0)
	leader := s.Begin()
	var old, payable beacontest.State
	b.Finalize()
	b.Set(func(node *beacontest.Node) { old = node.State })
	b.Finalize()
	b.Set(func(node *beacontest.Node) { payable = node.State })
	resetTo := func(chain beacontest.State) {
		b.Set(func(node *beacontest.Node) {
			node.State = chain
			node.Faults = beacontest.Faults{NeverFinal: true}
		})
	}
	running := s.controller()
	require.NoError(t, running.iterate(t.Context(), leader))
	s.Ask("a", 1)
	for code, fault := range map[waiting.Code]func(*beacontest.Node){
		waiting.BeaconUnreachable: func(node *beacontest.Node) { node.Down = true },
		waiting.BeaconSyncing:     func(node *beacontest.Node) { node.Syncing = true },
		waiting.BeaconOptimistic:  func(node *beacontest.Node) { node.Optimistic = true },
		waiting.BeaconDisagrees:   func(node *beacontest.Node) { node.Final.Payload.Hash[0]++ },
	} {
		resetTo(payable)
		b.Set(fault)
		s.requireWaits(running, leader, code)
		s.requireWaits(s.controller(), leader, code)
	}
	resetTo(old) // older than the queue that was read
	s.requireWaits(running, leader, waiting.BeaconSyncing)
	resetTo(payable)
	s.runUntilStable(running, leader)
	s.requirePaid(1)
}

func TestEventsAreReadIfTheBeaconStateLacksDeposits(t *testing.T) {
	t.Parallel()
	c := chaintest.NewChain(t)
	freshScene(t, c, 1).deposited(0)
	for name, change := range map[string]func(*beacontest.Node){
		"before Electra":     func(node *beacontest.Node) { node.Fork = "deneb" },
		"soon after Electra": func(node *beacontest.Node) { node.Spec["ELECTRA_FORK_EPOCH"] = "1" },
		"nothing finalized":  func(node *beacontest.Node) { node.Final.Payload.Number = 0 },
	} {
		s := freshScene(t, c, 1)
		b := s.useBeacon(0, 0)
		b.Finalize()
		b.Set(change)
		d := s.controller()
		require.NoError(t, d.iterate(t.Context(), s.Begin()))
		require.Zero(t, d.Index().Anchor(), name)
		require.Equal(t, []uint64{0}, s.adopted(), name)
	}
}

// As after an upgrade.
func TestCompleteIndexNeedsTheBeaconNodeOnlyForPrunedBlocks(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	s.raiseLevel()
	s.cfg.IndexFile = filepath.Join(t.TempDir(), "index")
	d := s.controller()
	s.runUntilStable(d, s.Begin())
	require.NoError(t, d.Index().Close())

	b := s.useBeacon(0, 0)
	b.Set(func(node *beacontest.Node) { node.Down = true })
	d = s.controller()
	leader := s.Begin()
	s.Ask("a", 1)
	s.runUntilStable(d, leader)
	s.requirePaid(1)

	s.deposited(1)
	first := b.Finalize()
	s.Front.Forget(func(l *types.Log) bool { return l.BlockNumber >= first })
	b.Set(func(node *beacontest.Node) { node.Down = false })
	s.Ask("b", 1)
	s.runUntilStable(d, leader)
	s.retireAdopted()
	s.runUntilStable(d, leader)
	require.Equal(t, []uint64{0, 2}, s.paidIndexes())
	s.requirePaid(2)
}

func TestAnchoredIndexAfterARestart(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	s.raiseLevel()
	s.cfg.IndexFile = filepath.Join(t.TempDir(), "index")
	b := s.useBeacon(0, 0)
	s.deposited(0, 2)
	anchor := b.Finalize()
	s.Front.Prune(anchor)
	d := s.controller()
	s.runUntilStable(d, s.Begin())
	require.NoError(t, d.Index().Close())

	b.Finalize()
	d = s.controller()
	s.Ask("a", 1)
	s.runUntilStable(d, s.Begin())
	require.Equal(t, anchor, d.Index().Anchor())
	require.Equal(t, []uint64{0}, s.adopted())
	s.retireAdopted()
	s.runUntilStable(d, s.Begin())
	require.NoError(t, d.Index().Close())

	s.cfg.Beacon = nil // the file lacks the deposit for key 2
	d = s.controller()
	leader := s.Begin()
	s.Ask("b", 1)
	s.requireWaits(d, leader, waiting.EventsIncomplete)
	s.Front.Prune(0)
	s.runUntilStable(d, leader)
	s.requirePaid(2)
	require.Empty(t, s.Status(), "the event of the adopted key is no third-party deposit")
}

// Without the contract's count in the finalized block, a missing first event must still be noticed.
func TestClientWithoutTheStateOfTheFinalizedBlock(t *testing.T) {
	t.Parallel()
	for code, pruned := range map[waiting.Code]bool{waiting.EventsIncomplete: false, waiting.BeaconSyncing: true} {
		s := freshScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.Confirmations = 2 })
		b := s.useBeacon(0, 0)
		s.deposited(0)
		anchor := b.Finalize()
		s.deposited(1)
		s.Front.Refusing(func(call chaintest.Call) bool { return asksAt(call, hexutil.EncodeUint64(anchor)) })
		s.Front.Forget(func(l *types.Log) bool { return l.BlockNumber != anchor+1 })
		if pruned {
			s.Front.Prune(anchor)
		}
		s.Ask("a", 1)
		d := s.controller()
		leader := s.Begin()
		s.requireWaits(d, leader, code)
		b.Finalize()
		s.runUntilStable(d, leader)
		require.Equal(t, []uint64{0, 1}, s.adopted())
		require.Equal(t, []uint64{2}, s.paidIndexes())
	}
}

func TestDepositBeforeTheAnchorIsNotLost(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	s.Ask("a", 1)
	require.NoError(t, s.controller().iterate(t.Context(), s.Begin()))
	s.useBeacon(0, 0).Finalize()
	s.Front.Changing(instead("eth_getTransactionReceipt", "null"))
	d := s.controller()
	leader := s.Begin()
	s.requireWaits(d, leader, waiting.ReceiptsMissing)
	s.Front.Changing(nil)
	s.runUntilStable(d, leader)
	s.requirePaid(1)
}

func TestRestoreWithPrunedHistory(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	s.raiseLevel()
	d := s.controller()
	leader := s.Begin()
	s.runUntilStable(d, leader)
	data, index := s.backup()
	s.Ask("a", 2)
	s.runUntilStable(d, leader)
	s.Front.Prune(s.useBeacon(0, 0).Finalize())
	s.restore(data, index)
	s.runUntilStable(s.controller(), s.Begin())
	require.Empty(t, s.Machine.View().RestoreMissing(), s.Detail())
	require.Equal(t, []uint64{0, 1}, s.adopted())
}

func TestImportedKeysWithPrunedHistory(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	s.deposited(70)
	s.Front.Prune(s.useBeacon(0, 0).Finalize())
	keys := s.importKeys(70, 71)
	s.runUntilStable(s.controller(), s.Begin())
	require.False(t, fsm.WaitsForDeposit(s.Machine.View().Key(keys[0])))
	require.Equal(t, fsmpb.DepositCheck_DEPOSIT_CHECK_MISSING, s.Machine.View().Key(keys[1]).GetDepositCheck())
}

// BenchmarkFirstDeposit measures the time from the start of a new cluster's controller until its
// first deposit is sent, with the full search and the poll interval of public networks.
func BenchmarkFirstDeposit(b *testing.B) {
	c := chaintest.NewChain(b, chaintest.EarlierDeposits(mainnetValidators+mainnetPending))
	node := newBeacon(b, c, mainnetValidators, mainnetPending)
	source, err := beacon.NewDeposits(beaconapi.Config{URL: node.URL, Network: c.Network()})
	require.NoError(b, err)
	c.Front.Prune(node.Finalize())
	for number := 1; b.Loop(); number++ {
		cluster := statetest.NewCluster(b)
		cluster.Ask("a", 1)
		d, err := New(Config{
			Config: depositindex.Config{
				RPC: []string{c.Front.URL}, Network: c.Network(), Confirmations: 1, Poll: pollPublic,
				Beacon: source, IndexFile: filepath.Join(b.TempDir(), "index"),
			},
			Withdrawal: Withdrawal{Kind: BLS},
			AmountGwei: validator.ActivationGwei,
			Funding:    wallet{chaintest.AccountKey(number)},
		}, seeds{number: byte(number)})
		require.NoError(b, err)
		ctx, stop := context.WithTimeout(b.Context(), patience)
		leader := cluster.Begin()
		leader.After = func(cmd *fsmpb.Command) bool {
			if cmd.GetObserveDeposits() != nil {
				stop()
			}
			return true
		}
		require.NoError(b, d.Run(ctx, leader))
		stop()
		require.Equal(b, 1, cluster.States()[fsmpb.DepositState_DEPOSIT_STATE_SENT], cluster.Detail())
		require.NoError(b, d.Index().Close())
	}
}

func TestCachedBeaconAnswerCausesNoDoubleDeposit(t *testing.T) {
	t.Parallel()
	s := freshScene(t, chaintest.NewChain(t), 1)
	b := s.useBeacon(0, 0)
	leader := s.Begin()
	b.Finalize()
	d := s.controller()
	s.runUntilStable(d, leader) // the search for existing deposits looks up the first keys
	b.Set(func(node *beacontest.Node) { node.Down = true })
	s.Ask("a", 1)
	s.requireWaits(d, leader, waiting.BeaconUnreachable)
	b.Set(func(node *beacontest.Node) { node.Down = false })
	s.runUntilStable(d, leader)
	s.requirePaid(1)
}

// A deposit is missing in the first node's queue and among the second node's validators.
func TestQueueAndValidatorsComeFromOneBeaconNode(t *testing.T) {
	t.Parallel()
	s := freshScene(t, chaintest.NewChain(t), 1)
	first := newBeacon(s.t, s.Chain, 0, 0)
	second := newBeacon(s.t, s.Chain, 0, 0)
	s.deposited(0)
	second.Finalize()
	var behind beacontest.State
	second.Set(func(node *beacontest.Node) { behind = node.State })
	first.Finalize()
	first.Set(func(node *beacontest.Node) {
		node.HeadSlot = behind.HeadSlot
		node.Final = behind.Final
		processLast(node)
		node.After = func(q beacontest.Request) { node.Down = strings.HasSuffix(q.Path, "/pending_deposits") }
	})
	var err error
	s.cfg.Beacon, err = beacon.NewDeposits(beaconapi.Config{
		URL:       first.URL,
		Fallbacks: []string{second.URL},
		Network:   s.cfg.Network,
	})
	require.NoError(t, err)
	s.Ask("a", 1)
	s.runUntilStable(s.controller(), s.Begin())
	require.Equal(t, []uint64{0}, s.adopted())
	s.requirePaid(1)
}
