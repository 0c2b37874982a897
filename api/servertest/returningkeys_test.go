package servertest

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func (h *harness) importInto(pool string, secret *validator.SecretKey) *responseRecorder {
	h.Helper()
	recipient := h.seedStatus().Recipient
	sealed, err := recipient.Seal(wire.ImportInfo("cluster-1"), plaintextOf(h.T, secret))
	require.NoError(h, err)
	return h.postSealedKeys(access.RoleAdmin, wire.SealedKeys{Pool: pool, Recipient: recipient, Sealed: sealed})
}

func (h *harness) retireByForce(secret *validator.SecretKey) *responseRecorder {
	h.Helper()
	return h.admin(http.MethodPost, "/v1/keys/"+secret.PublicKey().String()+"/retire",
		`{"reason":"a mistake","force":true}`, http.StatusOK)
}

// withKeystoreInPod returns a cluster whose pod web-0 has the only key of pool a.
func withKeystoreInPod(t *testing.T) (*harness, *validator.SecretKey) {
	t.Helper()
	h := withPools(t)
	secret := foreignKeys(t, 1)[0]
	h.admin(http.MethodPut, "/v1/pools/a", external+"}", http.StatusOK)
	require.Equal(t, http.StatusOK, h.importInto("a", secret).Code)
	key := h.key(secret)
	h.node.Must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
		Pubkey: unhex(t, key.Pubkey), Fence: uint64(key.Fence), Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
	}))
	held := h.post(wire.AllocationRequest{Namespace: "default", Pod: "web-0", PodUID: "u", Keys: 1, Pool: "a"}, "")
	require.Equal(t, http.StatusOK, held.Code, held.Body)
	return h, secret
}

func TestRetiredKeyNamesThePodWithItsKeystore(t *testing.T) {
	t.Parallel()
	h, secret := withKeystoreInPod(t)
	alarms := func() bool {
		return slices.ContainsFunc(h.overview().Attention.Items, func(it wire.AttentionItem) bool {
			return it.Code == "key-runs-elsewhere" && strings.Contains(it.Text, "default/web-0")
		})
	}
	require.Contains(t, read[wire.Key](t, h.retireByForce(secret)).Pause.Reason, "default/web-0")
	require.False(t, alarms(), "a retired key has no second user")
	require.Equal(t, []string{"default/web-0"}, read[wire.Pauses](t, h.pause(`{"pools":["a"]}`)).KeystorePods)
	h.imports(secret)
	require.True(t, alarms())
	check := `{"operation":"import","pubkeys":["` + secret.PublicKey().String() + `"]}`
	found := read[wire.KeyFindings](t, h.admin(http.MethodPost, "/v1/key-checks", check, http.StatusOK)).Findings[0]
	require.Equal(t, "keystore-in-former-pod", found.Condition)
	require.Contains(t, found.Text, "default/web-0")
}

func TestFormerHolderIsConfirmedOnlyByItsOwner(t *testing.T) {
	t.Parallel()
	h, secret := withKeystoreInPod(t)
	h.retireByForce(secret)
	h.admin(http.MethodPut, "/v1/pools/b", external+"}", http.StatusOK)
	h.post(wire.AllocationRequest{Namespace: "default", Pod: "web-0", PodUID: "next", Keys: 1, Pool: "b"}, "")
	const confirm = "/v1/allocations/default/web-0?fence=0&confirmStopped=true&podUid="
	require.Equal(t, http.StatusForbidden, h.do("", http.MethodDelete, confirm+"u", "", h.ofPool("b")).Code)
	h.admin(http.MethodDelete, confirm+"unknown", "", http.StatusNotFound)
	require.NotZero(t, h.key(secret).Pause)
	h.admin(http.MethodDelete, confirm+"u", "", http.StatusNoContent)
	require.Zero(t, h.key(secret).Pause)
	events := h.admin(http.MethodGet, "/v1/keys/"+secret.PublicKey().String()+"/events", "", http.StatusOK)
	require.Contains(t, events.Body.String(), "had its keystore in pod default/web-0")
}

func TestPauseNamesAFormerHolderOnlyUntilItHasStopped(t *testing.T) {
	t.Parallel()
	h, secret := withKeystoreInPod(t)
	require.Equal(t, http.StatusOK, h.pause(`{"pubkeys":["`+secret.PublicKey().String()+`"]}`).Code)
	h.retireByForce(secret)
	h.imports(secret)
	running := []wire.PodWithPausedKeys{{Namespace: "default", Pod: "web-0", PodUID: "u", Keys: 1}}
	require.Equal(t, running, read[wire.Pauses](t, h.pause(`{"all":true}`)).PodsWithKeystores)

	h.admin(http.MethodDelete, "/v1/allocations/default/web-0?fence=0&confirmStopped=true&podUid=u",
		"", http.StatusNoContent)
	require.Zero(t, read[wire.Pauses](t, h.pause(`{"all":true}`)).KeystoreKeys)
	require.Contains(t, h.key(secret).Pause.Reason, "until it stopped; also: migration")
	require.True(t, slices.ContainsFunc(h.overview().Attention.Items, func(it wire.AttentionItem) bool {
		return it.Title == "A key stays paused after its former pod has stopped"
	}))
}

func TestKeyReturnsToItsFormerPool(t *testing.T) {
	t.Parallel()
	h, secret := withKeystoreInPod(t)
	h.retireByForce(secret)
	h.imports(secret)
	require.Equal(t, "a", h.key(secret).Pool)
	require.EqualValues(t, 1, read[wire.Pool](t, h.get("/v1/pools/a")).CountedKeys)

	h.retireByForce(secret)
	h.admin(http.MethodDelete, "/v1/pools/a", "", http.StatusNoContent)
	require.Contains(t,
		requireProblem(t, h.importInto("", secret), http.StatusNotFound, problem.NotFound, "").Detail, "--pool")
	require.Equal(t, http.StatusOK, h.importInto("default", secret).Code)
	require.Empty(t, h.key(secret).Pool)
}

func TestPoolChangeNamesThePodsThatItWouldRefuse(t *testing.T) {
	t.Parallel()
	h, _ := withKeystoreInPod(t)
	h.post(wire.AllocationRequest{Namespace: "default", Pod: "waiting", PodUID: "w", Keys: 1, Pool: "a"}, "")
	warnings := func(spec string) string {
		return strings.Join(read[wire.Pool](t,
			h.admin(http.MethodPut, "/v1/pools/a?dryRun=true", spec+"}", http.StatusOK)).Warnings, "\n")
	}
	require.Empty(t, warnings(external))
	require.Contains(t, warnings(strings.Replace(external, "default", "other", 1)),
		"2 pods, such as default/waiting, default/web-0")
	require.Regexp(t, "is shared.*default/web-0", warnings(external+`,"shared":{"copies":1}`))
	require.Contains(t, warnings(external+`,"keystores":false`), "already sent to 1 pod, such as default/web-0")
}
