package cli

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
)

// changingCluster is a fake cluster that accepts every change of members. Its newest is m1.
type changingCluster struct {
	statefulSet bool
	// keys are the key-encryption keys. If there are none, a request for them hangs.
	keys []wire.SealKey
}

func (f changingCluster) start(t *testing.T) shell {
	t.Helper()
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		var answer any
		switch r.Method + " " + r.URL.Path {
		case "GET /v1/cluster":
			answer = wire.Cluster{
				ClusterID: clienttest.ClusterID, Leader: "n1-01", StatefulSet: f.statefulSet,
				Nodes: []wire.Node{
					{ID: "n1-01", Raft: "n1:8300", Voter: true, API: cluster.URLs()[0]},
					{ID: "n2-02", Raft: "n2:8300", Voter: true},
					{ID: "m1-03", Raft: "m1:8300", Voter: true, API: "http://127.0.0.1:1", Sealed: true},
				},
			}
		case "GET /v1/seal":
			if f.keys == nil {
				<-r.Context().Done()
			}
			answer = wire.Seal{Keys: f.keys}
		case "POST /v1/cluster/members":
			answer = wire.Member{ID: "m1-03", Raft: "m1:8300"}
		case "DELETE /v1/cluster/members/n2-02":
			w.WriteHeader(http.StatusNoContent)
			return true
		default:
			return false
		}
		_ = json.NewEncoder(w).Encode(answer) //nolint:errchkjson // the command may have given up
		return true
	}
	return at(cluster)
}

func TestChangesOfMembersEndWithAdvice(t *testing.T) {
	t.Parallel()
	const (
		join         = "cluster join m1:8300"
		remove       = "cluster remove n2"
		afterJoin    = " --peers m1=m1:8300,n1=n1:8300,n2=n2:8300\n"
		afterRemoval = " --peers m1=m1:8300,n1=n1:8300\n"
		retire       = "disable its service before you delete its data folder"
		proxies      = "--signer of every signer-proxy to the remaining members: m1, n1."
	)
	tpms := changingCluster{keys: []wire.SealKey{
		{ID: "file:0f", Kind: "file", Wraps: true},
		{ID: "tpm:01", Kind: "tpm", Wraps: true, Nodes: []string{"n1-01"}},
		{ID: "tpm:02", Kind: "tpm", Wraps: true, Nodes: []string{"n2-02"}},
		{ID: "tpm:03", Kind: "tpm", Nodes: []string{"m1-03"}},
	}}
	shared := []wire.SealKey{{ID: "file:0f", Kind: "file", Wraps: true, Nodes: []string{"n1-01", "n2-02", "m1-03"}}}
	otherFile := changingCluster{keys: []wire.SealKey{
		{ID: "file:0f", Kind: "file", Wraps: true, Nodes: []string{"n1-01", "n2-02"}},
		{ID: "file:03", Kind: "file", Nodes: []string{"m1-03"}},
	}}
	for name, test := range map[string]struct {
		cluster changingCluster
		command string
		// lines has a part of each line of standard error.
		lines []string
	}{
		"join":                 {changingCluster{keys: shared}, join, []string{afterJoin}},
		"join without waiting": {changingCluster{keys: shared}, join + " --no-wait", []string{afterJoin}},
		"join with a new TPM":  {tpms, join, []string{"machine, then run: keysteward seal add tpm:03\n", afterJoin}},
		"join with a new file": {otherFile, join, []string{"then run: keysteward seal add file:03", afterJoin}},
		"join, and keys hang":  {changingCluster{}, join, []string{"keysteward seal add", afterJoin}},
		"remove":               {changingCluster{keys: shared}, remove, []string{retire, proxies, afterRemoval}},
		"remove a TPM":         {tpms, remove, []string{"seal remove tpm:02\n", retire, proxies, afterRemoval}},
		"remove, and keys hang": {
			changingCluster{}, remove, []string{"keysteward seal list", retire, proxies, afterRemoval},
		},
		"remove a pod":   {changingCluster{keys: shared, statefulSet: true}, remove, []string{"keep their flags"}},
		"remove quietly": {tpms, remove + " --quiet", nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got := test.cluster.start(t).run(t, strings.Fields(test.command)...)
			require.Zero(t, got.code, got.err)
			require.LessOrEqual(t, strings.Count(got.out, "\n"), 1, "scripts read this line: %s", got.out)
			lines := strings.SplitAfter(got.err, "\n")
			require.Len(t, lines, len(test.lines)+1, got.err)
			for i, part := range test.lines {
				require.Contains(t, lines[i], part)
			}
		})
	}
	require.JSONEq(t, `{"removed":"n2-02"}`, tpms.start(t).prints(t, remove+" --output json"))
}
