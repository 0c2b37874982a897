package cli

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
)

func TestPoolShowsTheResultsOfItsPods(t *testing.T) {
	t.Parallel()
	for want, results := range map[string]*wire.PodResults{
		`results are unknown`:  nil,
		`ns/a +not known yet `: {Votes: 9},
		`ns/a +none known `:    {BlocksDue: 1, BlocksSigned: 1, BlocksLanded: 1},
		`SOLE KEYS\nns/a +not known yet +0\nNo results from the chain yet.*--beacon-api`: {},
		`(?s)ns/a +lost-block; goes last +2 +unknown +3 of 4 +0 of 1 +unknown +7 of 9.*Before you stop it`: {
			Faults: []string{"lost-block"}, GoesLast: true, SoleKeys: 2, BlocksDue: 4, BlocksAsked: 3, BlocksSigned: 1, Votes: 9, WrongHead: 2,
		},
	} {
		pool := wire.Pool{Name: "lido", Pods: []wire.PoolPod{{Namespace: "ns", Pod: "a", Results: results}}}
		pool.Spec.Shared.Copies = 2
		cluster := clienttest.Start(t, 1)
		cluster.Intercept = func(_ int, w http.ResponseWriter, _ *http.Request) bool {
			clienttest.Answer(w, pool)
			return true
		}
		require.Regexp(t, want, at(cluster).prints(t, "pools get lido"))
	}
}
