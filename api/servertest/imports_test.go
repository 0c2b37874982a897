package servertest

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// foreignKeys are keys that the test seed does not derive.
func foreignKeys(t testing.TB, n int) []*validator.SecretKey {
	t.Helper()
	keys := make([]*validator.SecretKey, n)
	for i := range keys {
		raw := make([]byte, 32)
		raw[1] = 7
		raw[30] = byte(i >> 8)
		raw[31] = byte(i)
		var err error
		keys[i], err = validator.SecretKeyFromBytes(raw)
		require.NoError(t, err)
	}
	return keys
}

func plaintextOf(t testing.TB, keys ...*validator.SecretKey) []byte {
	t.Helper()
	var plaintext []byte
	for _, k := range keys {
		var err error
		plaintext, err = wire.AppendImport(plaintext, k.PublicKey(), k.Bytes())
		require.NoError(t, err)
	}
	return plaintext
}

// postKeys posts an import, encrypted as by the client.
func (h *harness) postKeys(info, plaintext []byte) *responseRecorder {
	h.Helper()
	to := h.seedStatus().Recipient
	sealed, err := to.Seal(info, plaintext)
	require.NoError(h, err)
	return h.postSealedKeys(access.RoleAdmin, wire.SealedKeys{Recipient: to, Sealed: sealed})
}

func (h *harness) postSealedKeys(role access.Role, s wire.SealedKeys) *responseRecorder {
	h.Helper()
	data, err := json.Marshal(s)
	require.NoError(h, err)
	return h.do(role, http.MethodPost, "/v1/keys/import", string(data), header("X-Request-Id", "importing"))
}

// imports posts keys that must be accepted.
func (h *harness) imports(keys ...*validator.SecretKey) []wire.ImportResult {
	h.Helper()
	w := h.postKeys(wire.ImportInfo("cluster-1"), plaintextOf(h.T, keys...))
	require.Equal(h, http.StatusOK, w.Code, w.Body)
	list := read[wire.ImportedKeys](h.T, w)
	require.Len(h, list.Keys, len(keys))
	var results []wire.ImportResult
	for i, secret := range keys {
		require.Equal(h, secret.PublicKey().String(), list.Keys[i].Pubkey)
		require.NotContains(h, w.Body.String(), hex.EncodeToString(secret.Bytes()))
		results = append(results, list.Keys[i].Result)
	}
	return results
}

func (h *harness) key(secret *validator.SecretKey) wire.Key {
	h.Helper()
	w := h.get("/v1/keys/" + secret.PublicKey().String())
	require.Equal(h, http.StatusOK, w.Code, w.Body)
	return read[wire.Key](h.T, w)
}

func (h *harness) confirm(role access.Role, pubkey string, fence int64) *responseRecorder {
	h.Helper()
	return h.do(role, http.MethodPost, "/v1/keys/"+pubkey+"/confirm-stopped", fmt.Sprintf(`{"fence":%d}`, fence))
}

func TestRepeatedImportChangesNothing(t *testing.T) {
	t.Parallel()
	h := newHarness(t) // no seed is needed
	keys := foreignKeys(t, 3)
	require.Equal(t, []wire.ImportResult{"imported", "imported"}, h.imports(keys[:2]...))
	require.Equal(t, []wire.ImportResult{"known", "imported", "known"}, h.imports(keys[1], keys[2], keys[0]))
	for _, secret := range keys {
		k := h.key(secret)
		require.Equal(t, wire.KeyStateResting, k.State)
		require.True(t, k.Imported)
		require.Empty(t, k.Path)
		require.Contains(t, k.RestsUntil, "keys confirm-stopped")
	}
	last := lastAudit(h.node.View())
	require.Equal(t, "key.import", last.GetAction())
	require.Equal(t, "the-admin", last.GetCaller().GetName())
	require.Equal(t, "importing", last.GetRequestId())
	require.Equal(t, http.StatusAccepted, h.allocate("web-0", "uid-1", 1, "").Code, "they are quarantined")
}

func TestImportOfAKeyOfTheSeed(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	a := h.assignKeys("web-0", "uid-1", 1)
	own, err := testSeed().SigningKey(0)
	require.NoError(t, err)
	later, err := testSeed().SigningKey(1)
	require.NoError(t, err)
	require.Equal(t, []wire.ImportResult{"known", "imported"}, h.imports(own, later))
	require.False(t, h.key(own).Imported)
	require.Equal(t, a.Keys[0], own.PublicKey().String())

	h.allocate("web-1", "uid-1", 1, "")
	h.node.generate() // index 1 is skipped
	h.node.finish()
	w := h.allocate("web-1", "uid-1", 1, "")
	require.Equal(t, http.StatusOK, w.Code, w.Body)
	third, err := testSeed().SigningKey(2)
	require.NoError(t, err)
	require.Equal(t, []string{third.PublicKey().String()}, read[wire.Allocation](t, w).Keys)
}

