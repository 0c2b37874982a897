package servertest

import (
	"bytes"
	"errors"
	"mime"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/backup"
	"github.com/keysteward/keysteward/node/backup/schedule"
	"github.com/keysteward/keysteward/node/seal"
)

// unsealed decrypts the keyring of the state, or creates one.
func (h *harness) unsealed(kek seal.KEK) *seal.Sealer {
	h.Helper()
	if h.node.View().Secret(fsm.SecretKeyring) == nil {
		h.installKeyring(kek)
	}
	v := seal.NewSealer(nil, kek)
	require.NoError(h, v.Open(h.Context(), h.node.View()))
	h.change(func(c *api.Config) { c.Operation.Seal = v })
	return v
}

// newEncryptingHarness is a harness whose cluster has a keyring, then a seed.
func newEncryptingHarness(t *testing.T) (*harness, *seal.Sealer) {
	t.Helper()
	h := newHarness(t)
	kek, _ := kekOf(t, h, "a")
	v := h.unsealed(kek)
	h.propose(fsmpb.NewCommand(&fsmpb.InstallSeed{
		Sealed:      []byte{0, 0, 0, 1, 9},
		Fingerprint: testSeed().Fingerprint(),
	}))
	return h, v
}

// verifiedBackup gets a backup and verifies it with the key.
func (h *harness) verifiedBackup(v *seal.Sealer, target string) (backup.Manifest, []byte) {
	h.Helper()
	w := h.do(access.RoleAdmin, http.MethodGet, target, "")
	require.Equal(h, http.StatusOK, w.Code, w.Body)
	require.Equal(h, backup.MediaType, w.Header().Get("Content-Type"))
	require.Equal(h, "no-store", w.Header().Get("Cache-Control"))
	head, err := backup.ReadHeader(bytes.NewReader(w.Body.Bytes()))
	require.NoError(h, err)
	_, named, err := mime.ParseMediaType(w.Header().Get("Content-Disposition"))
	require.NoError(h, err)
	require.Equal(h, head.Name(), named["filename"])
	key, err := v.OpenBackup(h.Context(), &head.Manifest)
	require.NoError(h, err)
	m, _, err := backup.Verify(bytes.NewReader(w.Body.Bytes()), &key)
	require.NoError(h, err)
	return m, w.Body.Bytes()
}

// requireOnRecord checks that the admin's request is the newest audit record.
func (h *harness) requireOnRecord(action, object string) {
	h.Helper()
	view := h.node.View()
	for a := range view.Audit(view.Meta().GetNextAudit()) {
		require.Equal(h, []string{"the-admin", action, object, "done"},
			[]string{a.GetCaller().GetName(), a.GetAction(), a.GetObject(), a.GetOutcome()})
		require.NotEmpty(h, a.GetRequestId())
		return
	}
	require.Fail(h, "no record")
}

func TestSnapshotIsDownloadedAsABackup(t *testing.T) {
	t.Parallel()
	h, v := newEncryptingHarness(t)
	h.assignKeys("web", "u1", 3)
	h.propose(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: 1}))
	before := h.node.View()
	barriers := h.node.barriers
	m, file := h.verifiedBackup(v, "/v1/snapshot")
	require.Equal(t, barriers+1, h.node.barriers, "acknowledged changes are included")
	require.Equal(t, "cluster-1", m.ClusterID)
	require.Equal(t, before.Meta().GetAppliedIndex(), m.Index)
	require.Equal(t, backup.Counts{Keys: 3, Held: 3, Allocations: 1, Deposits: 3}, m.Counts)
	require.Equal(t, "node-a", m.Node)
	require.Equal(t, "v-test", m.Program)
	require.Contains(t, h.log.String(), m.FileID, "the download is logged")
	h.requireOnRecord("backup.make", m.FileID)

	key, err := v.OpenBackup(t.Context(), &m)
	require.NoError(t, err)
	in := bytes.NewReader(file)
	head, err := backup.ReadHeader(in)
	require.NoError(t, err)
	r, err := backup.NewReader(in, head, &key)
	require.NoError(t, err)
	again := fsm.New()
	require.NoError(t, again.Restore(r))
	require.Equal(t, before.Hash(), again.View().Hash())

	h.node.mu.Lock()
	h.node.onPropose = func(func() (any, error)) (any, error) { return nil, node.ErrUnknownOutcome }
	h.node.mu.Unlock()
	w := h.do(access.RoleAdmin, http.MethodGet, "/v1/snapshot", "")
	requireProblem(t, w, problem.OutcomeUnknown.Status, problem.OutcomeUnknown, "")
	h.node.mu.Lock()
	h.node.onPropose = nil
	h.node.mu.Unlock()
	for range 2 * backupsAtATime {
		require.Equal(t, http.StatusOK,
			h.do(access.RoleAdmin, http.MethodGet, "/v1/snapshot", "").Code, "and its slot is free")
	}
}

