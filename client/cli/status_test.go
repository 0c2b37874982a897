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
	"github.com/keysteward/keysteward/node/test/porttest"
)

// withOverviews returns a cluster whose nodes give these answers. Package cluster/test/scenarios
// tests real ones.
func withOverviews(t *testing.T, overviews ...wire.Overview) *clienttest.Cluster {
	t.Helper()
	cluster := clienttest.Start(t, len(overviews))
	cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/v1/overview" {
			clienttest.Answer(w, overviews[node])
		}
		return r.URL.Path == "/v1/overview"
	}
	return cluster
}

func troubledOverview() wire.Overview {
	now := time.Date(2027, 1, 15, 8, 0, 0, 0, time.UTC)
	waits := wire.AttentionItem{Code: "pod-waiting", Severity: wire.SeverityWarning, Title: "A pod\x1b[2J waits"}
	return wire.Overview{
		At: now, Network: "hoodi", Node: "b", AgeMs: 9000,
		Attention: wire.Attention{Total: 30, Items: []wire.AttentionItem{{
			Code:     "deposits-stopped",
			Severity: wire.SeverityCritical,
			Title:    "Deposits are stopped",
			Since:    now.Add(-time.Hour),
			Text: "Another party used the account before the deposit for 0x" +
				strings.Repeat("ab", 48) + " was included.",
			Action:  "Check it, then resume.",
			Command: "keysteward deposits resume",
		}, waits, waits, waits, waits}},
		Cluster: wire.ClusterFigures{
			Leader: "a", Term: 4, Leaders: []wire.Leadership{{Node: "a", Since: now.Add(-72 * time.Hour)}},
			Members: []wire.MemberFigures{
				{ID: "a", Name: "ks-0", State: wire.MemberStateLeader},
				{ID: "b", Name: "ks-1", State: wire.MemberStateLagging, Lag: 12480},
				{ID: "c", Name: "ks-2", State: wire.MemberStateUnreachable, Heard: now.Add(-time.Minute)},
			},
		},
		Keys: wire.KeyFigures{
			Counts: map[string]int64{"held": 148, "resting": 4}, Pods: 37, WaitingPods: 29,
			Namespaces: []wire.NamespaceFigures{{Name: "core", Keys: 100}, {Name: "test", Keys: 48}},
		},
		Deposits: wire.DepositFigures{
			Pending: 6,
			Counts:  map[string]int64{"planned": 4, "mined": 2},
			Waiting: wire.Reason{Code: "fee", Detail: "the fee is too high"},
		},
		Money:  wire.Money{Account: "0x1", LeftWei: "9199000000000000000"},
		Duties: wire.Duties{Signed: 33288, Missed: 12, Hours: make([]wire.DutyHour, 24)},
		Clouds: wire.CloudFigures{Counts: map[string]int64{"Instantiated": 4}, Kubeconfigs: 12, Ready: 11},
	}
}

func TestStatusNeedsAttention(t *testing.T) {
	t.Parallel()
	sh := loggedIn(t, withOverviews(t, troubledOverview()))
	got := sh.run(t, "status", "--context", "prod")
	require.Equal(t, ExitFailure, got.code)
	require.Empty(t, got.err)
	golden(t, "status.golden", got.out)
	requireFits(t, got.out, 80)
	require.Equal(t, 4, strings.Count(sh.run(t, "status", "-o", "wide").out, "WARNING"))

	var decoded wire.Overview
	asJSON := sh.run(t, "status", "-o", "json")
	require.Equal(t, ExitFailure, asJSON.code)
	require.NoError(t, json.Unmarshal([]byte(asJSON.out), &decoded))
	require.Equal(t, troubledOverview(), decoded)
	require.Equal(t, ExitFailure, sh.watch(t, "status -w", "attention").interrupt().code)

	sh.columns = 80
	require.Contains(t, sh.run(t, "status").out, "\x1b[1;31mCRITICAL")
	sh.env["NO_COLOR"] = "1"
	require.Equal(t, got, sh.run(t, "status", "--context", "prod"))
}

func TestStatusPrefersANodeWithALeader(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		disconnected := wire.Overview{Attention: wire.Attention{Total: 1}}
		sh := at(withOverviews(t, disconnected, wire.Overview{Cluster: wire.ClusterFigures{Leader: "a"}}))
		require.Contains(t, sh.prints(t, "status"), "Healthy")
		require.Empty(t, sh.prints(t, "status --quiet"))
		require.Contains(t, at(withOverviews(t, disconnected)).run(t, "status", "--quiet").out, "no leader")
		sh.rejects(t, "status --timeout 200ms --server "+closedPort(t), ExitUnknown, "no server could answer")
	})
}

func TestStatusDoesNotCallANewFailureHealthy(t *testing.T) {
	t.Parallel()
	o := troubledOverview()
	o.Attention = wire.Attention{}
	require.Contains(t, at(withOverviews(t, o)).prints(t, "status"), "Not all nodes are ready")
}

func TestStatusNamesTheNodeThatAnswered(t *testing.T) {
	t.Parallel()
	cluster := withOverviews(t, wire.Overview{}, troubledOverview())
	cluster.Lead(1)
	cluster.Kill(0)
	got := at(cluster).run(t, "status")
	require.Contains(t, got.out, "(answered by ks-1, hoodi, leader ks-0)")
}

var validatorTerms = regexp.MustCompile(
	`(?i)validator|\bkeys?\b|keystore|deposit|\bpods?\b|pool|quarantine|assignments`)

func TestStatusShowsOnlyWhatIsInUse(t *testing.T) {
	t.Parallel()
	o := wire.Overview{Cluster: wire.ClusterFigures{Leader: "a"}, Clouds: troubledOverview().Clouds}
	require.Regexp(t, `(?s)Keys.*Deposits.*Clouds`, at(withOverviews(t, o)).prints(t, "status"),
		"as with an older server")

	o.Unused = wire.Unused{Validators: true}
	out := at(withOverviews(t, o)).prints(t, "status")
	require.Equal(t, []string{"validator"}, validatorTerms.FindAllString(out, -1), out)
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
			writeAnswer(w, wire.Restore{
				Number:          1,
				Open:            true,
				CanHoldDeposits: true,
				WaitEndsAt:      time.Now(),
				Unused:          wire.Unused{Validators: true},
			})
		case "PUT /v1/snapshot":
			writeAnswer(w, wire.RestoredBackup{Number: 1, Changes: &[]wire.RestoreChange{}})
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
	require.NotRegexp(t, validatorTerms, strings.ReplaceAll(all, "key-encryption keys", ""))
	require.Regexp(t, `(?s): 3 clouds\n.*next: keysteward restore confirm\n.*restore 1 confirmed`, all)
	require.Equal(t, wire.RestoreWord{Number: 1, ValidatorsStopped: true, HoldDeposits: true}, word)

	withKeys, _ := backupFile(t)
	require.Regexp(t, `(?s)9 keys.*keys are in quarantine`,
		sh.run(t, "restore", writeFile(t, string(withKeys)), "--yes").err)
}
