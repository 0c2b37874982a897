package cli

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/admin"
	"github.com/keysteward/keysteward/client/clienttest"
)

// clusterWithSealedNode returns a cluster of three members, of which node-2 is sealed, and the
// changes so far.
func clusterWithSealedNode(t *testing.T) (sh shell, changes func() []string) {
	t.Helper()
	cluster := clienttest.Start(t, 3)
	var mu sync.Mutex
	var list []string
	cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
		answer := func(status int, v any) bool {
			w.WriteHeader(status)
			require.NoError(t, json.NewEncoder(w).Encode(v))
			return true
		}
		switch path := r.Method + " " + r.URL.Path; {
		case path == "GET /v1/seal":
			return answer(http.StatusOK, wire.Seal{
				Node:        "node",
				Sealed:      node == 2,
				Reason:      strings.Repeat("no such file", node/2),
				Revision:    7,
				CurrentTerm: 3,
				Since:       time.Unix(0, 0).UTC(),
				Keys: []wire.SealKey{
					{ID: "file:00", Kind: "file", Wraps: true, Nodes: []string{"n0", "n1"}},
					{ID: "tpm:11", Kind: "tpm", Nodes: []string{"n2"}},
				},
				Terms: []wire.SealTerm{
					{Term: 2, Records: 40, Seed: true, ImportedKeys: 39, Uses: 1000},
					{Term: 3, Records: 960, ImportedKeys: 960, Uses: 960},
				},
			})
		case path == "POST /v1/seal/verify":
			return answer(http.StatusOK, wire.SealVerification{Node: "n", Keys: []wire.SealVerified{
				{ID: "file:00", Ok: node != 2, Detail: strings.Repeat("no such file", node/2)},
				{ID: "tpm:11", Detail: "is not one of them"},
			}})
		case strings.HasPrefix(r.URL.Path, "/v1/seal"):
			body, _ := io.ReadAll(r.Body)
			mu.Lock()
			list = append(list, path+"?"+r.URL.RawQuery+" "+string(body))
			mu.Unlock()
			if r.Method == http.MethodDelete && r.URL.Query().Get("force") == "" {
				return answer(http.StatusConflict,
					wire.Problem{RequestID: "1", Type: "members-stranded", Status: http.StatusConflict, Detail: "n2"})
			}
			w.WriteHeader(http.StatusNoContent)
			return true
		}
		return false
	}
	return at(cluster), func() []string {
		mu.Lock()
		defer mu.Unlock()
		return list
	}
}

func TestSealStatus(t *testing.T) {
	t.Parallel()
	sh, _ := clusterWithSealedNode(t)
	got := sh.run(t, "seal", "status")
	require.Zero(t, got.code, got.err)
	for _, want := range []string{
		"file:00", "n0, n1", "no: run keysteward seal add tpm:11",
		"current since 1970-01-01T00:00:00Z", "the seed, 39 imported keys",
		"960 imported keys", "unsealed", "no such file",
	} {
		require.Contains(t, got.out, want)
	}
	got = sh.run(t, "seal", "status", "-o", "json")
	var state admin.SealState
	require.NoError(t, json.Unmarshal([]byte(got.out), &state))
	require.EqualValues(t, 7, state.Revision)
	require.Len(t, state.Nodes, 3)
	require.Equal(t, admin.NodeUnsealed, state.Nodes[0].State)
	require.Equal(t, admin.NodeSealed, state.Nodes[2].State)
}

func TestSealVerify(t *testing.T) {
	t.Parallel()
	sh, _ := clusterWithSealedNode(t)
	got := sh.run(t, "seal", "verify")
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.out, "is not one of them")
	require.Contains(t, got.out, "no such file")
	require.Contains(t, got.err, "no usable key-encryption key found on ")
}

