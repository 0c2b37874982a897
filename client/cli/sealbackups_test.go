package cli

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
)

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
		backups *wire.Backups
		says    string
	}{
		"listed": {
			&wire.Backups{Scheduled: true, To: "/b", Files: &files},
			"in /b that still need file:old: 3 of 5\n  only-old\n  two-removed\n  cut (unknown: backup is truncated)\n",
		},
		"not listed":    {&wire.Backups{Scheduled: true, FilesError: "access denied"}, "cannot check the scheduled backups: access denied"},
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
					clienttest.Answer(w, wire.Seal{Node: "n", Keys: []wire.SealKey{{ID: "file:new", Wraps: true}, {ID: "file:older", Removed: true}}})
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
			require.Contains(t, got.out, test.says)
		})
	}
}
