package fsm

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const (
	ready  = fsmpb.PoolPod_STATE_READY
	silent = fsmpb.PoolPod_STATE_SILENT
	left   = fsmpb.PoolPod_STATE_UNSPECIFIED
)

func poolPod(pool, name string, state fsmpb.PoolPod_State) *fsmpb.SetPoolPod {
	return &fsmpb.SetPoolPod{Pool: pool, Pod: &fsmpb.PoolPod{Pod: testPod(name, name), State: state}}
}

// decideFor returns why the pod may not sign, "" if it may.
func (r *replica) decideFor(name string, key []byte, request *fsmpb.SigningRequest) Code {
	r.t.Helper()
	p := testPod(name, name)
	request.Signers = []*fsmpb.KeysOfPod{{Pod: p, Pubkeys: [][]byte{key}}}
	foreseen, final := r.View().ForeseeSignature(p, key, request)
	slot := max(request.GetAttestationSlot(), request.GetBlock().GetSlot())
	refusal := r.ok(&fsmpb.DecideSignatures{
		PresentSlot: slot, SlotsPerEpoch: 32, Requests: []*fsmpb.SigningRequest{request},
	}).(SignatureDecisions)[0]
	if final {
		require.Equal(r.t, refusal, foreseen)
	}
	if refusal == nil {
		return ""
	}
	return refusal.Code
}

func (r *replica) propose(name string, key []byte, slot uint64, root byte) Code {
	r.t.Helper()
	return r.decideFor(name, key, proposal(slot, root))
}

// sharedKey creates the shared pool s with one key and the pods p and q.
func (r *replica) sharedKey() []byte {
	r.t.Helper()
	r.putPool("s", sharedAt(1))
	r.ok(poolPod("s", "p", ready))
	r.ok(poolPod("s", "q", ready))
	return r.payPools()[0]
}

func TestSharedPoolKeepsItsNumberOfKeys(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.putPool("s", sharedAt(5))
	r.generate(5)
	r.putPool("s", sharedAt(3))
	r.signPlanned(r.toSign()[0])
	r.observe(lost, pubkey(0))
	keys := r.payPools()
	require.Len(t, keys, 3, "a lost deposit is repeated")
	r.requireKeys("s", stateShared, keys...)
	r.putPool("s", sharedAt(1))
	require.ElementsMatch(t, keys, slices.Collect(r.View().SharedKeys(1)), "a lower number exits nothing")
	r.putPool("s", sharedAt(3))
	r.retire(RetiredExited, keys[0])
	r.ok(poolPod("s", "p", ready))
	require.Empty(t, r.payPools(), "neither an exit nor a pod causes a deposit")
	r.putPool("s", sharedAt(9), maxKeys(4))
	require.Len(t, r.payPools(), 1)
}

func TestSharedPoolRefusesDoubleVoteAndDoubleProposal(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := r.sharedKey()
	records := r.View().Meta().GetNextAudit()
	require.Empty(t, r.propose("p", key, 100, 1))
	require.Empty(t, r.propose("q", key, 100, 1))
	require.Equal(t, LostRace, r.propose("q", key, 100, 2))
	require.Empty(t, r.decideFor("q", key, vote(2, 100)))
	require.Equal(t, LostRace, r.decideFor("p", key, vote(1, 100)))
	require.Equal(t, records, r.View().Meta().GetNextAudit())
	require.Equal(t, Slashable, r.propose("q", key, 99, 2))
	require.Equal(t, Slashable, r.decideFor("p", key, vote(1, 128)), "a surround vote")
	require.Equal(t, records+2, r.View().Meta().GetNextAudit())
}

func TestSharedPoolSignsOnlyForItsPods(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := r.sharedKey()
	r.putPool("other", sharedAt(0))
	r.ok(poolPod("other", "r", ready))
	r.refused(WrongState, poolPod("s", "r", ready))
	r.refused(WrongState, poolPod("other", "p", left))
	require.Equal(t, NotHolder, r.propose("r", key, 1, 1))
	r.ok(poolPod("s", "p", silent))
	require.Empty(t, r.propose("p", key, 1, 1), "a wrong suspicion costs nothing")
	r.ok(poolPod("s", "p", left))
	r.ok(poolPod("s", "p", silent)) // late
	require.Equal(t, NotHolder, r.propose("p", key, 1, 1))
	require.Empty(t, r.propose("q", key, 2, 1))
}

func TestPodHasOnePoolAndOneKindOfKeys(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := r.sharedKey()
	r.putPool("closed", sharedAt(0), func(s *fsmpb.PoolSettings) { s.Namespaces = []string{"other"} })
	r.ok(inPool("", "keystore", 1))
	r.ok(remoteIn("", "remote", 1))
	r.refused(CustodyFixed, poolPod("s", "keystore", ready))
	r.refused(WrongState, poolPod("s", "remote", ready))
	r.refused(WrongState, poolPod("closed", "new", ready))
	r.refused(WrongState, poolPod("", "new", ready))
	r.refused(WrongState, remoteIn("", "p", 1))
	r.refused(WrongState, remoteIn("s", "new", 1))
	r.refused(CustodyFixed, inPool("", "p", 1))
	r.refused(KeyInUse, &fsmpb.ExportKeys{ExportId: "e", Pubkeys: [][]byte{key}})
	r.refused(KeyInUse, &fsmpb.RetireKeys{Reason: RetiredOperator, Pubkeys: [][]byte{key}})
	r.refused(KeyInUse, &fsmpb.ImportHistory{Histories: []*fsmpb.SigningHistory{{Pubkey: key}}})
}

