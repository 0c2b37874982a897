package beacon

import (
	"bytes"
	"crypto/sha256"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
)

// restoredState has a restored cluster with a key whose validator has the index 7. The remote
// signer had used it or not. Validator 8 is imported, and not confirmed as stopped.
func restoredState(t *testing.T, remote bool) *fsm.View {
	t.Helper()
	m := fsmtest.New("c")
	m.Clock = func() int64 { return 100_000 }
	apply := m.Must
	key := make([]byte, 48)
	outside := bytes.Repeat([]byte{8}, 48)
	apply(&fsmpb.Command{Body: &fsmpb.Command_RaiseFeatureLevel{RaiseFeatureLevel: &fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}}})
	apply(&fsmpb.Command{Body: &fsmpb.Command_InstallKeyring{InstallKeyring: &fsmpb.InstallKeyring{Sealed: []byte("k")}}})
	apply(&fsmpb.Command{Body: &fsmpb.Command_ImportKeys{ImportKeys: &fsmpb.ImportKeys{Keys: []*fsmpb.ImportedKey{
		{Pubkey: key, Sealed: []byte{0, 0, 0, 1, 1}}, {Pubkey: outside, Sealed: []byte{0, 0, 0, 1, 1}},
	}}}})
	apply(&fsmpb.Command{Body: &fsmpb.Command_ConfirmStopped{ConfirmStopped: &fsmpb.ConfirmStopped{
		Pubkey: key, Fence: m.View().Key(key).GetFence(), Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
	}}})
	apply(&fsmpb.Command{Body: &fsmpb.Command_ObserveValidators{ObserveValidators: &fsmpb.ObserveValidators{
		Validators: []*fsmpb.Validator{{Pubkey: key, Status: "active_ongoing", Index: 7}, {Pubkey: outside, Status: "active_ongoing", Index: 8}},
	}}})
	if remote {
		apply(&fsmpb.Command{Body: &fsmpb.Command_AllocateToSigner{AllocateToSigner: &fsmpb.AllocateToSigner{
			Pod: &fsmpb.Pod{Namespace: "ns", Name: "p", Uid: "1"}, Keys: 1,
		}}})
	}
	var backup strings.Builder
	_, err := m.View().WriteTo(&backup)
	require.NoError(t, err)
	data := []byte(backup.String())
	at := m.View().Meta().GetAppliedIndex()
	sum := sha256.Sum256(data)
	apply(&fsmpb.Command{Body: &fsmpb.Command_StageRestore{StageRestore: &fsmpb.StageRestore{RestoreId: "r", Data: data}}})
	apply(&fsmpb.Command{Body: &fsmpb.Command_FinishRestore{FinishRestore: &fsmpb.FinishRestore{
		RestoreId: "r", Sha256: sum[:], Index: at, ClusterId: "c", Force: true,
	}}})
	return m.View()
}

// livenessScene is in epoch 11; the restore was at the start of epoch 10. In the recording,
// validator 7 is live, and so are all but validator 9 of the first slot's committee. The changes
// apply to that answer.
func livenessScene(t *testing.T, changes ...string) (r *replay, check func() error) {
	t.Helper()
	r = newReplay(t)
	r.play(pathLiveness, http.StatusOK, "liveness", changes...)
	l, err := NewLiveness(r.cfg, time.Unix(0, 0), 10*time.Second)
	require.NoError(t, err)
	return r, func() error { return l.CheckRestored(t.Context(), restoredState(t, true), time.Unix(112, 0)) }
}

func TestRunningValidatorsDelayARestore(t *testing.T) {
	t.Parallel()
	r, check := livenessScene(t)
	require.ErrorIs(t, check(), ErrRunning)
	require.ErrorContains(t, check(), "0x000000")
	l, err := NewLiveness(r.cfg, time.Unix(0, 0), 10*time.Second)
	require.NoError(t, err)
	err = l.CheckRestored(t.Context(), restoredState(t, true), time.Unix(109, 0))
	require.ErrorIs(t, err, ErrRunning)
	require.ErrorContains(t, err, "repeat this after 1970-01-01T00:01:50Z")
	require.NoError(t, l.CheckRestored(t.Context(), restoredState(t, false), time.Unix(101, 0)), "the remote signer was never used")
}

func TestUnconfirmedImportDoesNotDelayARestore(t *testing.T) {
	t.Parallel()
	_, check := livenessScene(t, `"7","is_live":true`, `"7","is_live":false},{"index":"8","is_live":true`)
	require.NoError(t, check())
}

func TestNobodyIsLiveNeedsEvidence(t *testing.T) {
	t.Parallel()
	_, check := livenessScene(t, "true", "false") // as Teku after a restart
	require.ErrorContains(t, check(), "does not know who was active in epoch 10")
	for want, fault := range map[string]func(*replay){
		"--beacon-liveness-tracking-enabled": func(r *replay) { r.fail(pathLiveness, http.StatusBadRequest) },
		"validator 7 is missing":             func(r *replay) { r.give(pathLiveness, "[]") },
		"no block after epoch 10":            func(r *replay) { r.play("/eth/v1/node/syncing", http.StatusOK, "syncing", "88", "87") },
		"another network": func(r *replay) {
			r.play("/eth/v1/config/deposit_contract", http.StatusOK, "deposit_contract", "32382", "1")
		},
		"no block has attestations": func(r *replay) {
			for _, slot := range []string{"81", "82", "83", "84"} {
				r.play("/eth/v2/beacon/blocks/"+slot+"/attestations", http.StatusNotFound, "block_missing")
			}
		},
	} {
		r, check := livenessScene(t, `"7","is_live":true`, `"7","is_live":false`)
		fault(r)
		require.ErrorContains(t, check(), want)
	}
}
