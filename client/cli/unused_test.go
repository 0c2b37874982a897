package cli

import (
	"bytes"
	"encoding/json"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/backup"
)

var wordsOfValidators = regexp.MustCompile(`(?i)validator|\bkeys?\b|keystore|deposit|\bpods?\b|pool|quarantine|assignments`)

func TestStatusShowsOnlyWhatIsInUse(t *testing.T) {
	t.Parallel()
	o := wire.Overview{Cluster: wire.ClusterFigures{Leader: "a"}, Clouds: troubledOverview().Clouds}
	require.Regexp(t, `(?s)Keys.*Deposits.*Clouds`, at(withOverviews(t, o)).prints(t, "status"), "as with an older server")

	o.Unused = wire.Unused{Validators: true}
	out := at(withOverviews(t, o)).prints(t, "status")
	require.Equal(t, []string{"validator"}, wordsOfValidators.FindAllString(out, -1), out)
	require.Contains(t, out, "keysteward get clouds")
	requireFits(t, out, 80)

	for _, o.Unused = range []wire.Unused{{Clouds: true}, {Clouds: true, Validators: true}} {
		require.NotContains(t, strings.ToLower(at(withOverviews(t, o)).prints(t, "status")), "cloud")
	}
}

func TestStatusBeginsWithAnOutage(t *testing.T) {
	t.Parallel()
	o := troubledOverview()
	o.Outage = "No majority: nothing is signed or allocated"
	got := at(withOverviews(t, o)).run(t, "status")
	require.Equal(t, ExitFailure, got.code)
	require.True(t, strings.HasPrefix(got.out, o.Outage), got.out)
}

func backupOfClouds(t *testing.T) string {
	t.Helper()
	_, m := backupFile(t)
	m.Counts = backup.Counts{Clouds: 3}
	key, err := backup.NewKey(bytes.Repeat([]byte{1}, 32), m.ClusterID, m.FileID)
	require.NoError(t, err)
	var file bytes.Buffer
	w, err := backup.NewWriter(&file, key, m)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return writeFile(t, file.String())
}

func TestRestoreWithoutValidatorsSaysNothingOfThem(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	var word wire.RestoreWord
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		switch r.Method + " " + r.URL.Path {
		case "GET /v1/restore":
			tell(w, wire.Restore{Number: 1, Open: true, CanHoldDeposits: true, WaitEndsAt: time.Now(), Unused: wire.Unused{Validators: true}})
		case "PUT /v1/snapshot":
			tell(w, wire.RestoredBackup{Number: 1, Changes: &[]wire.RestoreChange{}})
		case "POST /v1/restore/confirm":
			_ = json.NewDecoder(r.Body).Decode(&word)
			w.WriteHeader(http.StatusNoContent)
		default:
			return false
		}
		return true
	}
	sh := at(cluster)
	got := sh.run(t, "restore", backupOfClouds(t), "--yes")
	require.Zero(t, got.code, got.err)
	all := got.err + got.out + sh.prints(t, "restore status") + sh.prints(t, "restore confirm")
	require.NotRegexp(t, wordsOfValidators, strings.ReplaceAll(all, "key-encryption keys", ""))
	require.Regexp(t, `(?s): 3 clouds\n.*next: keysteward restore confirm\n.*restore 1 confirmed`, all)
	require.Equal(t, wire.RestoreWord{Number: 1, ValidatorsStopped: true}, word)

	withKeys, _ := backupFile(t)
	require.Regexp(t, `(?s)9 keys.*keys are in quarantine`, sh.run(t, "restore", writeFile(t, string(withKeys)), "--yes").err)
}
