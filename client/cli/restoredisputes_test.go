package cli

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
)

func TestRestoreDryRunOnlyShowsTheChanges(t *testing.T) {
	t.Parallel()
	file, _ := backupFile(t)
	cluster, sent, query := restores(t, func(w http.ResponseWriter) {
		_ = json.NewEncoder(w).Encode(wire.RestoredBackup{SubmittedExits: &[]string{"0xab"}, Changes: &[]wire.RestoreChange{
			{Operation: "change", Kind: "pool", Name: "acme", Details: []string{"maxKeys: 2 -> 1"}},
			{Operation: wire.RestoreDispute, Kind: "cloud", Name: "shop/web"},
		}})
	})
	got := at(cluster).run(t, "restore", writeFile(t, string(file)), "--dry-run")
	require.Zero(t, got.code, got.err)
	require.Equal(t, `Not undone: the submitted exit of key 0xab, which is sent until the chain shows it.
pools, clouds, tokens and key-encryption keys:
  ~ pool acme
      maxKeys: 2 -> 1
  ! disputed: cloud shop/web
dry run: nothing was changed
`, got.out)
	require.Empty(t, *sent)
	require.Contains(t, *query, "dryRun=true")
}

func TestRestoreStatusHasAStepForEveryDispute(t *testing.T) {
	t.Parallel()
	for kind, step := range map[string]string{
		wire.RestoredPool: "keysteward restore accept", wire.RestoredCloud: "keysteward restore accept",
		wire.RestoredToken: "keysteward tokens revoke", wire.RestoredKEK: "keysteward seal add",
	} {
		cluster := clienttest.Start(t, 1)
		cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
			status := wire.Restore{Number: 1, Disputes: []wire.RestoreChange{{Operation: wire.RestoreDispute, Kind: kind, Name: "x"}}}
			return r.URL.Path == "/v1/restore" && json.NewEncoder(w).Encode(status) == nil
		}
		got := at(cluster).run(t, "restore", "status")
		require.Contains(t, got.out, "disputed: "+kind+" x")
		require.Contains(t, got.out, step)
		require.NotContains(t, got.out, "nothing is left to do")
	}
}

func TestRestoreStatusAsksForAFeeRecipientOfUnknownAge(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		status := wire.Restore{Number: 2, Open: true, UnorderedFeeRecipients: []string{"acme"}}
		return r.URL.Path == "/v1/restore" && json.NewEncoder(w).Encode(status) == nil
	}
	got := at(cluster).run(t, "restore", "status")
	require.Regexp(t, `next: keysteward apply -f FILE\s+\(choose the fee recipient of pool acme`, got.out)
	require.NotContains(t, got.out, "--keep-fee-recipients")
}
