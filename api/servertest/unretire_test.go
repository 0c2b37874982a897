package servertest

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func (h *harness) retireAndUnretire(pubkey string) wire.Key {
	h.Helper()
	path := "/v1/keys/" + pubkey
	answer := h.admin(http.MethodPost, path+"/retire", `{"reason":"mistake","force":true}`, http.StatusOK)
	retired := read[wire.Key](h.T, answer)
	require.True(h, retired.CanUnretire)
	h.admin(http.MethodPost, path+"/unretire", `{"fence":-1}`, http.StatusBadRequest)
	h.admin(http.MethodPost, path+"/unretire", fmt.Sprintf(`{"fence":%d}`, retired.Fence+1), http.StatusConflict)
	answer = h.admin(http.MethodPost, path+"/unretire", fmt.Sprintf(`{"fence":%d}`, retired.Fence), http.StatusOK)
	return read[wire.Key](h.T, answer)
}

func TestUnretiredKeyIsQuarantinedAndPaused(t *testing.T) {
	t.Parallel()
	h, secret := withKeystoreInPod(t)
	key := h.retireAndUnretire(secret.PublicKey().String())
	require.Equal(t, wire.KeyStateResting, key.State)
	require.Equal(t, "a", key.Pool)
	require.False(t, key.CanUnretire)
	require.Contains(t, key.Pause.Reason, "default/web-0")
	require.Contains(t, codesOf(h.overview()), "keys-unconfirmed")
	require.Len(t, h.eventsOf(h.ofPool("a"), "key.unretire"), 2, "the owner is told of the attempt and of the return")
	require.Empty(t, h.eventsOf(h.ofPool("a"), "key.export"))
}

func TestRestoreNamesErasedAndRetiredKeysOfItsBackup(t *testing.T) {
	t.Parallel()
	h, sealer, _ := restorable(t)
	h.node.RaiseFeatureLevel()
	var names []string
	var keys [][]byte
	for i := range byte(2) {
		key := append(make([]byte, fsm.PubkeyLength-1), i)
		keys = append(keys, key)
		names = append(names, fmt.Sprintf("0x%x", key))
		h.node.Must(fsmpb.NewCommand(&fsmpb.ImportKeys{
			Keys: []*fsmpb.ImportedKey{{Pubkey: key, Sealed: []byte("\x00\x00\x00\x01secret")}},
		}))
	}
	h.node.Must(fsmpb.NewCommand(&fsmpb.RetireKeys{Pubkeys: keys, Reason: fsm.RetiredOperator, Force: true}))
	_, file := h.verifiedBackup(sealer, "/v1/snapshot")
	h.node.Must(fsmpb.NewCommand(&fsmpb.ObserveValidators{
		Validators: []*fsmpb.Validator{{Pubkey: keys[0], Status: "withdrawal_done"}},
	}))
	erasure := `{"pubkeys":["` + names[0] + `"]}`
	h.admin(http.MethodPost, "/v1/keys/erase", erasure, http.StatusOK)
	h.retireAndUnretire(names[1])

	for _, query := range []string{"?forceOlder=true&dryRun=true", "?forceOlder=true"} {
		answer := read[wire.RestoredBackup](t, h.restore(file, query))
		require.Equal(t, new(names[:1]), answer.ErasedKeys, query)
		require.Equal(t, new(names[1:]), answer.RetiredAgain, query)
	}
	require.Equal(t, names[:1], read[wire.Restore](t, h.get("/v1/restore")).ErasedKeys)

	h.node.Must(fsmpb.NewCommand(&fsmpb.BeginSession{NodeId: "node-a"}))
	refused := h.admin(http.MethodPost, "/v1/keys/erase", erasure, http.StatusConflict)
	require.Empty(t, refused.Header().Get("Retry-After"), "a client would erase right after the confirmation")
	require.Contains(t, refused.Body.String(), "until the restore is confirmed")
	check := h.admin(http.MethodPost, "/v1/key-checks", `{"operation":"erase",`+erasure[1:], http.StatusOK)
	require.Equal(t, "restore-open", read[wire.KeyFindings](t, check).Findings[0].Condition)
}

func TestUnretiredKeyOfACustomerIsNoUnexpectedDeposit(t *testing.T) {
	t.Parallel()
	h := withPools(t)
	h.admin(http.MethodPut, "/v1/pools/a", external+"}", http.StatusOK)
	offers := h.admin(http.MethodPost, "/v1/pools/a/offers", `{"id":"x","count":1}`, http.StatusOK)
	offer := read[wire.DepositDataPage](t, offers).Deposits[0]
	h.node.Must(fsmpb.NewCommand(&fsmpb.ObserveOffers{Found: []*fsmpb.FoundKey{{
		Pubkey: unhex(t, offer.Pubkey),
		Index:  fsm.FirstOfferedIndex,
		Stake: &fsmpb.Stake{
			TxHash: make([]byte, 32), BlockNumber: 9, Credentials: unhex(t, offer.WithdrawalCredentials),
		},
	}}}))
	h.retireAndUnretire(offer.Pubkey)
	require.Equal(t, []string{"keys-unconfirmed"}, codesOf(h.overview()))
}
