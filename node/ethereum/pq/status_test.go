package pq_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/ethereum/statetest"
)

const alice, bob = 0xa1, 0xb0

type world struct {
	*statetest.Izar
	*testing.T
}

func newWorld(t *testing.T) world {
	t.Helper()
	s := fsmtest.New("c")
	s.RaiseFeatureLevel()
	s.Must(fsmpb.NewCommand(&fsmpb.InstallKeyring{Sealed: []byte("k")}))
	return world{&statetest.Izar{State: s}, t}
}

func (w world) require(pubkey []byte, state pq.State, problem *pq.Problem) pq.Status {
	w.Helper()
	s := pq.StatusOf(w.View(), w.View().Key(pubkey))
	require.Equal(w, state, s.State)
	require.Equal(w, problem, s.Problem)
	return s
}

func (w world) writeFile(pubkey []byte, r *fsmpb.PQRequest) {
	orders := []*fsmpb.PQOrder{{Pubkey: pubkey, Request: r}}
	w.Must(fsmpb.NewCommand(&fsmpb.IssuePQRequests{Orders: orders, Replace: true}))
}

// pair returns a registered target that has room for one source, and a validator of the same owner.
func (w world) pair() (target, source []byte) {
	target = w.AddValidator("", alice)
	w.Register(target, 64)
	return target, w.AddValidator("", alice)
}

func TestValidatorIsReadyOnlyOnceItsRequestIsFinal(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	v := w.AddValidator("", alice)
	request := statetest.KeyRequest(v, 0)
	for _, step := range []struct {
		do   func()
		want pq.State
	}{
		{func() {}, pq.NoKey},
		{func() { w.Assign(v) }, pq.Building},
		{func() { w.Build(v) }, pq.Built},
		{func() { w.writeFile(v, request) }, pq.InFile},
		{func() { w.Send(v, request, "") }, pq.Sent},
	} {
		step.do()
		require.True(t, w.require(v, step.want, nil).IsMissing())
	}
	w.Send(v, request, "it went to another contract")
	require.Contains(t, w.require(v, pq.Ignored, pq.RequestIgnored).ProblemText(), "another contract")
	w.Finalize(v, request)
	require.True(t, w.require(v, pq.Registered, nil).IsReady())
}

func TestReplacementVoidsAFinalRequestOnlyOnceItIsSent(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	v, _ := w.pair()
	raised := statetest.KeyRequest(v, 128)
	w.writeFile(v, raised)
	w.require(v, pq.Registered, nil)
	w.Send(v, raised, "")
	w.require(v, pq.Sent, nil)
	w.Send(v, raised, "finality has passed it")
	require.True(t, w.require(v, pq.Registered, pq.ReplacementIgnored).IsReady())
}

func TestValidatorsThatCannotOrNeedNotTakePart(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.require(w.AddValidator("", 0), pq.CannotTakePart, pq.BLSCredentials)
	for status, want := range map[string]*pq.Problem{
		"active_exiting": pq.BLSCredentials, "withdrawal_possible": pq.BLSCredentials, "withdrawal_done": nil,
	} {
		v := w.AddValidator("", 0)
		w.SetStatus(v, status)
		require.Equal(t, want, pq.StatusOf(w.View(), w.View().Key(v)).Problem, status)
	}
	queued := w.AddValidator("", alice)
	w.SetStatus(queued, "")
	w.require(queued, pq.CannotTakePart, pq.NotOnChain)
	for _, status := range []string{"active_exiting", "active_slashed", "exited_unslashed", "withdrawal_done"} {
		v := w.AddValidator("", alice)
		w.Consolidate(v, w.AddValidator("", bob))
		w.SetStatus(v, status)
		require.False(t, w.require(v, pq.NotNeeded, nil).IsMissing(), status)
	}
	for _, k := range []*fsmpb.Key{
		{State: fsmpb.KeyState_KEY_STATE_GENERATED},
		{State: fsmpb.KeyState_KEY_STATE_OFFERED},
		{State: fsmpb.KeyState_KEY_STATE_RESTING, DepositCheck: fsmpb.DepositCheck_DEPOSIT_CHECK_MISSING},
	} {
		require.Zero(t, pq.StatusOf(w.View(), k))
	}
	exported := &fsmpb.Key{
		State: fsmpb.KeyState_KEY_STATE_RETIRED, RetiredReason: fsm.RetiredExported, ValidatorStatus: "active_ongoing",
	}
	require.Equal(t, pq.NotNeeded, pq.StatusOf(w.View(), exported).State)
}

func TestRegisteredKeyMustBeTheClustersWithItsVRFRoot(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	v := w.AddValidator("", alice)
	request := statetest.KeyRequest(v, 0)
	w.Finalize(v, request)
	require.False(t, w.require(v, pq.Registered, pq.KeyMissing).IsReady())
	w.Assign(v)
	w.require(v, pq.Registered, pq.KeyMissing)
	w.Build(v)
	w.require(v, pq.Registered, nil)
	w.Send(v, &fsmpb.PQRequest{PublicKey: request.GetPublicKey(), VrfRoot: make([]byte, 40)}, "")
	w.require(v, pq.Sent, pq.VRFRootDiffers)
	w.Send(v, &fsmpb.PQRequest{PublicKey: bytes.Repeat([]byte{1}, 40), VrfRoot: request.GetVrfRoot()}, "")
	w.require(v, pq.Sent, pq.KeyMissing)
}

