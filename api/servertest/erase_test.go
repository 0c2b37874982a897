package servertest

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestErasureIsShownAndRaisesNoItem(t *testing.T) {
	t.Parallel()
	h, secret := withKeystoreInPod(t)
	pubkey := secret.PublicKey()
	keys := `"pubkeys":["` + pubkey.String() + `"]`
	check := func() []wire.KeyFinding {
		answer := h.admin(http.MethodPost, "/v1/key-checks", `{"operation":"erase",`+keys+`}`, http.StatusOK)
		return read[wire.KeyFindings](t, answer).Findings
	}
	require.Equal(t, "only-copy", check()[0].Condition)
	h.admin(http.MethodPost, "/v1/keys/erase", "{"+keys+"}", http.StatusConflict)

	h.node.Must(fsmpb.NewCommand(&fsmpb.RetireKeys{Pubkeys: [][]byte{pubkey[:]}, Reason: fsm.RetiredExited}))
	h.node.Must(fsmpb.NewCommand(&fsmpb.ObserveValidators{
		Validators: []*fsmpb.Validator{{Pubkey: pubkey[:], Status: "withdrawal_done"}},
	}))
	require.Empty(t, check())
	items := len(h.overview().Attention.Items)
	answer := h.admin(http.MethodPost, "/v1/keys/erase", "{"+keys+"}", http.StatusOK)
	erased := read[wire.ErasedKeys](t, answer).Erased[0]
	require.NotZero(t, erased.ErasedAt)
	require.False(t, erased.Reimportable)

	require.Len(t, h.overview().Attention.Items, items)
	require.Contains(t, h.pageWords("/ui/key?open="+pubkey.String()), "secret erased")
	events := h.eventsOf(h.ofPool("a"), "key.erase")
	require.Len(t, events, 2, "the owner is told of the attempt and of the erasure")
	require.Contains(t, []string{events[0].Title, events[1].Title}, "Secret erased")
}

func TestErasureBoundsItsLists(t *testing.T) {
	t.Parallel()
	h := withPools(t)
	key := `"0x` + strings.Repeat("ab", 48) + `"`
	for _, body := range []string{
		`{"pubkeys":[]}`,
		`{"pubkeys":[` + strings.Repeat(key+",", fsm.MaxErasedKeys) + key + `]}`,
		`{"pubkeys":[` + key + `],"openedExports":[` + strings.Repeat(`"e",`, fsm.MaxErasedKeys) + `"e"]}`,
	} {
		h.admin(http.MethodPost, "/v1/keys/erase", body, http.StatusBadRequest)
	}
}
