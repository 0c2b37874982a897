package servertest

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/operation"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/backup"
	"github.com/keysteward/keysteward/node/backup/restore"
	"github.com/keysteward/keysteward/node/backup/schedule"
	"github.com/keysteward/keysteward/node/seal"
)

// restorable is a sealing harness that restores backups.
func restorable(t *testing.T) (h *harness, v *seal.Sealer, folder string) {
	t.Helper()
	h, v = newEncryptingHarness(t)
	folder = t.TempDir()
	h.change(func(c *api.Config) { c.Operation.Restorer = restore.New(folder, nil) })
	h.propose(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: 1}))
	return h, v, folder
}

// restore sends a backup.
func (h *harness) restore(file []byte, query string) *httptest.ResponseRecorder {
	h.Helper()
	return h.do(access.RoleAdmin, http.MethodPut, "/v1/snapshot"+query, string(file),
		header("Content-Type", backup.MediaType))
}

func TestRestoreReplacesTheState(t *testing.T) {
	t.Parallel()
	h, v, folder := restorable(t)
	h.assignKeys("web", "u1", 2)
	m, file := h.verifiedBackup(v, "/v1/snapshot")
	h.assignKeys("db", "u1", 1)
	before := h.node.View().Meta().GetAppliedIndex()

	w := h.restore(file, "")
	p := requireProblem(t, w, http.StatusConflict, problem.OlderBackup, "")
	require.Contains(t, p.Detail, "3 keys")
	require.Contains(t, p.Detail, "--force-older (?forceOlder=true)", "the flag and the parameter")
	require.Equal(t, before, h.node.View().Meta().GetAppliedIndex(), "nothing was proposed")

	w = h.restore(file, "?forceOlder=true")
	require.Equal(t, http.StatusOK, w.Code, w.Body)
	require.Equal(t, wire.RestoredBackup{
		Number:          1,
		ClusterID:       "cluster-1",
		Index:           int64(m.Index),
		MadeAt:          m.MadeAt,
		ReplacedCluster: "cluster-1",
		ReplacedIndex:   int64(before),
		Changes:         &[]wire.RestoreChange{},
	}, read[wire.RestoredBackup](t, w))
	view := h.node.View()
	require.True(t, view.RestoreOpen())
	require.Nil(t, view.Allocation("default", "db"), "newer changes are discarded")
	require.NotNil(t, view.Allocation("default", "web"))
	require.Nil(t, view.Meta().GetStaging())
	left, err := os.ReadDir(folder)
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestRestoreNamesTheKeysThatItDiscardsOrPauses(t *testing.T) {
	t.Parallel()
	h, v, _ := restorable(t)
	h.propose(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.HoldLevel}))
	retired := h.assignKeys("web", "u1", 1).Keys[0]
	_, file := h.verifiedBackup(v, "/v1/snapshot")
	h.do(access.RoleAdmin, http.MethodPost, "/v1/keys/"+retired+"/retire",
		`{"reason":"the owner runs it","force":true}`)
	imported := &fsmpb.ImportedKey{Pubkey: make([]byte, fsm.PubkeyLength), Sealed: []byte("\x00\x00\x00\x01secret")}
	h.propose(fsmpb.NewCommand(&fsmpb.ImportKeys{Keys: []*fsmpb.ImportedKey{imported}}))
	discarded := []string{httpserver.Hex(imported.GetPubkey())}

	require.Equal(t, &discarded,
		read[wire.RestoredBackup](t, h.restore(file, "?forceOlder=true&dryRun=true")).DiscardedImports)
	require.False(t, h.node.View().RestoreOpen())
	require.Equal(t, &discarded, read[wire.RestoredBackup](t, h.restore(file, "?forceOlder=true")).DiscardedImports)
	status := read[wire.Restore](t, h.get("/v1/restore"))
	require.Equal(t, discarded, status.DiscardedImports)
	require.Len(t, status.PausedKeys, 2)
	require.Equal(t, discarded[0], status.PausedKeys[0].Name, "its former validator is not confirmed to have stopped")
	require.Equal(t, retired, status.PausedKeys[1].Name)
	require.Equal(t, 1, status.ListedPods)

	h.propose(fsmpb.NewCommand(&fsmpb.BeginSession{NodeId: "node-a"}))
	require.False(t, h.node.View().MayReplace())
	refused := h.do(access.RoleAdmin, http.MethodPost, "/v1/restore/confirm", `{"number":1,"validatorsStopped":true}`)
	requireProblem(t, refused, http.StatusConflict, problem.RestoreIncomplete, "")
	require.True(t, h.node.View().MayReplace(), "asking for the confirmation counts while it waits")
}