func TestPoolCanStartAndStopSharing(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.putPool("s")
	r.ok(remoteIn("s", "remote", 1))
	r.ok(inPool("s", "keystore", 1))
	keys := r.payPools()
	r.putPool("s", sharedAt(0))
	r.ok(poolPod("s", "p", ready))
	r.ok(remoteIn("s", "remote", 1))
	require.Equal(t, keys[:1], slices.Collect(r.View().SharedKeys(1)))
	require.Empty(t, r.propose("remote", keys[0], 1, 1))
	require.Empty(t, r.propose("p", keys[0], 2, 1))
	require.Equal(t, NotHolder, r.propose("p", keys[1], 2, 1), "a pod has its keystore")
	r.free("remote", nil, 0)
	r.free("keystore", proof(), 100)
	require.Empty(t, r.propose("p", keys[0], 3, 1))
	require.Equal(t, NotHolder, r.propose("p", keys[1], 3, 1), "it is in quarantine")
	r.ok(&fsmpb.Tick{ElapsedMs: 100})
	require.Equal(t, LowWatermark, r.propose("p", keys[1], 4, 1), "its keystore may have signed in this epoch")

	r.putPool("s")
	r.requireKeys("s", stateFree, keys...)
	require.Empty(t, r.propose("p", keys[0], 40, 1), "until other pods have the keys")
	r.ok(remoteIn("s", "remote2", 1))
	r.ok(inPool("s", "keystore2", 1))
	require.Empty(t, r.propose("remote2", keys[0], 41, 1))
	require.Equal(t, NotHolder, r.propose("p", keys[1], 41, 1))
}

func TestSharedPoolPodsJoinAgainAfterARestore(t *testing.T) {
	t.Parallel()
	var key []byte
	r := restored(t, func(r *replica) { key = r.sharedKey() }, func(r *replica) { r.propose("p", key, 40, 1) })
	r.refused(RestoreUnconfirmed, poolPod("s", "p", ready))
	r.settled(6)
	r.confirmRestored(0)
	require.Equal(t, NotHolder, r.propose("p", key, 40, 1))
	r.ok(poolPod("s", "p", ready))
	require.NotEmpty(t, r.propose("p", key, 40, 2))
	require.Equal(t, LowWatermark, r.propose("p", key, 64, 2), "the lost cluster may have signed for the next epoch")
	require.Empty(t, r.propose("p", key, 96, 2))
	require.Empty(t, r.payPools())
}

func TestSharedPoolHasOnePodPerName(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.sharedKey()
	r.putPool("other", sharedAt(0))
	twin := &fsmpb.PoolPod{Pod: testPod("p", "another"), State: ready}
	r.refused(InUse, &fsmpb.SetPoolPod{Pool: "s", Pod: twin})
	r.refused(InUse, &fsmpb.SetPoolPod{Pool: "other", Pod: twin})
	r.ok(poolPod("s", "p", left))
	r.ok(&fsmpb.SetPoolPod{Pool: "s", Pod: twin})
}

func TestPodWorkAndGroupNeedTheirFeatureLevel(t *testing.T) {
	t.Parallel()
	r := newReplicaAt(t, PoolLevel)
	r.sharedKey()
	failed := poolPod("s", "p", ready)
	failed.Pod.Work = fsmpb.PoolPod_WORK_FAILED
	failed.Pod.Group = "a"
	require.ErrorIs(t, r.View().Accepts(fsmpb.NewCommand(failed)), Refused(FeatureRefused))
	r.ok(&fsmpb.RaiseFeatureLevel{Level: SafeguardLevel})
	r.ok(failed)
	records := r.View().Meta().GetNextAudit()
	r.ok(failed)
	require.Equal(t, records, r.View().Meta().GetNextAudit(), "a repeat changes nothing")
	m := r.View().PoolPod(testPod("p", "p"))
	require.Equal(t, "failed", PoolPodState(m))
	require.Equal(t, "a", m.GetGroup())
}

func TestRemovedPodCanBePaused(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := r.sharedKey()
	r.ok(poolPod("s", "p", left))
	r.refused(NotFound, &fsmpb.PauseSigning{
		Targets: []*fsmpb.PauseTarget{PodTarget(testPod("typo", "p"))},
		Reason:  "test",
	})
	r.ok(&fsmpb.PauseSigning{Targets: []*fsmpb.PauseTarget{PodTarget(testPod("p", "p"))}, Reason: "test"})
	r.ok(poolPod("s", "p", ready))
	require.Equal(t, Paused, r.propose("p", key, 100, 1))
}