func TestImportedKeyIsDisclosed(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.assignKeys("web-0", "uid-1", 1)
	keys := foreignKeys(t, 1)
	h.imports(keys...)
	require.Equal(t, http.StatusNoContent,
		h.confirm(access.RoleOperator, keys[0].PublicKey().String(), h.key(keys[0]).Fence).Code)
	require.Equal(t, wire.KeyStateFree, h.key(keys[0]).State)
	require.Empty(t, h.key(keys[0]).RestsUntil)

	private, recipient := newRecipient(t, wire.KEMX25519)
	w := h.post(wire.AllocationRequest{
		Namespace: "default", Pod: "web-0", PodUID: "uid-1", Keys: 2, Recipient: recipient,
	}, "")
	require.Equal(t, http.StatusOK, w.Code, w.Body)
	a := read[wire.Allocation](t, w)
	plaintext, err := a.Secrets.Open(private, wire.AllocationInfo("cluster-1", "default", "web-0", "uid-1"))
	require.NoError(t, err)
	secrets, err := wire.DecodeSecrets(plaintext)
	require.NoError(t, err)
	require.Equal(t, "m/12381/3600/0/0/0", secrets.Keys[0].Path)
	require.Equal(t, wire.KeySecret{Pubkey: keys[0].PublicKey().String(), Secret: keys[0].Bytes()}, secrets.Keys[1])
}

// Exchanged ciphertexts must not cause the disclosure of wrong keys.
func TestSwappedImportedKeyIsNotDisclosed(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	keys := foreignKeys(t, 2)
	public := keys[0].PublicKey()
	h.node.Must(fsmpb.NewCommand(&fsmpb.ImportKeys{
		Keys: []*fsmpb.ImportedKey{{Pubkey: public[:], Sealed: apitest.Mask(keys[1].Bytes())}},
	}))
	h.confirm(access.RoleOperator, public.String(), h.key(keys[0]).Fence)
	_, recipient := newRecipient(t, wire.KEMX25519)
	w := h.post(wire.AllocationRequest{
		Namespace: "default", Pod: "web-0", PodUID: "uid-1", Keys: 1, Recipient: recipient,
	}, "")
	requireProblem(t, w, 500, problem.Internal, "")
	require.Contains(t, h.log.String(), ", not key ")
}

func TestInvalidImportsAreRejected(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	keys := foreignKeys(t, 3)
	info := wire.ImportInfo("cluster-1")
	good := plaintextOf(t, keys...)
	swapped := slices.Clone(good)
	// The second record gets the public key of another secret.
	copy(swapped[wire.ImportRecord:], plaintextOf(t, foreignKeys(t, 4)[3])[:48])
	zero := slices.Clone(good)
	order := slices.Clone(good)
	clear(zero[len(zero)-32:])
	r, err := hex.DecodeString("73eda753299d7d483339d80809a1d80553bda402fffe5bfeffffffff00000001")
	require.NoError(t, err)
	copy(order[len(order)-32:], r)
	for name, c := range map[string]struct{ info, plaintext []byte }{
		"other cluster":      {wire.ImportInfo("cluster-2"), good},
		"sealed as a seed":   {wire.SeedInfo("cluster-1"), good},
		"nothing":            {info, nil},
		"cut":                {info, good[:len(good)-1]},
		"public key differs": {info, swapped},
		"zero":               {info, zero},
		"out of range":       {info, order},
		"twice":              {info, plaintextOf(t, keys[0], keys[1], keys[0])},
		"too many":           {info, make([]byte, (wire.MaxImport+1)*wire.ImportRecord)},
	} {
		t.Log(name)
		p := requireProblem(t, h.postKeys(c.info, c.plaintext), 400, problem.InvalidField, "sealed")
		for _, secret := range keys {
			require.NotContains(t, p.Detail, hex.EncodeToString(secret.Bytes()))
		}
	}
	to := h.seedStatus().Recipient
	sealed, err := to.Seal(info, good)
	require.NoError(t, err)
	_, other := newRecipient(t, wire.KEMMLKEM768X25519)
	requireProblem(t, h.postSealedKeys(access.RoleAdmin, wire.SealedKeys{Recipient: other, Sealed: sealed}),
		409, problem.StaleRecipient, "")
	requireProblem(t, h.postSealedKeys(access.RoleOperator, wire.SealedKeys{Recipient: to, Sealed: sealed}),
		403, problem.Forbidden, "")
	sealed.Ciphertext[len(sealed.Ciphertext)-1] ^= 1
	requireProblem(t, h.postSealedKeys(access.RoleAdmin, wire.SealedKeys{Recipient: to, Sealed: sealed}),
		400, problem.InvalidField, "sealed")
	requireProblem(t, h.do(access.RoleAdmin, http.MethodPost, "/v1/keys/import", "{}"), 409, problem.StaleRecipient, "")
	require.Zero(t, h.node.proposals(), "none, not even the valid ones")
	require.NotContains(t, h.log.String(), hex.EncodeToString(keys[0].Bytes()))
}

