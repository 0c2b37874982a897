package servertest

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/seal"
)

// kekOf returns a key-encryption key of one repeated character, and its ID.
func kekOf(t *testing.T, h *harness, digit string) (kek seal.KEK, id string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "kek")
	require.NoError(t, os.WriteFile(path, []byte(strings.Repeat(digit, 2*seal.KeySize)), 0o600))
	kek, err := seal.ParseKEK("file:" + path)
	require.NoError(t, err)
	identity, err := kek.Identify(t.Context(), h.node.View().Meta().GetClusterId())
	require.NoError(t, err)
	return kek, identity.ID
}

// newKeyringHarness is a harness whose keyring has the key "a", on a node with the keys "a" and
// "b".
func newKeyringHarness(t *testing.T) (h *harness, ids map[string]string) {
	t.Helper()
	h = newHarness(t)
	a, idA := kekOf(t, h, "a")
	b, idB := kekOf(t, h, "b")
	h.change(func(c *api.Config) { c.Operation.Seal = seal.NewSealer(nil, a, b) })
	h.installKeyring(a)
	return h, map[string]string{"a": idA, "b": idB}
}

// installKeyring creates a keyring with this key.
func (h *harness) installKeyring(kek seal.KEK) {
	h.Helper()
	record, err := seal.NewKeyring(h.Context(), h.node.View().Meta().GetClusterId(), kek)
	require.NoError(h, err)
	h.propose(fsmpb.NewCommand(&fsmpb.InstallKeyring{Sealed: record}))
}

func (h *harness) propose(cmd *fsmpb.Command) {
	h.Helper()
	_, err := h.node.Propose(h.Context(), cmd)
	require.NoError(h, err)
}

func (h *harness) keyringStatus() wire.Seal {
	h.Helper()
	w := h.get("/v1/seal")
	require.Equal(h, http.StatusOK, w.Code, w.Body)
	return read[wire.Seal](h.T, w)
}

func TestSealStatus(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	require.Zero(t, h.keyringStatus().Revision, "there is no keyring yet")
	h, ids := newKeyringHarness(t)
	h.propose(fsmpb.NewCommand(&fsmpb.SetMember{Member: &fsmpb.Member{
		NodeId:      "n2-b",
		RaftAddress: "r",
		Keys:        []*fsmpb.KeyEncryptionKey{{Id: ids["a"]}, {Id: "tpm:0011", Public: []byte("p")}},
	}}))
	s := h.keyringStatus()
	require.EqualValues(t, 1, s.CurrentTerm)
	require.False(t, s.Sealed)
	require.NotZero(t, s.Keys[0].Added)
	require.Equal(t, []wire.SealKey{
		{ID: ids["a"], Kind: "file", Wraps: true, Nodes: []string{"n2-b"}, Added: s.Keys[0].Added},
		{ID: "tpm:0011", Kind: "tpm", Nodes: []string{"n2-b"}},
	}, s.Keys)
	h.sealer.seal("the file is gone")
	s = h.keyringStatus()
	require.True(t, s.Sealed)
	require.Equal(t, "the file is gone", s.Reason)
}