func TestSnapshotOfAFollower(t *testing.T) {
	t.Parallel()
	h, v := newEncryptingHarness(t)
	h.node.becomeFollower("node-b", "https://b.example:7400")
	w := h.do(access.RoleAdmin, http.MethodGet, "/v1/snapshot", "")
	requireProblem(t, w, http.StatusTemporaryRedirect, problem.NotLeader, "")
	require.Equal(t, "https://b.example:7400/v1/snapshot", w.Header().Get("Location"))
	barriers := h.node.barriers
	m, _ := h.verifiedBackup(v, "/v1/snapshot?consistency=stale")
	require.Equal(t, barriers, h.node.barriers)
	require.Equal(t, h.node.View().Meta().GetAppliedIndex(), m.Index)
}

// There is no backup without a key to authenticate it.
func TestSnapshotOfASealedNode(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.sealer.seal("no key")
	requireProblem(t, h.do(access.RoleAdmin, http.MethodGet, "/v1/snapshot", ""),
		http.StatusServiceUnavailable, problem.Sealed, "")
	requireProblem(t, h.do(access.RoleAdmin, http.MethodGet, "/v1/snapshot?consistency=stale", ""),
		http.StatusServiceUnavailable, problem.Sealed, "")
}

func (h *harness) snapshotRequest(method string) *http.Request {
	r := httptest.NewRequestWithContext(h.Context(), method, "/v1/snapshot", http.NoBody)
	r.Header.Set("Authorization", "Bearer "+h.tokens[access.RoleAdmin])
	return r
}

// brokenWriter fails after so many bytes.
type brokenWriter struct {
	*httptest.ResponseRecorder
	bytesLeft int
}

var errGone = errors.New("the reader went away")

func (b *brokenWriter) Write(p []byte) (int, error) {
	b.bytesLeft -= len(p)
	if b.bytesLeft < 0 {
		return 0, errGone
	}
	return b.ResponseRecorder.Write(p)
}

// An aborted backup is incomplete and frees its slot.
func TestAbortedSnapshotFreesItsSlot(t *testing.T) {
	t.Parallel()
	h, v := newEncryptingHarness(t)
	h.assignKeys("web", "u1", 100)
	for range backupsAtATime + 1 {
		w := &brokenWriter{httptest.NewRecorder(), 40_000}
		h.server.Handler().ServeHTTP(w, h.snapshotRequest(http.MethodGet))
		_, _, err := backup.Verify(bytes.NewReader(w.Body.Bytes()), nil)
		require.ErrorIs(t, err, backup.ErrTruncated)
	}
	require.Contains(t, h.log.String(), "whole=false")
	for range backupsAtATime + 1 { // HEAD does not count
		w := httptest.NewRecorder()
		h.server.Handler().ServeHTTP(w, h.snapshotRequest(http.MethodHead))
		require.Equal(t, http.StatusOK, w.Code)
		require.Empty(t, w.Body.Bytes())
	}
	h.verifiedBackup(v, "/v1/snapshot")
}

// stuckWriter waits until the test continues.
type stuckWriter struct {
	*httptest.ResponseRecorder
	here, on chan struct{}
}

func (s *stuckWriter) Write(p []byte) (int, error) {
	select {
	case s.here <- struct{}{}:
		<-s.on
	case <-s.on:
	}
	return s.ResponseRecorder.Write(p)
}

func TestConcurrentSnapshotsAreLimited(t *testing.T) {
	t.Parallel()
	h, v := newEncryptingHarness(t)
	h.assignKeys("web", "u1", 100) // larger than the buffer
	here := make(chan struct{})
	on := make(chan struct{})
	done := make(chan struct{})
	for range backupsAtATime {
		go func() {
			h.server.Handler().ServeHTTP(&stuckWriter{httptest.NewRecorder(), here, on},
				h.snapshotRequest(http.MethodGet))
			done <- struct{}{}
		}()
		<-here
	}
	requireProblem(t, h.do(access.RoleAdmin, http.MethodGet, "/v1/snapshot", ""),
		http.StatusServiceUnavailable, problem.Overloaded, "")
	close(on)
	for range backupsAtATime {
		<-done
	}
	h.verifiedBackup(v, "/v1/snapshot")
}

func TestBackupStatus(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	require.Equal(t, wire.Backups{Node: "node-a"}, read[wire.Backups](t, h.get("/v1/backups")))
	at := time.Date(2026, 11, 22, 12, 0, 0, 0, time.UTC)
	h.change(func(c *api.Config) {
		c.Operation.Backups = func() schedule.Status {
			return schedule.Status{
				To:       "s3://b/p",
				Every:    time.Hour,
				Keep:     7,
				Next:     at.Add(time.Hour),
				Last:     schedule.Entry{Name: "x", MadeAt: at, Bytes: 9},
				Failures: 2,
				Code:     schedule.ReasonDenied,
				Detail:   "no",
			}
		}
	})
	require.Equal(t, wire.Backups{
		Scheduled:    true,
		Node:         "node-a",
		To:           "s3://b/p",
		EverySeconds: 3600,
		Keep:         7,
		Next:         at.Add(time.Hour),
		Last:         wire.ScheduledBackup{Name: "x", MadeAt: at, Bytes: 9},
		Failures:     2,
		Reason:       wire.Reason{Code: "denied", Detail: "no"},
	}, read[wire.Backups](t, h.get("/v1/backups")))
	h.node.becomeFollower("node-b", "https://b.example:7400")
	requireProblem(t, h.get("/v1/backups"), http.StatusTemporaryRedirect, problem.NotLeader, "")
}