func TestImportOfTheLargestSize(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	for _, result := range h.imports(foreignKeys(t, wire.MaxImport)...) {
		require.Equal(t, wire.ImportResultImported, result)
	}
}

func TestSealedNodeRejectsKeys(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.sealer.seal("no key file")
	requireProblem(t, h.postKeys(wire.ImportInfo("cluster-1"), plaintextOf(t, foreignKeys(t, 1)...)),
		503, problem.Sealed, "")
}

func TestImportOfUnknownOutcome(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.node.onPropose = func(apply func() (any, error)) (any, error) {
		_, _ = apply()
		return nil, node.ErrUnknownOutcome
	}
	keys := foreignKeys(t, 1)
	requireProblem(t, h.postKeys(wire.ImportInfo("cluster-1"), plaintextOf(t, keys...)), 503,
		problem.OutcomeUnknown, "")
	h.node.onPropose = nil
	require.Equal(t, []wire.ImportResult{"known"}, h.imports(keys...), "repeating is safe")
}

func TestConfirmStoppedEndsTheQuarantineOfImports(t *testing.T) {
	t.Parallel()
	h := newHarness(t, func(c *api.Config) { c.Validators.RestAfterProof = time.Minute })
	keys := foreignKeys(t, 2)
	h.imports(keys...)
	pubkey := keys[0].PublicKey().String()
	fence := h.key(keys[0]).Fence
	requireProblem(t, h.confirm(access.RoleViewer, pubkey, fence), 403, problem.Forbidden, "")
	for _, f := range []int64{0, -1} {
		requireProblem(t, h.confirm(access.RoleOperator, pubkey, f), 400, problem.InvalidField, "fence")
	}
	requireProblem(t, h.do(access.RoleOperator, http.MethodPost, "/v1/keys/"+pubkey+"/confirm-stopped", `{}`),
		400, problem.InvalidField, "fence")
	requireProblem(t, h.confirm(access.RoleOperator, pubkey, fence+5), 409, problem.StaleFence, "")
	requireProblem(t, h.confirm(access.RoleOperator, "0x12", fence), 400, problem.InvalidField, "pubkey")
	requireProblem(t, h.confirm(access.RoleOperator, "0x"+strings.Repeat("ab", 48), fence), 404, problem.NotFound, "")
	require.Equal(t, wire.KeyStateResting, h.key(keys[0]).State)

	for range 2 {
		require.Equal(t, http.StatusNoContent, h.confirm(access.RoleOperator, pubkey, fence).Code)
		require.Equal(t, wire.KeyStateResting, h.key(keys[0]).State)
		require.Contains(t, h.key(keys[0]).RestsUntil, "the-operator")
	}
	last := lastAudit(h.node.View())
	require.Equal(t, "key.proof", last.GetAction())
	require.Equal(t, pubkey, last.GetObject())
	require.Equal(t, "the-operator", last.GetCaller().GetName())
	h.node.Must(fsmpb.NewCommand(&fsmpb.Tick{ElapsedMs: 60_000}))
	require.Equal(t, wire.KeyStateFree, h.key(keys[0]).State)
	require.Equal(t, wire.KeyStateResting, h.key(keys[1]).State)
	require.Equal(t, http.StatusNoContent, h.confirm(access.RoleOperator, pubkey, fence).Code, "a repeat adds nothing")
}

// With --witness none the release by the caller is proof, but an import still needs an operator
// confirmation.
func TestReleaseDoesNotEndQuarantineOfImportedKey(t *testing.T) {
	t.Parallel()
	h := newHarness(t, func(c *api.Config) { c.Validators.Witness = validators.WitnessNone })
	keys := foreignKeys(t, 1)
	h.imports(keys...)
	h.allocate("web-0", "uid-1", 1, "")
	h.do(access.RoleOperator, http.MethodDelete, "/v1/allocations/default/web-0?fence=0", "")
	require.Equal(t, wire.KeyStateResting, h.key(keys[0]).State)
}

func TestKeyIsFoundByItsValidatorIndex(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	keys := h.assignKeys("web-0", "uid-1", 3).Keys
	h.node.Must(fsmpb.NewCommand(&fsmpb.ObserveValidators{
		Validators: []*fsmpb.Validator{
			{Pubkey: unhex(t, keys[0]), Status: "active_ongoing"},
			{Pubkey: unhex(t, keys[1]), Status: "active_ongoing", Index: 7},
		},
	}))
	found := read[wire.KeyPage](t, h.get("/v1/keys?validatorIndex=0")).Keys
	require.Len(t, found, 1, "a key without a validator has no index")
	require.Equal(t, keys[0], found[0].Pubkey)
	requireProblem(t, h.get("/v1/keys?validatorIndex=-1"), http.StatusBadRequest,
		problem.InvalidField, "validatorIndex")
}