func TestKEKIsAddedRemovedAndDataKeyRotated(t *testing.T) {
	t.Parallel()
	h, ids := newKeyringHarness(t)
	admin := func(method, target, body string) (status int, kind string) {
		w := h.do(access.RoleAdmin, method, target, body)
		if w.Code < http.StatusBadRequest {
			return w.Code, ""
		}
		return w.Code, read[wire.Problem](t, w).Type
	}
	for _, step := range []struct {
		method, target, body string
		status               int
		kind                 problem.Kind
	}{
		{"POST", "/v1/seal/rotate", "", http.StatusNoContent, problem.Kind{}},
		{"POST", "/v1/seal/keys", `{"id":""}`, http.StatusBadRequest, problem.InvalidField},
		{"POST", "/v1/seal/keys", `{"id":"file:0000"}`, http.StatusNotFound, problem.NotFound},
		{"DELETE", "/v1/seal/keys/" + ids["a"], "", http.StatusConflict, problem.LastKey},
		{"DELETE", "/v1/seal/keys/" + ids["a"] + "?force=yes", "", http.StatusBadRequest, problem.InvalidField},
		{"POST", "/v1/seal/keys", `{"id":"` + ids["b"] + `"}`, http.StatusNoContent, problem.Kind{}},
		{"POST", "/v1/seal/keys", `{"id":"` + ids["b"] + `"}`, http.StatusNoContent, problem.Kind{}},
		{"DELETE", "/v1/seal/keys/file:0000", "", http.StatusNotFound, problem.NotFound},
		{"DELETE", "/v1/seal/keys/" + ids["a"], "", http.StatusNoContent, problem.Kind{}},
	} {
		status, kind := admin(step.method, step.target, step.body)
		require.Equal(t, step.status, status, step.target)
		require.Equal(t, step.kind.Name, kind, step.target)
	}
	require.Len(t, h.keyringStatus().Keys, 1)
	require.EqualValues(t, 3, h.keyringStatus().CurrentTerm)
	require.EqualValues(t, 4, h.keyringStatus().Revision)

	h.propose(fsmpb.NewCommand(&fsmpb.SetMember{Member: &fsmpb.Member{
		NodeId: "n2-b", RaftAddress: "r", Keys: []*fsmpb.KeyEncryptionKey{{Id: ids["b"]}},
	}}))
	status, kind := admin("POST", "/v1/seal/keys", `{"id":"`+ids["a"]+`"}`)
	require.Equal(t, http.StatusConflict, status)
	require.Equal(t, problem.KeyRemoved.Name, kind, "it may have leaked")
	status, _ = admin("POST", "/v1/seal/keys", `{"id":"`+ids["a"]+`","force":true}`)
	require.Equal(t, http.StatusNoContent, status)
	status, kind = admin("DELETE", "/v1/seal/keys/"+ids["b"], "")
	require.Equal(t, http.StatusConflict, status)
	require.Equal(t, problem.MembersStranded.Name, kind)
	status, _ = admin("DELETE", "/v1/seal/keys/"+ids["b"]+"?force=true", "")
	require.Equal(t, http.StatusNoContent, status)

	last := ""
	for a := range h.node.View().Audit(0) {
		last = a.GetAction() + " by " + a.GetCaller().GetName() + " of " + a.GetDetail()
	}
	require.Equal(t, "keyring.remove by the-admin of "+ids["b"]+" by force", last)
}

// A node without usable keys reports this and changes nothing.
func TestSealChangesOnASealedNode(t *testing.T) {
	t.Parallel()
	h, ids := newKeyringHarness(t)
	other, otherID := kekOf(t, h, "c")
	h.change(func(c *api.Config) { c.Operation.Seal = seal.NewSealer(nil, other) })
	for _, target := range []string{"POST /v1/seal/rotate", "DELETE /v1/seal/keys/" + ids["a"]} {
		method, path, _ := strings.Cut(target, " ")
		w := h.do(access.RoleAdmin, method, path, "")
		requireProblem(t, w, http.StatusServiceUnavailable, problem.Sealed, "")
		require.Contains(t, w.Body.String(), otherID, "which key it has")
		require.Equal(t, "5", w.Header().Get("Retry-After"))
	}
	w := h.do(access.RoleOperator, http.MethodPost, "/v1/seal/verify", "")
	require.Equal(t, http.StatusOK, w.Code)
	found := read[wire.SealVerification](t, w)
	require.False(t, found.Keys[0].Ok)
	require.Contains(t, found.Keys[0].Detail, "cannot decrypt the keyring")
}

func TestSealVerifyChecksAKEK(t *testing.T) {
	t.Parallel()
	h, ids := newKeyringHarness(t)
	found := read[wire.SealVerification](t, h.do(access.RoleOperator, http.MethodPost, "/v1/seal/verify", ""))
	require.Equal(t, wire.SealVerified{ID: ids["a"], Ok: true}, found.Keys[0])
	require.False(t, found.Keys[1].Ok, "it was not added yet")
	requireProblem(t, newHarness(t).do(access.RoleOperator, http.MethodPost, "/v1/seal/verify", ""),
		http.StatusServiceUnavailable, problem.Sealed, "")
}

// The number of secrets by data key, after imports and re-encryption.
func TestSecretsByDataKeyVersion(t *testing.T) {
	t.Parallel()
	h, _ := newKeyringHarness(t)
	under := func(term byte) []byte { return []byte{0, 0, 0, term, 'x'} }
	h.propose(fsmpb.NewCommand(&fsmpb.InstallSeed{Sealed: under(1), Fingerprint: "f"}))
	require.Equal(t, http.StatusNoContent, h.do(access.RoleAdmin, http.MethodPost, "/v1/seal/rotate", "").Code)
	h.propose(fsmpb.NewCommand(&fsmpb.ImportKeys{Keys: []*fsmpb.ImportedKey{
		{Pubkey: make([]byte, 48), Sealed: under(2)},
	}}))
	require.Equal(t,
		[]wire.SealTerm{{Term: 1, Records: 1, Seed: true, Uses: 1}, {Term: 2, Records: 1, ImportedKeys: 1, Uses: 1}},
		h.keyringStatus().Terms)
}
