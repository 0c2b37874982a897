package cli

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// registrar answers the routes of pq register, for plans of consolidations. A validator's owner is
// the third byte of its key.
type registrar struct {
	mu sync.Mutex
	// issued has the entries of each call that was no dry run.
	issued          [][]wire.PQPlanEntry
	refused, failed string
	// lies makes the calldata name another target.
	lies bool
}

func sourceKey(n int, owner byte) validator.PublicKey {
	return validator.PublicKey{byte(n), byte(n >> 8), owner}
}

func ownerOfSource(key validator.PublicKey) string { return fmt.Sprintf("0x%040x", key[2]) }

// withRegistrar writes a plan in which each owner has this many sources of one target.
func withRegistrar(t *testing.T, owners byte, sources int) (sh shell, r *registrar, folder string) {
	t.Helper()
	plan := pqfile.Plan{ChainID: 1337}
	for n := range sources {
		for owner := range owners {
			target := sourceKey(0, owner+1)
			plan.Entries = append(plan.Entries, pqfile.Entry{Pubkey: sourceKey(n+1, owner+1), Target: &target})
		}
	}
	folder = t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(folder, "plan.json"), plan.Encode(), 0o600))
	r = &registrar{}
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = r.intercept
	return at(cluster), r, folder
}

func (r *registrar) intercept(_ int, w http.ResponseWriter, request *http.Request) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if id, isChange := strings.CutPrefix(request.URL.Path, "/v1/stake-changes/"); isChange {
		change := wire.StakeChange{ID: id, State: wire.StakeChangeStateFinal}
		if id == r.failed {
			change.State, change.Reason = wire.StakeChangeStateFailed, "the transaction reverted"
		}
		clienttest.Answer(w, change)
		return true
	}
	if request.URL.Path != "/v1/pq/requests" {
		return false
	}
	var body wire.PQRegistration
	_ = json.NewDecoder(request.Body).Decode(&body)
	if !request.URL.Query().Has("dryRun") {
		r.issued = append(r.issued, body.Plan.Entries)
	}
	answer := wire.PQRequests{Contract: "0xc0"}
	for _, e := range body.Plan.Entries {
		answer.Requests = append(answer.Requests, r.resultOf(e))
	}
	clienttest.Answer(w, answer)
	return true
}

func (r *registrar) resultOf(e wire.PQPlanEntry) wire.PQRequestResult {
	if e.Pubkey == r.refused {
		return wire.PQRequestResult{Pubkey: e.Pubkey, Outcome: wire.PQOutcomeRefused, Reason: "it is slashed"}
	}
	source, _ := validator.ParsePublicKey(e.Pubkey)
	target, _ := validator.ParsePublicKey(e.Target)
	if r.lies {
		target[9]++
	}
	request := pqfile.Request{Pubkey: source, Target: &target}
	return wire.PQRequestResult{
		Pubkey: e.Pubkey, Target: e.Target, Owner: ownerOfSource(source), Outcome: wire.PQOutcomeIssued,
		Calldata: fmt.Sprintf("%#x", request.Calldata()), StakeChange: e.Pubkey,
	}
}

func TestRegisterWritesAFileForEachOwner(t *testing.T) {
	t.Parallel()
	sh, r, folder := withRegistrar(t, 3, 400)
	r.refused = sourceKey(1, 1).String()
	args := []string{"pq", "register", filepath.Join(folder, "plan.json"), "--out", filepath.Join(folder, "r.json")}
	got := sh.run(t, args...)
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "key "+r.refused+": it is slashed")
	require.Contains(t, got.err, "1199 validators for good")
	require.Contains(t, got.out, "contract: 0xc0")
	require.Len(t, r.issued, 2)
	require.Len(t, r.issued[1], 399, "a target's sources stay together")
	for name, want := range map[string]int{
		"r.json": 1199,
		"r-" + ownerOfSource(sourceKey(0, 1)) + ".json": 399,
		"r-" + ownerOfSource(sourceKey(0, 3)) + ".json": 400,
	} {
		content, err := os.ReadFile(filepath.Join(folder, name))
		require.NoError(t, err)
		require.Contains(t, got.out, fmt.Sprintf("SHA-256 %x", sha256.Sum256(content)))
		file, err := pqfile.ParseRequests(content)
		require.NoError(t, err)
		require.Len(t, file.Entries, want)
	}
	require.Equal(t, got.out, sh.run(t, args...).out, "a second run accepts its own files")
}

func TestRegisterIssuesNothingForAFileThatItCannotWrite(t *testing.T) {
	t.Parallel()
	sh, r, folder := withRegistrar(t, 1, 1)
	register := "pq register " + filepath.Join(folder, "plan.json") + " --out "
	sh.rejects(t, register+filepath.Join(folder, "plan.json"), ExitFailure, "exists")
	sh.rejects(t, register+filepath.Join(folder, "missing", "r.json"), ExitFailure, "cannot write")
	sh.rejects(t, register+"r.json --wait", ExitUsage, "sends nothing")
	require.Empty(t, r.issued)
	r.lies = true
	sh.rejects(t, register+filepath.Join(folder, "r.json"), ExitFailure, "differs from the plan")
	require.NoFileExists(t, filepath.Join(folder, "r.json"))
}

func TestRegisterAsksBeforeTheFundingAccountSends(t *testing.T) {
	t.Parallel()
	sh, r, folder := withRegistrar(t, 1, 2)
	register := "pq register " + filepath.Join(folder, "plan.json")
	sh.rejects(t, register, ExitFailure, "--yes")
	require.Empty(t, r.issued)
	sh.stdin = strings.NewReader("send\n")
	got := sh.run(t, strings.Fields(register)...)
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.err, "0 registrations and 2 consolidations to 0xc0")
	require.Len(t, r.issued, 1)
	r.failed = sourceKey(2, 1).String()
	sh.rejects(t, register+" --yes --wait", ExitFailure, "key "+r.failed+": the transaction reverted")
}
