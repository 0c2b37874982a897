package servertest

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// importFreeKeys imports keys, and confirms that their former signer has stopped.
func (h *harness) importFreeKeys(count uint64) (pubkeys [][]byte) {
	for i := range count {
		pubkey := binary.BigEndian.AppendUint64(bytes.Repeat([]byte{0xee}, 40), i)
		h.node.Must(fsmpb.NewCommand(&fsmpb.ImportKeys{
			Keys: []*fsmpb.ImportedKey{{Pubkey: pubkey, Sealed: []byte{0, 0, 0, 1, 1}}},
		}))
		h.node.Must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
			Pubkey: pubkey, Fence: h.node.View().Key(pubkey).GetFence(),
			Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
		}))
		pubkeys = append(pubkeys, pubkey)
	}
	return pubkeys
}

func TestOneRequestResumesThePoolsKeysThatRanElsewhere(t *testing.T) {
	t.Parallel()
	const many = 2*fsm.MaxPauseTargets + 1
	h := withSigner(t)
	keys := h.importFreeKeys(many + 3)
	ofOtherPool := keys[many]
	retired := keys[many+1]
	byOperator := keys[many+2]
	h.node.Must(fsmpb.NewCommand(&fsmpb.PutPool{Name: "other", Settings: &fsmpb.PoolSettings{
		Namespaces: []string{"other"}, External: true, WithdrawalAddress: make([]byte, 20), AmountGwei: 32e9,
	}}))
	h.node.Must(fsmpb.NewCommand(&fsmpb.MoveKeys{Pool: "other", Pubkeys: [][]byte{ofOtherPool}}))
	h.node.Must(fsmpb.NewCommand(&fsmpb.AllocateToSigner{
		Pod: &fsmpb.Pod{Namespace: "team", Name: "v", Uid: "1"}, Keys: 1000,
	}))
	for _, pubkey := range keys[:many+2] {
		h.signedElsewhere(fmt.Sprintf("%#x", pubkey))
	}
	h.node.Must(fsmpb.NewCommand(&fsmpb.RetireKeys{Pubkeys: [][]byte{retired}, Reason: "operator", Force: true}))
	h.pause(fmt.Sprintf(`{"pubkeys":["%#x"]}`, byOperator))

	itemsFor := func(options ...requestOption) []wire.AttentionItem {
		return slices.DeleteFunc(h.overview(options...).Attention.Items, func(it wire.AttentionItem) bool {
			return it.Code != "key-runs-elsewhere"
		})
	}
	require.Len(t, itemsFor(), 2, "one for each pool")
	require.Empty(t, itemsFor(h.limitedToken(access.RoleViewer, []string{"stranger"}, nil)))
	team := h.limitedToken(access.RoleOperator, []string{"team"}, nil)
	require.Len(t, itemsFor(team), 1)
	require.Contains(t, itemsFor(team)[0].Text, "2001 keys")
	require.Equal(t, "keysteward resume --pool default --confirm-stopped", itemsFor(team)[0].Command)

	resume := func(body string, options ...requestOption) *responseRecorder {
		return h.do(access.RoleOperator, http.MethodPost, "/v1/signing/resume", body, options...)
	}
	const confirmed = `{"targets":{"pools":["default"]},"confirmStopped":true}`
	require.Equal(t, http.StatusForbidden, resume(confirmed, team).Code)
	resume(`{"targets":{"pools":["default"]}}`)
	resume(`{"targets":{"all":true},"confirmStopped":true}`)
	require.Len(t, slices.Collect(h.node.View().Pauses()), len(keys))

	for range 2 {
		var remaining []string
		for _, p := range read[wire.Pauses](t, resume(confirmed)).Pauses {
			remaining = append(remaining, p.Name)
		}
		require.Equal(t, []string{
			fmt.Sprintf("%#x", ofOtherPool), fmt.Sprintf("%#x", retired), fmt.Sprintf("%#x", byOperator),
		}, remaining)
	}
}

func TestResumeOfAPoolLeavesKeysThatAnOperatorHasPausedToo(t *testing.T) {
	t.Parallel()
	h := withSigner(t)
	h.node.Must(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}))
	keys := h.importFreeKeys(30)
	pauseByOperator := func(pubkey []byte) {
		h.node.Must(fsmpb.NewCommand(&fsmpb.PauseSigning{
			Targets: []*fsmpb.PauseTarget{fsm.KeyTarget(pubkey)}, Reason: "its owner runs it",
		}))
	}
	pauseByOperator(keys[0])
	for _, pubkey := range keys {
		h.signedElsewhere(fmt.Sprintf("%#x", pubkey))
	}
	pauseByOperator(keys[1])

	const warning = "also ends the pause of the whole pool"
	require.NotContains(t, fmt.Sprint(h.overview().Attention.Items), warning)
	h.pause(`{"pools":["default"]}`)
	require.Contains(t, fmt.Sprint(h.overview().Attention.Items), warning)

	const confirmed = `{"targets":{"pools":["default"]},"confirmStopped":true}`
	remaining := read[wire.Pauses](t, h.do(access.RoleOperator, http.MethodPost, "/v1/signing/resume", confirmed))
	require.Len(t, remaining.Pauses, 2)
	for _, p := range remaining.Pauses {
		require.Contains(t, p.Reason, "its owner runs it")
	}
}