func TestConsolidationIntoAnotherOwnerIsFoundWhenItIsSent(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.AddPool("other", alice)
	for _, target := range [][]byte{w.AddValidator("", bob), w.AddValidator("other", alice)} {
		w.Register(target, 64)
		own, source := w.pair()
		w.Send(source, &fsmpb.PQRequest{Target: target}, "")
		w.require(source, pq.Sent, pq.OtherOwner)
		w.writeFile(source, &fsmpb.PQRequest{Target: own})
		w.require(source, pq.Sent, pq.OtherOwner)
		w.Send(source, &fsmpb.PQRequest{Target: own}, "")
		w.require(source, pq.Sent, nil)
	}
}

func TestTargetOutsideTheClusterIsJudgedByWhatTheChainShows(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	source, target := w.AddValidator("", alice), bytes.Repeat([]byte{7}, fsm.PubkeyLength)
	w.Consolidate(source, target)
	require.Contains(t, w.require(source, pq.Consolidates, pq.OtherOwner).Detail, "could not be checked")
	own := statetest.Address(alice)
	for want, seen := range map[*pq.Problem]*fsmpb.PQTarget{
		pq.OtherOwner:      {Owner: statetest.Address(bob), Compounding: true},
		pq.TargetEnded:     {Ended: true},
		pq.ThresholdTooLow: {Owner: own, EffectiveBalanceGwei: 32e9},
		nil:                {Owner: own, EffectiveBalanceGwei: 2016e9, Compounding: true},
	} {
		w.Observe(&fsmpb.PQValidator{Pubkey: target, Registered: statetest.KeyRequest(target, 0), AsTarget: seen})
		w.require(source, pq.Consolidates, want)
	}
}

func TestConsolidationThatWillNotWork(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	target, source := w.pair()
	w.Consolidate(source, target)
	require.True(t, w.require(source, pq.Consolidates, nil).IsReady())

	second := w.AddValidator("", alice)
	w.writeFile(second, &fsmpb.PQRequest{Target: target})
	require.Contains(t, w.require(source, pq.Consolidates, pq.ThresholdTooLow).Detail, "96 ETH, but takes 64")
	w.SetStatus(second, "active_exiting")
	w.require(source, pq.Consolidates, nil)

	other, _ := w.pair()
	w.Consolidate(target, other)
	w.require(source, pq.Consolidates, pq.TargetUnregistered)
	w.SetStatus(target, "active_exiting")
	w.require(source, pq.Consolidates, pq.TargetEnded)

	w.Consolidate(source, other)
	w.Must(fsmpb.NewCommand(&fsmpb.RetireKeys{Pubkeys: [][]byte{other}, Reason: fsm.RetiredOperator, Force: true}))
	w.require(source, pq.Consolidates, pq.TargetRetired)

	target, source = w.pair()
	w.Consolidate(source, target)
	w.Must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
		Pubkey: target, Fence: w.View().Key(target).GetFence(), Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
	}))
	w.Must(fsmpb.NewCommand(&fsmpb.ExportKeys{Pubkeys: [][]byte{target}, ExportId: "e", Force: true, Again: true}))
	w.require(source, pq.Consolidates, pq.TargetRetired)
}

func TestCounterScansAgainOnlyAfterAChange(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	require.False(t, pq.IsUsed(w.View()))
	target, source := w.pair()
	require.True(t, pq.IsUsed(w.View()))
	var c pq.Counter
	first := c.Exact(w.View())
	require.Equal(t, map[pq.State]int{pq.Registered: 1, pq.NoKey: 1}, first.Pools[0].States)
	w.Must(fsmpb.NewCommand(&fsmpb.Tick{ElapsedMs: 1}))
	require.Same(t, first, c.Exact(w.View()))

	w.Consolidate(source, target)
	require.Equal(t, 2, c.Exact(w.View()).Pools[0].Ready)
	w.SetStatus(target, "active_exiting")
	pool := c.Exact(w.View()).Pools[0]
	require.Equal(t, []int{0, 1, 0}, []int{pool.Ready, pool.Missing, pool.WithoutFinal()})
	require.Equal(t, source, pool.Problems[pq.TargetEnded].First.GetPubkey())
}

func TestOnlyAWorkingRequestIsProtectedFromALateReplacement(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	target, source := w.pair()
	require.False(t, pq.HasWorkingRequest(w.View(), source))
	w.Consolidate(source, target)
	require.True(t, pq.HasWorkingRequest(w.View(), source))
	w.Must(fsmpb.NewCommand(&fsmpb.RetireKeys{Pubkeys: [][]byte{target}, Reason: fsm.RetiredOperator, Force: true}))
	require.True(t, pq.HasWorkingRequest(w.View(), source), "the chain honors it")
	w.Consolidate(target, w.AddValidator("", alice))
	require.False(t, pq.HasWorkingRequest(w.View(), source), "the retired target has no key any more")
	w.Finalize(target, statetest.KeyRequest(target, 64))
	require.True(t, pq.HasWorkingRequest(w.View(), source))
	w.SetStatus(target, "active_slashed")
	require.False(t, pq.HasWorkingRequest(w.View(), source))

	thief := w.AddValidator("", bob)
	w.Register(thief, 64)
	w.Consolidate(source, thief)
	require.False(t, pq.HasWorkingRequest(w.View(), source))
}
