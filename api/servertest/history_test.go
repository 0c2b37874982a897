package servertest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/signinghistory"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// presentEpoch is that of the chain of withHistory. It lasts 32 hours, half of which have passed.
const presentEpoch = 100

func withHistory(t *testing.T) *harness {
	t.Helper()
	h := seeded(t, func(c *api.Config) {
		c.Validators.Chain = &validators.Chain{
			GenesisTime:           time.Now().Add(-(32*presentEpoch + 16) * time.Hour),
			GenesisValidatorsRoot: [32]byte{1},
			SecondsPerSlot:        3600,
			SlotsPerEpoch:         32,
		}
	})
	h.node.RaiseFeatureLevel()
	return h
}

// historyFile has one attestation for each key, with this target.
func historyFile(t *testing.T, target uint64, keys ...string) string {
	t.Helper()
	f := &signinghistory.File{GenesisValidatorsRoot: [32]byte{1}}
	for _, key := range keys {
		public, err := validator.ParsePublicKey(key)
		require.NoError(t, err)
		f.Keys = append(f.Keys, signinghistory.Key{
			PublicKey: public, Attestation: &signinghistory.Attestation{Source: target - 1, Target: target},
		})
	}
	data, err := json.Marshal(f)
	require.NoError(t, err)
	return string(data)
}

func (h *harness) importHistory(file, query string) []wire.ImportedHistory {
	h.Helper()
	w := h.do(access.RoleOperator, http.MethodPost, "/v1/keys/import-history"+query, file)
	require.Equal(h, http.StatusOK, w.Code, w.Body)
	return read[wire.ImportedHistories](h.T, w).Keys
}

func (h *harness) exportHistory(force bool, keys ...string) *signinghistory.File {
	h.Helper()
	body, err := json.Marshal(wire.HistoryExport{Pubkeys: keys, Force: force})
	require.NoError(h, err)
	w := h.do(access.RoleOperator, http.MethodPost, "/v1/keys/export-history", string(body))
	require.Equal(h, http.StatusOK, w.Code, w.Body)
	f, err := signinghistory.Decode(w.Body.Bytes())
	require.NoError(h, err)
	return f
}

func TestSigningHistoryImportNeverLowersAWatermark(t *testing.T) {
	t.Parallel()
	h := withHistory(t)
	a := h.assignKeys("web-0", "uid-1", 2)
	h.release("default", "web-0", a.Fence, "")
	stranger := foreignKeys(t, 1)[0].PublicKey().String()
	for range 2 { // repeating is safe
		got := h.importHistory(historyFile(t, 40, a.Keys[0], stranger), "")
		require.Equal(t, []wire.ImportedHistory{
			{Pubkey: a.Keys[0], Result: wire.HistoryResultImported},
			{Pubkey: stranger, Result: wire.HistoryResultUnknown},
		}, got)
	}
	h.importHistory(historyFile(t, 30, a.Keys[0]), "")
	public, err := validator.ParsePublicKey(a.Keys[0])
	require.NoError(t, err)
	stored := h.node.View().SigningHistory(public[:])
	require.Equal(t, uint64(40), stored.GetAttestation().GetTarget(), "an older file lowers nothing")
	require.Equal(t, uint64(39), stored.GetAttestation().GetSource())
	require.True(t, stored.GetUnknown(), "a file can lack what was signed later")
}

// An epoch in the future would block the key until then, so two clocks have to agree with it.
func TestSigningHistoryImportChecksBothClocks(t *testing.T) {
	t.Parallel()
	h := withHistory(t)
	a := h.assignKeys("web-0", "uid-1", 1)
	h.release("default", "web-0", a.Fence, "")
	query := func(epochs int) string {
		return fmt.Sprintf("?time=%d", time.Now().Add(time.Duration(32*epochs)*time.Hour).Unix())
	}
	for _, c := range []struct {
		target uint64
		query  string
		reason string
	}{
		{presentEpoch + 1, "", ""},
		{presentEpoch + 2, "", "epoch is 100 according to the leader's clock"},
		{presentEpoch + 2, query(5), "epoch is 100 according to the leader's clock"},
		{presentEpoch + 1, query(0), ""},
		{presentEpoch + 1, query(-1), "epoch is 99 according to the caller's clock"},
		{presentEpoch, query(-1), ""},
	} {
		got := h.importHistory(historyFile(t, c.target, a.Keys[0]), c.query)[0]
		require.Contains(t, got.Reason, c.reason)
		require.Equal(t, c.reason == "", got.Result == wire.HistoryResultImported, "%+v: %+v", c, got)
	}
	requireProblem(t,
		h.do(access.RoleAdmin, http.MethodPost, "/v1/keys/import-history?time=now", historyFile(t, 1, a.Keys[0])),
		http.StatusBadRequest, problem.InvalidField, "time")
}

