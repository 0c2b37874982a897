package cli

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
)

// withEvents returns a shell whose cluster has this many events. Each summary repeats the filter.
func withEvents(t *testing.T, count *atomic.Int64) shell {
	t.Helper()
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/activity" {
			return false
		}
		var list wire.EventList
		for seq := range count.Load() {
			list.Events = append(list.Events, wire.Event{
				ID: fmt.Sprint("abcdef01-", seq+1), Seq: seq + 1, Note: "short", Detail: "whole",
				Summary: fmt.Sprintf("step %d of %s/%s",
					seq+1, r.URL.Query().Get("namespace"), r.URL.Query().Get("pod")),
			})
		}
		clienttest.Answer(w, list)
		return true
	}
	return at(cluster)
}

func TestGetEventsPrintsEachEventOnce(t *testing.T) {
	t.Parallel()
	var count atomic.Int64
	sh := withEvents(t, &count)
	require.JSONEq(t, `{"events": []}`, sh.prints(t, "get events -o json"))
	count.Store(2)
	require.Regexp(t, `(?s)step 1 of a/b \(short\).*step 2`, sh.prints(t, "get events --pod a/b"))
	require.Contains(t, sh.prints(t, "get events -n a -o wide"), "step 1 of a/ (whole)")

	w := sh.watch(t, "get events -w", "step 2")
	count.Store(3)
	w.await("step 3")
	for _, text := range []string{"EVENT", "step 1", "step 2", "step 3"} {
		require.Equal(t, 1, strings.Count(w.out.String(), text), text)
	}
}