func TestRestoreIntoAnotherCluster(t *testing.T) {
	t.Parallel()
	h, v, _ := restorable(t)
	h.assignKeys("web", "u1", 2)
	_, file := h.verifiedBackup(v, "/v1/snapshot")

	to, _, _ := restorable(t)
	to.node.Machine = fsm.New()
	to.node.Index = 0
	_, err := to.node.Apply(fsmpb.NewCommand(&fsmpb.BeginSession{NodeId: "node-a", NewClusterId: "cluster-2"}))
	require.NoError(t, err)
	to.propose(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: 1}))
	p := requireProblem(t, to.restore(file, "?replaceCluster=cluster-9"), http.StatusConflict, problem.OtherCluster, "")
	require.Contains(t, p.Detail, "--replace-cluster ID (?replaceCluster=ID)")
	to.change(func(c *api.Config) { c.Operation.Seal = v }) // which has the key-encryption key
	w := to.restore(file, "")
	require.Equal(t, http.StatusOK, w.Code, w.Body)
	require.Equal(t, "cluster-1", to.node.View().Meta().GetClusterId())
}

func TestInvalidRestoresAreRejected(t *testing.T) {
	t.Parallel()
	h, v, folder := restorable(t)
	h.assignKeys("web", "u1", 2)
	_, file := h.verifiedBackup(v, "/v1/snapshot")
	other, otherSealer := newEncryptingHarness(t)
	foreignKEK, _ := kekOf(t, other, "b")
	altered := bytes.Clone(file)
	altered[len(altered)/2] ^= 1
	forged := bytes.Replace(bytes.Clone(file), []byte(`"held":2`), []byte(`"held":0`), 1)
	require.NotEqual(t, file, forged)
	_ = otherSealer
	for name, c := range map[string]struct {
		file   []byte
		query  string
		sealer operation.Seal
		kind   problem.Kind
		status int
	}{
		"text":            {[]byte(strings.Repeat("no backup", 9)), "", v, problem.NotABackup, 400},
		"cut off":         {file[:len(file)-1], "?forceOlder=true", v, problem.DamagedBackup, 422},
		"altered":         {altered, "?forceOlder=true", v, problem.DamagedBackup, 422},
		"forged manifest": {forged, "?forceOlder=true", v, problem.DamagedBackup, 422},
		"more behind":     {append(bytes.Clone(file), 1), "?forceOlder=true", v, problem.DamagedBackup, 422},
		"newer":           {append([]byte("keysteward backup 2\n"), file[20:]...), "", v, problem.NewerBackup, 409},
		"another key":     {file, "?forceOlder=true", seal.NewSealer(nil, foreignKEK), problem.ForeignBackup, 409},
		"no key":          {file, "?forceOlder=true", seal.NewSealer(nil), problem.ForeignBackup, 409},
		"older":           {file, "?forceOlder=false", v, problem.OlderBackup, 409},
		"wrong cluster":   {file, "?forceOlder=true&replaceCluster=x", v, problem.OtherCluster, 409},
		"wrong flag":      {file, "?forceOlder=perhaps", v, problem.InvalidField, 400},
	} {
		h.change(func(cfg *api.Config) { cfg.Operation.Seal = c.sealer })
		before := h.node.View().Hash()
		field := map[bool]string{true: "forceOlder"}[c.kind == problem.InvalidField]
		w := h.restore(c.file, c.query)
		require.Equal(t, c.status, w.Code, name)
		requireProblem(t, w, c.status, c.kind, field)
		require.Equal(t, before, h.node.View().Hash(), name)
		left, err := os.ReadDir(folder)
		require.NoError(t, err)
		require.Empty(t, left, name)
	}
	h.change(func(c *api.Config) { c.Operation.Seal = v })
	requireProblem(t, h.do(access.RoleAdmin, http.MethodPut, "/v1/snapshot", "{}"),
		http.StatusUnsupportedMediaType, problem.UnsupportedMedia, "Content-Type")
}

