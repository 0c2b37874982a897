package deposits

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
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
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/ethereum/stake"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// smallSigner signs the proofs of all scenes, each of which has a cluster of its own.
var smallSigner = sync.OnceValues(func() (*leanxmss.Signer, leanxmss.Key) {
	seed, err := leanxmss.AccountSeedFromBytes(bytes.Repeat([]byte{7}, 32))
	if err != nil {
		panic(err)
	}
	built, err := leanxmss.Build(context.Background(), seed, leanxmss.Size{XMSS: 8, VRF: 8}, leanxmss.Options{})
	if err != nil {
		panic(err)
	}
	signer, err := leanxmss.NewSigner(seed, built.Key, built.XMSS)
	if err != nil {
		panic(err)
	}
	return signer, built.Key
})

// pqScene has validators that the funding account owns. The first has a post-quantum key, and the
// orders consolidate the others into it.
type pqScene struct {
	*scene

	orders []*fsmpb.PQOrder
}

func newPQChain(t *testing.T) *chaintest.Chain {
	t.Helper()
	return chaintest.NewChain(t, chaintest.WithPQContracts)
}

func newPQScene(t *testing.T, c *chaintest.Chain, number int, sources uint32) *pqScene {
	t.Helper()
	staked, target := stakedScene(t, c, number)
	s := &pqScene{scene: staked}
	s.orders = []*fsmpb.PQOrder{{Pubkey: target, Request: s.storePQKey(target)}}
	s.Ask("b", sources)
	s.runUntilStable(s.controller(), s.Begin())
	for _, source := range s.keysOf("b") {
		s.orders = append(s.orders, &fsmpb.PQOrder{Pubkey: source, Request: &fsmpb.PQRequest{Target: target}})
	}
	s.cfg.ReadPQLogs = s.readLogs
	return s
}

func (s *pqScene) storePQKey(pubkey []byte) *fsmpb.PQRequest {
	signer, key := smallSigner()
	parameter := key.PublicKey.Parameter()
	s.Propose(fsmpb.NewCommand(&fsmpb.AssignPQKeys{Keys: []*fsmpb.PQKey{{
		Parameter: parameter[:], Pubkey: pubkey, Scheme: fsm.PQScheme, ChainId: chaintest.SimulatedChainID,
		LogLeaves: 8, LogSlots: 8, Account: &fsmpb.PQAccount{Number: s.Machine.View().Key(pubkey).GetIndex()},
	}}}))
	proof, err := signer.ProvePossession(chaintest.SimulatedChainID, [48]byte(pubkey), 0)
	require.NoError(s.t, err)
	s.Propose(fsmpb.NewCommand(&fsmpb.StorePQTrees{Trees: &fsmpb.PQTrees{
		PublicKey: key.PublicKey[:], VrfRoot: key.VRFRoot[:], Proof: proof[:],
		XmssCacheSha256: make([]byte, 32), VrfCacheSha256: make([]byte, 32),
	}}))
	return &fsmpb.PQRequest{PublicKey: key.PublicKey[:], VrfRoot: key.VRFRoot[:], SweepThreshold: 8192}
}

// logged returns the requests that the funding account has on the chain, in their order.
func (s *pqScene) logged() (rows []*fsmpb.PQValidator) {
	for _, log := range s.PQLogs(chaintest.PQContract) {
		if data := log.Data; common.Address(data[:20]) == s.address() {
			request := pq.RequestOf(data[68:148], uint16(data[148])<<8|uint16(data[149]))
			rows = append(rows, &fsmpb.PQValidator{Pubkey: data[20:68], Sent: &fsmpb.SentPQRequest{
				Request: request, Contract: log.Address[:], BlockNumber: log.BlockNumber, TxHash: log.TxHash[:],
			}})
		}
	}
	return rows
}

