package cli

import (
	"encoding/json"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/ethereum/pq"
)

func TestPQListShowsAGlanceUnlessMoreIsAskedFor(t *testing.T) {
	t.Parallel()
	require.Equal(t, kit.Each(pq.States, func(s pq.State) string { return string(s) }), kit.PQStates)
	cluster, sh := withPool(t)
	require.Equal(t, "No validators.\n", sh.prints(t, "pq list"))
	keys := paidKeys(t, cluster, 22)

	glance := sh.prints(t, "pq list")
	require.Contains(t, glance, "Pool acme: 0 of 22 validators ready; cannot-take-part 22\n")
	require.Contains(t, glance, keys[19])
	require.NotContains(t, glance, keys[20])
	require.Contains(t, glance, "2 more are missing")
	require.Contains(t, glance, "wait until its deposit has left the queue")
	for _, flag := range []string{
		"--all", "--missing", "--state cannot-take-part", "-o wide", "-o yaml", "--no-headers",
	} {
		require.Contains(t, sh.prints(t, "pq list "+flag), keys[21], flag)
	}
	require.Equal(t, keys, strings.Fields(sh.prints(t, "pq list -o name")))
	require.Empty(t, sh.prints(t, "pq list --state registered -o name"))
	require.Empty(t, sh.prints(t, "pq list --pool default -o name"))
	for _, mistake := range []string{"--all --missing", "--state done", "--pool typo"} {
		require.NotZero(t, sh.run(t, strings.Fields("pq list "+mistake)...).code, mistake)
	}
}

func TestPQListRefreshesFirstAndJoinsPages(t *testing.T) {
	t.Parallel()
	cluster, sh := withPool(t)
	var refreshed atomic.Bool
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		switch {
		case r.URL.Path == "/v1/pq/refresh":
			refreshed.Store(true)
			w.WriteHeader(http.StatusNoContent)
		case r.URL.Path != "/v1/pq/validators" || !refreshed.Load():
			return false
		case r.URL.Query().Has("cursor"):
			clienttest.Answer(w, wire.PQValidatorPage{Validators: []wire.PQValidator{{Pubkey: "0x02"}}})
		default:
			clienttest.Answer(w, wire.PQValidatorPage{
				Validators: []wire.PQValidator{{Pubkey: "0x01"}}, Pools: []wire.PQPoolCounts{{Ready: 2}},
				NextCursor: "0x01",
			})
		}
		return true
	}
	var list wire.PQValidatorPage
	require.NoError(t, json.Unmarshal([]byte(sh.prints(t, "pq list --refresh -o json")), &list))
	require.Equal(t, wire.PQValidatorPage{
		Validators: []wire.PQValidator{{Pubkey: "0x01"}, {Pubkey: "0x02"}}, Pools: []wire.PQPoolCounts{{Ready: 2}},
	}, list)
}

func TestStatusAndKeysShowSayWhereValidatorsStand(t *testing.T) {
	t.Parallel()
	cluster, sh := withPool(t)
	key := paidKeys(t, cluster, 1)[0]
	require.NotContains(t, sh.prints(t, "keys show "+key)+sh.run(t, "status").out, "Izar")
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		switch r.URL.Path {
		case "/v1/keys/" + key:
			clienttest.Answer(w, wire.Key{Pubkey: key, PostQuantum: wire.PQValidator{
				State: wire.PQStateSent, Target: "0x77",
				Problem: wire.PQProblem{Code: "c", Text: "wrong", Action: "fix it"},
			}})
		case "/v1/overview":
			clienttest.Answer(w, wire.Overview{PostQuantum: []wire.PQPoolCounts{
				{Ready: 1, States: map[string]int64{"registered": 1}},
				{Missing: 2, States: map[string]int64{"built": 2}},
			}})
		default:
			return false
		}
		return true
	}
	require.Regexp(t, `Izar +sent\nconsolidation target +0x77\nproblem at Izar +wrong: fix it\n`,
		sh.prints(t, "keys show "+key))
	require.Regexp(t, `Izar +1 of 3 validators ready; 1 registered, 2 built\n`, sh.run(t, "status").out)
}