// An unknown outcome is reported; staged data is removed if possible.
func TestRestoreOfUnknownOutcome(t *testing.T) {
	t.Parallel()
	h, v, _ := restorable(t)
	h.assignKeys("web", "u1", 2)
	_, file := h.verifiedBackup(v, "/v1/snapshot")
	h.node.onPropose = func(apply func() (any, error)) (any, error) {
		_, _ = apply()
		return nil, node.ErrUnknownOutcome
	}
	before := h.node.View().Meta().GetRestore()
	p := requireProblem(t, h.restore(file, "?forceOlder=true"), http.StatusServiceUnavailable, problem.NoLeader, "")
	require.Contains(t, p.Detail, "the state is unchanged", "a part with an unknown outcome changes nothing")
	require.Equal(t, before, h.node.View().Meta().GetRestore())

	calls := 0
	h.node.onPropose = func(apply func() (any, error)) (any, error) {
		value, err := apply()
		calls++
		if calls == 2 { // the restore checks the state for the outcome
			return nil, node.ErrUnknownOutcome
		}
		return value, err
	}
	w := h.restore(file, "?forceOlder=true")
	require.Equal(t, http.StatusOK, w.Code, w.Body)
	require.Equal(t, int64(1), read[wire.RestoredBackup](t, w).Number)

	h.node.onPropose = func(func() (any, error)) (any, error) { return nil, node.ErrNotLeader }
	requireProblem(t, h.restore(file, "?forceOlder=true"), http.StatusServiceUnavailable, problem.NoLeader, "")
}

// A follower redirects before it reads the file.
func TestRestoreOnAFollower(t *testing.T) {
	t.Parallel()
	h, v, folder := restorable(t)
	_, file := h.verifiedBackup(v, "/v1/snapshot")
	h.node.becomeFollower("node-b", "https://b.example:7400")
	//nolint:usetesting // as h.do has it
	r := httptest.NewRequestWithContext(context.Background(), http.MethodPut,
		"/v1/snapshot?forceOlder=true", &untouched{T: t, Reader: bytes.NewReader(file)})
	r.Header.Set("Authorization", "Bearer "+h.tokens[access.RoleAdmin])
	w := httptest.NewRecorder()
	h.server.Handler().ServeHTTP(w, r)
	require.Equal(t, http.StatusTemporaryRedirect, w.Code)
	require.Equal(t, "https://b.example:7400/v1/snapshot?forceOlder=true", w.Header().Get("Location"))
	left, err := os.ReadDir(folder)
	require.NoError(t, err)
	require.Empty(t, left)
}

type untouched struct {
	*testing.T
	*bytes.Reader
}

func (u *untouched) Read([]byte) (int, error) {
	u.Error("the body was read")
	return 0, nil
}

func TestRestoreOfAnotherClustersStoredBackup(t *testing.T) {
	t.Parallel()
	h, v, _ := restorable(t)
	h.assignKeys("web", "u1", 2)
	m, file := h.verifiedBackup(v, "/v1/snapshot")
	restoreStored := func(name string) *httptest.ResponseRecorder {
		return h.do(access.RoleAdmin, http.MethodPost, "/v1/backups/"+name+"/restore?forceOlder=true", "")
	}
	require.Contains(t, requireProblem(t, restoreStored(m.Name()), http.StatusNotFound, problem.NotFound, "").Detail,
		"--backup-to")

	folder := t.TempDir()
	h.change(func(c *api.Config) {
		c.Operation.Backups = func() schedule.Status { return schedule.Status{Store: schedule.NewFolder(folder)} }
	})
	other := m
	other.ClusterID = "lost"
	require.NoError(t, os.WriteFile(filepath.Join(folder, other.Name()), file, 0o600))
	require.Empty(t, *read[wire.Backups](t, h.get("/v1/backups?files=true")).Files)
	require.Equal(t, []wire.BackupFile{{
		Name: other.Name(), MadeAt: m.MadeAt.Truncate(time.Second), Bytes: int64(len(file)), Keys: m.KeyIDs(),
		ClusterID: m.ClusterID, ValidatorKeys: 2, Index: int64(m.Index),
	}}, *read[wire.Backups](t, h.get("/v1/backups?allClusters=true")).Files)

	requireProblem(t, restoreStored(m.Name()), http.StatusNotFound, problem.NotFound, "")
	require.NoError(t, os.Mkdir(filepath.Join(folder, m.Name()), 0o700))
	requireProblem(t, restoreStored(m.Name()), http.StatusConflict, problem.UnreadableBackup, "")
	require.False(t, h.node.View().RestoreOpen())

	require.EqualValues(t, m.Index, read[wire.RestoredBackup](t, restoreStored(other.Name())).Index)
	require.True(t, h.node.View().RestoreOpen())
}