func TestSealAddRemoveAndRotate(t *testing.T) {
	t.Parallel()
	sh, changes := clusterWithSealedNode(t)
	for _, args := range []string{"rotate", "add tpm:11", "remove file:00 --force"} {
		got := sh.run(t, append([]string{"seal"}, strings.Fields(args)...)...)
		require.Zero(t, got.code, got.err)
		require.NotEmpty(t, got.out)
	}
	got := sh.run(t, "seal", "remove", "file:00")
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "members-stranded")
	require.Equal(t, []string{
		"POST /v1/seal/rotate? ", `POST /v1/seal/keys? {"id":"tpm:11"}`, "DELETE /v1/seal/keys/file:00?force=true ",
		"DELETE /v1/seal/keys/file:00? ",
	}, changes())
	for _, args := range []string{"add", "remove", "rotate x", "add a b"} {
		require.Equal(t, ExitUsage, sh.run(t, append([]string{"seal"}, strings.Fields(args)...)...).code, args)
	}
}

// Unreachable nodes are not shown as sealed.
func TestSealWithUnreachableNodes(t *testing.T) {
	t.Parallel()
	for name, answering := range map[string]int{"one answers": 1, "none answers": 0} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := clienttest.Start(t, 3)
			cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
				if !strings.HasPrefix(r.URL.Path, "/v1/seal") {
					return false
				}
				if node < answering {
					require.NoError(t, json.NewEncoder(w).Encode(wire.Seal{Node: "n", Revision: 1}))
					return true
				}
				w.WriteHeader(http.StatusForbidden)
				require.NoError(t,
					json.NewEncoder(w).Encode(wire.Problem{
						RequestID: "1",
						Type:      "forbidden",
						Status:    http.StatusForbidden,
						Detail:    "not you",
					}))
				return true
			}
			got := at(cluster).run(t, "seal", "status")
			if answering == 0 {
				require.Equal(t, ExitFailure, got.code)
				require.Contains(t, got.err, "not you")
				return
			}
			require.Zero(t, got.code, got.err)
			require.Contains(t, got.out, admin.NodeUnknown)
			require.NotContains(t, got.out, "  sealed")
		})
	}
}

func TestSealRemoveNamesBackupsThatNeedTheKey(t *testing.T) {
	t.Parallel()
	files := []wire.BackupFile{
		{Name: "both", Keys: []string{"file:new", "file:old"}},
		{Name: "only-old", Keys: []string{"file:old"}},
		{Name: "two-removed", Keys: []string{"file:old", "file:older"}},
		{Name: "only-older", Keys: []string{"file:older"}},
		{Name: "cut", Error: "backup is truncated"},
	}
	for name, test := range map[string]struct {
		backups  *wire.Backups
		wantText string
	}{
		"listed": {
			&wire.Backups{Scheduled: true, To: "/b", Files: &files},
			"in /b that still need file:old: 3 of 5\n  only-old\n  two-removed\n  cut (unknown: backup is truncated)\n",
		},
		"not listed": {
			&wire.Backups{Scheduled: true, FilesError: "access denied"},
			"cannot check the scheduled backups: access denied",
		},
		"not scheduled": {&wire.Backups{}, "on disks\nKeep file:old as long as"},
		"older server":  {nil, "cannot check the scheduled backups"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := clienttest.Start(t, 1)
			cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
				switch {
				case r.Method == http.MethodDelete:
					w.WriteHeader(http.StatusNoContent)
				case r.URL.Path == "/v1/seal":
					clienttest.Answer(w, wire.Seal{
						Node: "n",
						Keys: []wire.SealKey{{ID: "file:new", Wraps: true}, {ID: "file:older", Removed: true}},
					})
				case r.URL.Path != "/v1/backups":
					return false
				case test.backups == nil:
					clienttest.Problem(w, http.StatusBadRequest, "invalid-field", "files")
				default:
					clienttest.Answer(w, test.backups)
				}
				return true
			}
			got := at(cluster).run(t, "seal", "remove", "file:old")
			require.Zero(t, got.code, got.err)
			require.Contains(t, got.out, test.wantText)
		})
	}
}

func TestSealStatusCountsNoCredentialAsAnImportedKey(t *testing.T) {
	t.Parallel()
	sh := withEveryKind(t)
	require.Regexp(t, `\d secrets of logical clouds`, sh.run(t, "seal", "status").out)
	require.NotContains(t, sh.run(t, "seal", "status").out, "imported")
	require.Contains(t, sh.run(t, "seal", "status", "-o", "json").out, `"importedKeys": 0`)
}
