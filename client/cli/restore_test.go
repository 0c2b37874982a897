package cli

import (
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/restoreadvice"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
)

// writeAnswer writes an answer in JSON.
func writeAnswer(w io.Writer, what any) {
	if err := json.NewEncoder(w).Encode(what); err != nil {
		panic(err)
	}
}

func TestRestoreCommands(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	now := wire.Restore{Missing: []wire.RestoreMissing{}}
	var confirmed []string
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		switch r.Method + " " + r.URL.Path {
		case "GET /v1/restore":
			writeAnswer(w, now)
		case "POST /v1/restore/confirm":
			body, _ := io.ReadAll(r.Body)
			confirmed = append(confirmed, strings.TrimSpace(string(body)))
			if len(now.Missing) > 0 {
				w.Header().Set("Content-Type", "application/problem+json")
				w.WriteHeader(http.StatusConflict)
				writeAnswer(w, wire.Problem{
					RequestID: "1",
					Type:      "restore-incomplete",
					Title:     "not yet",
					Status:    409,
					Detail:    now.Missing[0].Detail,
				})
				return true
			}
			w.WriteHeader(http.StatusNoContent)
		case "POST /v1/tokens/00000000000000ff/confirm":
			writeAnswer(w, wire.Token{ID: "00000000000000ff", Name: "ci", Role: wire.TokenRoleViewer})
		default:
			return false
		}
		return true
	}
	sh := at(cluster)
	require.Equal(t, "no backup was restored\n", sh.run(t, "restore", "status").out)
	got := sh.run(t, "restore", "confirm", "--validators-stopped")
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "no such restore to confirm: no backup was restored")

	now = wire.Restore{
		Number:          2,
		Open:            true,
		By:              "root",
		BackupIndex:     77,
		BackupMade:      time.Unix(0, 0),
		At:              time.Unix(60, 0),
		Missing:         []wire.RestoreMissing{{Code: "account", Detail: "the next nonce is not known"}},
		RestingKeys:     3,
		AdoptedKeys:     1,
		SuspendedTokens: 2,
	}
	out := sh.run(t, "restore", "status").out
	for _, want := range []string{
		"RESTORED, NOT CONFIRMED", "index 77", "1970-01-01T00:00:00Z",
		"missing: the next nonce is not known", "3 keys in quarantine",
		"--all-adopted", "2 tokens suspended",
	} {
		require.Contains(t, out, want)
	}
	require.Equal(t, ExitUsage, sh.run(t, "restore", "confirm").code, "--validators-stopped is required")
	require.Equal(t, ExitFailure, sh.run(t, "restore", "confirm", "--validators-stopped", "--number", "1").code)
	require.Empty(t, confirmed)
	got = sh.run(t, "restore", "confirm", "--validators-stopped")
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "the next nonce is not known")
	now.Missing = nil
	require.Contains(t, sh.run(t, "restore", "status").out, "--validators-stopped")
	got = sh.run(t, "restore", "confirm", "--validators-stopped", "--no-deposits-made")
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.out, "restore 2 confirmed")
	require.JSONEq(t, `{"number":2,"validatorsStopped":true,"noDeposits":true,"holdDeposits":true}`, confirmed[1])
	now.Open = false
	now.ConfirmedBy = "ann"
	require.Contains(t, sh.run(t, "restore", "confirm", "--validators-stopped").out, "already confirmed by ann")
	require.Contains(t, sh.run(t, "restore", "status").out, "was confirmed by ann")

	require.Contains(t, sh.run(t, "tokens", "confirm", "00000000000000ff").out, "token 00000000000000ff (ci")
	require.Equal(t, ExitUsage, sh.run(t, "tokens", "confirm").code)
}

