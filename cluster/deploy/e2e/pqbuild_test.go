//go:build e2e

package e2e

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// pqKeysBuilt runs the example of the Indexed Job with pruned keys, as the manual says.
func pqKeysBuilt(t *testing.T, s *kubeCluster) {
	t.Helper()
	before := s.awaitAgreement(t)
	plan := s.planFor(t, before)
	planFile := s.access("plan.json")
	require.NoError(t, os.WriteFile(planFile, plan.Encode(), 0o600))
	s.keysteward(t, "tokens", "create", "pq-build", "--role", "admin", "--out", s.access("token"))
	s.kubectl(t, "create", "secret", "generic", "pq-build", "-n", system,
		"--from-file="+s.access("token"), "--from-file="+s.access("ca.crt"))
	s.kubectl(t, "create", "configmap", "pq-build", "-n", system, "--from-file="+planFile)
	s.kubectl(t, "apply", "-k", "cluster/deploy/e2e/testdata/pqbuild")
	_, err := s.try(t.Context(), "", "bin/tools/kubectl",
		"wait", "--for=condition=Complete", "job/pq-build", "-n", system, "--timeout=110s")
	logs, logsErr := s.try(t.Context(), "", "bin/tools/kubectl",
		"logs", "-n", system, "-l", "app.kubernetes.io/name=pq-build", "--tail=20", "--prefix")
	require.NoError(t, err, "%s %v", logs, logsErr)
	require.NoError(t, logsErr)
	require.Equal(t, len(plan.Entries), strings.Count(logs, "stored key "), "each key is built once: %s", logs)

	var again struct {
		Built, Skipped           []string
		UploadedCaches, NotBuilt int
	}
	out := s.keysteward(t, "pq", "build", planFile, "--leaves", "1024", "--out", s.access("pq-build"),
		"--output", "json")
	require.NoError(t, json.Unmarshal([]byte(out), &again))
	require.Len(t, again.Skipped, len(plan.Entries), out)
	require.Zero(t, len(again.Built)+again.UploadedCaches+again.NotBuilt, out)
	s.kubectl(t, "delete", "-k", "cluster/deploy/e2e/testdata/pqbuild", "--cascade=foreground")
	require.Equal(t, before, s.awaitAgreement(t))
}

// planFor gives a key to each validator of these pods. The command for plans would need a beacon
// node, which this cluster lacks.
func (s *kubeCluster) planFor(t *testing.T, keysOfPods map[string][]string) pqfile.Plan {
	t.Helper()
	var deposits wire.DepositPage
	require.NoError(t, json.Unmarshal([]byte(s.keysteward(t, "deposits", "list", "--output", "json")), &deposits))
	require.NotEmpty(t, deposits.Deposits)
	plan := pqfile.Plan{ChainID: uint64(deposits.Deposits[0].ChainID)}
	var page wire.KeyPage
	require.NoError(t, json.Unmarshal([]byte(s.keysteward(t, "keys", "list", "--output", "json")), &page))
	accounts := make(map[string]uint64)
	for _, key := range page.Keys {
		accounts[key.Pubkey] = uint64(key.Index)
	}
	for _, keys := range keysOfPods {
		for _, key := range keys {
			pubkey, err := validator.ParsePublicKey(key)
			require.NoError(t, err)
			require.Contains(t, accounts, key)
			plan.Entries = append(plan.Entries, pqfile.Entry{Pubkey: pubkey, Account: accounts[key]})
		}
	}
	require.NotEmpty(t, plan.Entries)
	return plan
}