// readLogs stands for package pqchain.
//
//nolint:contextcheck // the chain has the test's context
func (s *pqScene) readLogs(context.Context) error {
	head := s.Head().Number.Uint64()
	rows := s.logged()
	slices.Reverse(rows)
	seen := make(map[string]bool)
	rows = slices.DeleteFunc(rows, func(row *fsmpb.PQValidator) bool {
		defer func() { seen[string(row.GetPubkey())] = true }()
		return seen[string(row.GetPubkey())]
	})
	_, err := s.Apply(fsmpb.NewCommand(&fsmpb.ObservePQRequests{
		Validators: rows, Chain: &fsmpb.PQChain{Contract: chaintest.PQContract[:], LogsBlock: head},
	}))
	return err
}

// register does what the API does for keysteward pq register.
func (s *pqScene) register() {
	s.t.Helper()
	require.NoError(s.t, s.readLogs(s.t.Context()))
	s.Propose(fsmpb.NewCommand(&fsmpb.IssuePQRequests{
		Orders: s.orders, ChainId: chaintest.SimulatedChainID, Account: s.address().Bytes(),
		Contract: chaintest.PQContract[:],
	}))
}

func (s *pqScene) change(order int) *fsmpb.StakeChange {
	view := s.Machine.View()
	return view.StakeChange(view.PQValidator(s.orders[order].GetPubkey()).GetIssued().GetStakeChange())
}

// passes runs a new leader for some blocks. A waiting leader is never stable, because it reads the
// logs again.
func (s *pqScene) passes(n int) {
	s.t.Helper()
	d, leader := s.controller(), s.Begin()
	for range n {
		require.NoError(s.t, d.iterate(s.t.Context(), leader))
		s.mine()
	}
}

// requireSentOnce runs a new leader, and checks that the chain then has exactly the orders.
func (s *pqScene) requireSentOnce() {
	s.t.Helper()
	s.runUntilStable(s.controller(), s.Begin())
	var want, got []string
	for _, o := range s.orders {
		want = append(want, hex.EncodeToString(pq.Calldata(o.GetPubkey(), o.GetRequest(), nil)))
	}
	for _, row := range s.logged() {
		got = append(got, hex.EncodeToString(pq.Calldata(row.GetPubkey(), row.GetSent().GetRequest(), nil)))
	}
	require.Equal(s.t, want, got, s.Detail())
	require.False(s.t, hasAny(s.Machine.View().OpenStakeChanges()) || hasAny(s.Machine.View().PlannedPQChanges()))
	require.NoError(s.t, s.Machine.View().Check())
}

func TestPQRequestsReachTheContractOnEachFork(t *testing.T) {
	t.Parallel()
	for _, fork := range []chaintest.Fork{chaintest.Osaka, chaintest.Amsterdam, chaintest.Bogota} {
		t.Run(string(fork), func(t *testing.T) {
			t.Parallel()
			s := newPQScene(t, chaintest.NewChainAt(t, fork, chaintest.WithPQContracts), 1, 1)
			s.cfg.Off, s.cfg.MaxPerDay = true, 1
			s.cfg.Izar = func() bool { return true }
			s.register()
			s.requireSentOnce()
			for i := range s.orders {
				change := s.change(i)
				require.Equal(t, fsmpb.StakeChange_STATE_FINAL, change.GetState())
				receipt, err := s.Client.TransactionReceipt(t.Context(), common.Hash(change.GetTxHash()))
				require.NoError(t, err)
				require.Less(t, receipt.GasUsed, uint64(stake.PQGasLimit*4/5))
			}
			s.register()
			s.requireSentOnce()
		})
	}
}

func TestPQRequestsFillTheirSlotsAndDelayNoExit(t *testing.T) {
	t.Parallel()
	s := newPQScene(t, newPQChain(t), 1, maxPQInFlight+2)
	s.register()
	s.passes(1)
	require.Len(t, s.logged(), 1, "the sources wait for the target's log")
	s.cfg.Confirmations = 5
	d, leader := s.controller(), s.Begin()
	for range 2 {
		require.NoError(t, d.iterate(t.Context(), leader))
		require.Len(t, slices.Collect(s.Machine.View().PlannedPQChanges()), 2)
	}
	s.planChange("exit", &fsmpb.StakeOperation{Kind: fsmpb.StakeOperation_KIND_EXIT, Pubkey: s.orders[1].GetPubkey()})
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, fsmpb.StakeChange_STATE_PENDING, s.Machine.View().StakeChange("exit").GetState())
	s.mine()
	require.Len(t, s.logged(), 1+maxPQInFlight)

	asked := s.Front.Asked()
	require.NoError(t, d.iterate(t.Context(), leader))
	receipts := slices.DeleteFunc(asked(), func(method string) bool { return method != "eth_getTransactionReceipt" })
	require.Len(t, receipts, 2, "the exit, and the oldest request")
	s.Front.Hook(nil, nil)
	s.cfg.Confirmations = 1
	s.requireSentOnce()
}