func TestRestoreStatusShowsPaymentsBeforeItOffersToResume(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	now := wire.Restore{
		Number: 1, Open: true,
		UnpaidOrders:       []wire.UnpaidOrder{{Pool: "acme", Keys: 3, AmountGwei: 32e9, WithdrawalAddress: "0x11"}},
		PodsWithPausedKeys: []wire.PodWithPausedKeys{{Namespace: "ns", Pod: "b", PodUID: "b-1", Keys: 2}},
	}
	var word wire.RestoreWord
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodPost {
			_ = json.NewDecoder(r.Body).Decode(&word)
		}
		writeAnswer(w, now)
		return true
	}
	sh := at(cluster)
	require.Regexp(t, `(?s)pod ns/b \(UID b-1\).*restore confirm`, sh.prints(t, "restore status"))
	require.Contains(t, sh.prints(t, "restore confirm --validators-stopped"), "payments are held")
	require.True(t, word.HoldDeposits)

	now.Open = false
	require.Equal(t, ExitFailure,
		sh.run(t, "restore", "confirm", "--validators-stopped", "--hold-deposits").code, "nothing is held")
	now.DepositsStopped = true
	now.HoldReasons = []string{"a reason"}
	require.Contains(t, sh.prints(t, "restore confirm --validators-stopped --hold-deposits"), "already confirmed")
	require.Regexp(t, `(?s)a reason.*pool acme, 3 deposits of 32 ETH.*0x11.*keysteward deposits resume`,
		sh.prints(t, "restore status"))
}

func TestConfirmingAllTokensLeavesOutExpiredOnes(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		switch r.Method + " " + r.URL.Path {
		case "GET /v1/tokens":
			writeAnswer(w, wire.TokenList{Tokens: []wire.Token{
				{ID: "aa", Suspended: true},
				{ID: "bb"},
				{ID: "cc", Suspended: true, Expired: true},
			}})
		case "POST /v1/tokens/aa/confirm":
			writeAnswer(w, wire.Token{ID: "aa"})
		default:
			return false
		}
		return true
	}
	sh := at(cluster)
	require.Regexp(t, "^token aa [^\n]* is active\n$", sh.prints(t, "tokens confirm --all"))
	require.Equal(t, ExitUsage, sh.run(t, "tokens", "confirm", "--all", "aa").code)
}

func TestRestoreConfirmWaitsUnlessKeysSignElsewhere(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		missing   wire.RestoreMissing
		code      int
		confirmed bool
	}{
		"the chain is not checked yet": {
			missing:   wire.RestoreMissing{Code: "liveness", Detail: "no epoch was read"},
			confirmed: true,
		},
		"a validator still runs": {
			missing: wire.RestoreMissing{Code: "liveness", Detail: "signs", KeysActive: true},
			code:    ExitFailure,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := clienttest.Start(t, 1)
			asked := 0
			confirmed := false
			cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
				if r.Method == http.MethodPost && asked <= 2 {
					w.Header().Set("Content-Type", "application/problem+json")
					w.WriteHeader(http.StatusConflict)
					writeAnswer(w, wire.Problem{
						RequestID: "1",
						Type:      "restore-incomplete",
						Title:     "not yet",
						Status:    http.StatusConflict,
					})
					return true
				}
				if r.Method == http.MethodPost {
					confirmed = true
					w.WriteHeader(http.StatusNoContent)
					return true
				}
				restore := wire.Restore{Number: 1, Open: true}
				asked++
				if asked <= 2 { // The command reads the restore once before it waits.
					restore.Missing = append(restore.Missing, c.missing)
				}
				writeAnswer(w, restore)
				return true
			}
			got := at(cluster).run(t, "restore", "confirm", "--validators-stopped", "--wait")
			require.Equal(t, c.code, got.code, got.err)
			require.Contains(t, got.err, c.missing.Detail)
			require.Equal(t, c.confirmed, confirmed)
		})
	}
}

func TestAcceptingAllLeavesATerminatedCloudDown(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	var changes []string
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		switch {
		case r.URL.Path == "/v1/restore":
			writeAnswer(w, wire.Restore{Number: 1, Disputes: []wire.RestoreChange{{
				Kind: wire.RestoredCloud, Name: "p/c", Action: "instantiate",
				Details: []string{restoreadvice.TerminatedSince},
			}}})
			return true
		case r.Method == http.MethodPost:
			changes = append(changes, r.URL.Path)
		}
		writeAnswer(w, wire.LogicalCloudStatus{State: wire.CloudStateTerminated})
		return true
	}
	got := at(cluster).run(t, "restore", "accept", "--all")
	require.Contains(t, got.out+got.err, "left out cloud p/c, which was terminated after the restore")
	require.Empty(t, changes)

	at(cluster).run(t, "restore", "accept", "p/c")
	require.Equal(t, []string{"/v2/projects/p/logical-clouds/c/instantiate"}, changes)
}