func TestSigningHistoryOfRemoteKeys(t *testing.T) {
	t.Parallel()
	h := withHistory(t)
	a := h.assignKeys("web-0", "uid-1", 1)
	h.release("default", "web-0", a.Fence, "")
	h.importHistory(historyFile(t, 40, a.Keys[0]), "")
	h.node.Must(fsmpb.NewCommand(&fsmpb.AllocateToSigner{
		Pod: &fsmpb.Pod{Namespace: "default", Name: "remote-0", Uid: "uid-2"}, Keys: 1,
	}))
	require.Equal(t, wire.KeyStateHeld, read[wire.Key](t, h.get("/v1/keys/"+a.Keys[0])).State)
	got := h.importHistory(historyFile(t, 50, a.Keys[0]), "")[0]
	require.Equal(t, wire.HistoryResultRejected, got.Result)
	require.Contains(t, got.Reason, "default/remote-0 signs with this key through the remote signer")
	public, err := validator.ParsePublicKey(a.Keys[0])
	require.NoError(t, err)
	require.Equal(t, uint64(40), h.node.View().SigningHistory(public[:]).GetAttestation().GetTarget())
}

func TestSigningHistoryExportHasAWatermark(t *testing.T) {
	t.Parallel()
	h := withHistory(t)
	a := h.assignKeys("web-0", "uid-1", 2)
	refused := h.do(access.RoleOperator, http.MethodPost, "/v1/keys/export-history", `{"pubkeys":["`+a.Keys[0]+`"]}`)
	require.Contains(t, requireProblem(t, refused, http.StatusConflict, problem.KeyInUse, "").Detail,
		"its holder may still sign")
	require.Len(t, h.exportHistory(true, a.Keys...).Keys, 2)

	h.release("default", "web-0", a.Fence, "")
	f := h.exportHistory(false, a.Keys[1], a.Keys[0])
	require.Equal(t, [32]byte{1}, f.GenesisValidatorsRoot)
	require.Equal(t, a.Keys[1], f.Keys[0].PublicKey.String(), "in the order of the request")
	require.Equal(t, &signinghistory.Attestation{Source: presentEpoch - 1, Target: presentEpoch}, f.Keys[0].Attestation,
		"the pod can have signed until now")
	require.Equal(t, uint64(32*(presentEpoch+1)-1), f.Keys[0].Block.Slot)
}

// What the cluster alone signed is exported as it is.
func TestSigningHistoryExportOfRemoteKeysIsExact(t *testing.T) {
	t.Parallel()
	h := withHistory(t)
	pod := &fsmpb.Pod{Namespace: "default", Name: "remote-0", Uid: "uid-1"}
	ask := fsmpb.NewCommand(&fsmpb.AllocateToSigner{Pod: pod, Keys: 1})
	h.node.Must(ask)
	h.node.finish()
	keys := read[wire.KeyPage](t, h.get("/v1/keys?state=held")).Keys
	require.Len(t, keys, 1)
	public, err := validator.ParsePublicKey(keys[0].Pubkey)
	require.NoError(t, err)
	h.node.Must(fsmpb.NewCommand(&fsmpb.DecideSignatures{
		PresentSlot: 330, SlotsPerEpoch: 32,
		Requests: []*fsmpb.SigningRequest{{
			AttestationSlot: 329,
			Attestation:     &fsmpb.SignedAttestation{Source: 8, Target: 10, SigningRoot: make([]byte, 32)},
			Signers:         []*fsmpb.KeysOfPod{{Pod: pod, Pubkeys: [][]byte{public[:]}}},
		}},
	}))
	got := h.exportHistory(true, keys[0].Pubkey).Keys[0]
	require.Nil(t, got.Block)
	require.Equal(t, &signinghistory.Attestation{Source: 8, Target: 10, Root: make([]byte, 32)}, got.Attestation)
}

func TestInvalidSigningHistoriesAreRejected(t *testing.T) {
	t.Parallel()
	h := withHistory(t)
	a := h.assignKeys("web-0", "uid-1", 1)
	const path = "/v1/keys/import-history"
	other := strings.Replace(historyFile(t, 1, a.Keys[0]), "0x01", "0x02", 1)
	requireProblem(t, h.do(access.RoleAdmin, http.MethodPost, path, other), http.StatusConflict, problem.OtherChain, "")
	requireProblem(t, h.do(access.RoleAdmin, http.MethodPost, path, `{"crypto":{}}`),
		http.StatusBadRequest, problem.MalformedBody, "")
	requireProblem(t, h.do(access.RoleAdmin, http.MethodPost, path, strings.Repeat(" ", bodyLimit)+other),
		http.StatusRequestEntityTooLarge, problem.BodyTooLarge, "")

	for body, field := range map[string]string{
		`{"pubkeys":[]}`:       "pubkeys",
		`{"pubkeys":["0x12"]}`: "pubkeys",
		`{"keys":[]}`:          "keys",
	} {
		requireProblem(t, h.do(access.RoleAdmin, http.MethodPost, "/v1/keys/export-history", body),
			http.StatusBadRequest, problem.InvalidField, field)
	}
	stranger := foreignKeys(t, 1)[0].PublicKey().String()
	requireProblem(t,
		h.do(access.RoleAdmin, http.MethodPost, "/v1/keys/export-history", `{"pubkeys":["`+stranger+`"]}`),
		http.StatusNotFound, problem.NotFound, "")

	h.change(func(c *api.Config) { c.Validators.Chain = nil })
	requireProblem(t, h.do(access.RoleAdmin, http.MethodPost, path, other), http.StatusConflict,
		problem.NoWatermarks, "")
	requireProblem(t,
		h.do(access.RoleAdmin, http.MethodPost, "/v1/keys/export-history", `{"pubkeys":["`+stranger+`"]}`),
		http.StatusConflict, problem.NoWatermarks, "")
}