func TestPQRequestsWaitInsteadOfFailing(t *testing.T) {
	t.Parallel()
	s := newPQScene(t, newPQChain(t), 1, 1)
	s.register()
	for range 11 {
		s.Propose(fsmpb.NewCommand(&fsmpb.Tick{ElapsedMs: 60_000}))
	}
	healthy := s.cfg
	requireWaits := func(reason string) {
		t.Helper()
		s.Propose(fsmpb.NewCommand(&fsmpb.SetDepositStatus{}))
		s.passes(1)
		require.Equal(t, string(waiting.PQRequests), s.Status(), s.Detail())
		require.Contains(t, s.Detail(), reason)
		require.Equal(t, fsmpb.StakeChange_STATE_PLANNED, s.change(0).GetState())
		s.cfg = healthy
		s.Front.Refusing(nil)
		s.Front.Changing(nil)
	}
	s.cfg.MaxFeeWei = params.GWei
	requireWaits("--max-fee-gwei")
	s.cfg.ReadPQLogs = func(context.Context) error { return errors.New("the logs are pruned") }
	requireWaits("the logs are pruned")
	s.cfg.PQPhase = func() pq.Phase { return pq.PhaseUnknown }
	requireWaits("--beacon-api")
	s.Front.Refusing(func(call chaintest.Call) bool { return call.Method == "eth_estimateGas" })
	requireWaits("cannot simulate")
	// That pays for a request, but leaves nothing for an exit.
	s.Front.Changing(instead("eth_getBalance", fmt.Sprintf(`"%#x"`, int64(2*stake.PQGasLimit*params.GWei))))
	requireWaits("add ETH")
	s.requireSentOnce()
	require.Empty(t, s.Status())
}

func TestHangingReadingOfLogsDelaysNoExit(t *testing.T) {
	t.Parallel()
	s := newPQScene(t, newPQChain(t), 1, 1)
	s.register()
	release := make(chan struct{})
	s.cfg.ReadPQLogs = func(ctx context.Context) error { <-release; return s.readLogs(ctx) }
	d, leader := s.controller(), s.Begin()
	s.planChange("exit", &fsmpb.StakeOperation{Kind: fsmpb.StakeOperation_KIND_EXIT, Pubkey: s.orders[1].GetPubkey()})
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, fsmpb.StakeChange_STATE_PENDING, s.Machine.View().StakeChange("exit").GetState())
	require.Equal(t, fsmpb.StakeChange_STATE_PLANNED, s.change(0).GetState())
	close(release)
	<-d.pqSender.reading.done
	s.requireSentOnce()
}

func TestPQRequestFailsOnceRegistrationHasClosed(t *testing.T) {
	t.Parallel()
	closed := chaintest.NewChain(t, chaintest.WithPQContracts, func(alloc types.GenesisAlloc) {
		contract := alloc[chaintest.PQContract]
		contract.Storage = map[common.Hash]common.Hash{{}: common.MaxHash}
		alloc[chaintest.PQContract] = contract
	})
	s := newPQScene(t, closed, 1, 1)
	for contract, want := range map[common.Address]bool{chaintest.PQContract: false, chaintest.BogotaPQContract: true} {
		isOpen, err := s.controller().StakePlanner().TakesPQRequests(t.Context(), contract)
		require.NoError(t, err)
		require.Equal(t, want, isOpen)
	}
	s.register()
	s.passes(2)
	require.Contains(t, s.change(0).GetReason(), "the contract refuses it")
	require.Contains(t, s.change(1).GetReason(), "register the target first")

	s.cfg.PQPhase = func() pq.Phase { return pq.PhaseClosed }
	s.register()
	s.passes(1)
	require.Contains(t, s.change(0).GetReason(), "registration has closed")
	require.Empty(t, s.change(0).GetAttempts())
}