func TestAdviceToChooseFeeRecipientsCanBeFollowed(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	var accepted []wire.RestoreWord
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		var confirmation wire.RestoreWord
		switch {
		case json.NewDecoder(r.Body).Decode(&confirmation) != nil:
			writeAnswer(w, wire.Restore{Number: 1, Open: true, FeeRecipientsDiffer: true})
		case !confirmation.KeepFeeRecipients && !confirmation.RevertFeeRecipients:
			advice := restoreadvice.Undecided([]string{"acme"}, confirmation)
			clienttest.Problem(w, http.StatusConflict, "wrong-state", advice)
		default:
			accepted = append(accepted, confirmation)
			w.WriteHeader(http.StatusNoContent)
		}
		return true
	}
	sh := at(cluster)
	got := sh.run(t, "restore", "confirm", "--validators-stopped", "--wait", "--hold-deposits")
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "fee recipient of pool acme is disputed")
	require.Equal(t, ExitUsage, sh.run(t, "restore", "confirm", "--validators-stopped",
		"--keep-fee-recipients", "--revert-fee-recipients").code)
	require.Empty(t, accepted)

	for _, advice := range regexp.MustCompile(`"keysteward ([^"]+)"`).FindAllStringSubmatch(got.err, -1) {
		sh.prints(t, advice[1])
	}
	require.Equal(t, []wire.RestoreWord{
		{Number: 1, ValidatorsStopped: true, HoldDeposits: true, KeepFeeRecipients: true},
		{Number: 1, ValidatorsStopped: true, HoldDeposits: true, RevertFeeRecipients: true},
	}, accepted)
}

func TestStoredBackupsAreListedAndRestored(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	files := []wire.BackupFile{
		{Name: "whole", ClusterID: "lost", Bytes: 2e6, ValidatorKeys: 16, Keys: []string{"kek-1"}},
		{Name: "damaged", Error: "not a backup"},
		{Name: "early", MadeAt: time.Now().Add(time.Hour)},
	}
	var restored []string
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		switch {
		case r.URL.RequestURI() == "/v1/backups?allClusters=true":
			writeAnswer(w, wire.Backups{Scheduled: true, Files: &files})
		case r.Method == http.MethodPost:
			restored = append(restored, r.URL.Path)
			writeAnswer(w, wire.RestoredBackup{ClusterID: "lost"})
		default:
			return false
		}
		return true
	}
	sh := at(cluster)
	require.Regexp(t, `whole +2.0 MB +16 +0 +kek-1\ndamaged .* unknown: not a backup`, sh.prints(t, "backup list"))
	require.Contains(t, sh.prints(t, "backup list"), "early is dated in the future")
	for name, cause := range map[string]string{"damaged": "not a backup", "missing": "see keysteward backup list"} {
		got := sh.run(t, "restore", "--stored", name, "--yes")
		require.Equal(t, ExitFailure, got.code)
		require.Contains(t, got.err, cause)
	}
	got := sh.run(t, "restore", "--stored", "whole", "--yes")
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.err, "Its ID becomes lost")
	require.Equal(t, []string{"/v1/backups/whole/restore"}, restored)
}

func TestRestoreDryRunOnlyShowsTheChanges(t *testing.T) {
	t.Parallel()
	file, _ := backupFile(t)
	cluster, sent, query := restores(t, func(w http.ResponseWriter) {
		_ = json.NewEncoder(w).Encode(wire.RestoredBackup{
			SubmittedExits: &[]string{"0xab"},
			Changes: &[]wire.RestoreChange{
				{Operation: "change", Kind: "pool", Name: "acme", Details: []string{"maxKeys: 2 -> 1"}},
				{Operation: wire.RestoreDispute, Kind: "cloud", Name: "shop/web"},
			},
		})
	})
	got := at(cluster).run(t, "restore", writeFile(t, string(file)), "--dry-run")
	require.Zero(t, got.code, got.err)
	require.Equal(t, `Not undone: the submitted exit of key 0xab. The cluster keeps sending it until the chain shows it.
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
			status := wire.Restore{
				Number:   1,
				Disputes: []wire.RestoreChange{{Operation: wire.RestoreDispute, Kind: kind, Name: "x"}},
			}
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