func TestRevertedOrIgnoredPQRequestIsSentAgain(t *testing.T) {
	t.Parallel()
	s := newPQScene(t, newPQChain(t), 1, 1)
	s.register()
	// The contract reverts a transaction that brings ETH.
	leader := s.Begin()
	it := &depositIteration{Controller: s.controller(), session: leader, view: leader.View()}
	require.NoError(t, it.readChain(t.Context()))
	attempt, err := it.signTransaction(t.Context(),
		payment{to: chaintest.PQContract, gas: stake.PQGasLimit, wei: big.NewInt(1)},
		s.Nonce(s.address()), feesOf(it.chain, s.cfg.feeLimit(stake.PQGasLimit)))
	require.NoError(t, err)
	require.NoError(t, it.logChange(t.Context(), s.change(0), attempt))
	s.passes(4)
	require.Contains(t, s.change(0).GetReason(), "reverted")
	require.Equal(t, fsmpb.StakeChange_STATE_FAILED, s.change(1).GetState())
	require.Empty(t, s.logged(), "no source goes without its target")
	s.register()
	s.requireSentOnce()

	require.NoError(t, s.readLogs(t.Context()))
	ignored := s.logged()[1]
	ignored.Sent.Ignored = "finality has passed it"
	s.Propose(fsmpb.NewCommand(&fsmpb.ObservePQRequests{Validators: []*fsmpb.PQValidator{ignored}}))
	s.cfg.ReadPQLogs = func(context.Context) error { return nil }
	s.Propose(fsmpb.NewCommand(&fsmpb.IssuePQRequests{
		Orders: s.orders, ChainId: chaintest.SimulatedChainID, Account: s.address().Bytes(),
		Contract: chaintest.PQContract[:],
	}))
	s.orders = append(s.orders, s.orders[1])
	s.requireSentOnce()
}

// The backup has the requests as planned, and an unpaid order, which makes the restore hold
// payments. After it, the target's request is sent.
func TestPQRequestsAreSentOnceDespiteARestoreAndItsHold(t *testing.T) {
	t.Parallel()
	s := newPQScene(t, newPQChain(t), 1, 1)
	s.cfg.Izar = func() bool { return true }
	s.Ask("unpaid", 1)
	s.register()
	data, index := s.backup()
	s.passes(1)
	require.Len(t, s.logged(), 1)

	s.restore(data, index)
	s.runUntilStable(s.controller(), s.Begin())
	require.Len(t, s.logged(), 1)
	s.Propose(fsmpb.NewCommand(&fsmpb.ConfirmRestore{
		Number: 1, Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR, By: "op"},
	}))
	s.register()
	s.requireSentOnce()
	require.Contains(t, s.Detail(), fsm.HeldStop)
}

// The client rejects the target's first attempt, so the steps include a replacement.
func testPQRequestsAreSentOnce(t *testing.T, stride int) {
	t.Helper()
	for _, fault := range []string{"killed before a step", "killed after a step", "paused"} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			c := newPQChain(t)
			step := 1
			for sendPQRequestsWithFault(t, c, fault, step) {
				step += stride
			}
			require.Greater(t, step, 10)
		})
	}
}

func sendPQRequestsWithFault(t *testing.T, c *chaintest.Chain, fault string, step int) (reached bool) {
	t.Helper()
	s := newPQScene(t, c, step, 1)
	s.register()
	s.Front.Refusing(func(call chaintest.Call) bool { return isSending(call) && len(s.change(0).GetAttempts()) == 1 })
	return s.withFault(fault, step, func() {
		s.register() // the operator repeats it
		s.requireSentOnce()
	}, s.requireSentOnce)
}
