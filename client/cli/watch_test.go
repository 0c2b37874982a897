package cli

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
)

// watched is a running command.
type watched struct {
	t         *testing.T
	out       *display
	interrupt func() said
	ended     chan said
}

// watch starts a command and waits until it has printed a text.
func (s shell) watch(t *testing.T, line, first string) watched {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	s.ctx = ctx
	s.stdout = &display{}
	ended := make(chan said, 1)
	go func() { ended <- s.run(t, strings.Fields(line)...); close(ended) }()
	w := watched{t, s.stdout, sync.OnceValue(func() said { cancel(); return <-ended }), ended}
	t.Cleanup(func() { w.interrupt() })
	w.await(first)
	return w
}

func (w watched) await(text string) {
	w.t.Helper()
	require.Eventually(w.t, func() bool { return strings.Contains(w.out.String(), text) },
		time.Minute, 10*time.Millisecond, "no %q in %s",
		text, w.out)
}

func TestWatchPrintsOnlyChangesToAPipe(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	var reads atomic.Int64
	cluster.Intercept = func(_ int, _ http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodGet && r.URL.Query().Has("consistency") {
			reads.Add(1)
		}
		return false
	}
	w := at(cluster).watch(t, "assignments -w --pod mine -o yaml", "assignments: []")
	giveKeys(t, cluster, "other", 1)
	seen := reads.Load()
	require.Eventually(t, func() bool { return reads.Load() >= seen+2 }, time.Minute, 10*time.Millisecond)
	giveKeys(t, cluster, "mine", 1)
	w.await("pod: mine")
	got := w.interrupt()
	require.Zero(t, got.code, got.err)
	require.Equal(t, 1, strings.Count(got.out, "---\n"), got.out)
}

func TestWatchOnATerminalReportsHiddenLinesAndOutages(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 2)
	sh := at(cluster)
	sh.columns = 80
	w := sh.watch(t, "keys list -w", "Updated ")
	cluster.Lead(-1)
	w.await("NOT UPDATED since")
	cluster.Lead(1)
	giveKeys(t, cluster, "many", 30)
	w.await("(10 more lines) Updated")
}

func TestWatchEndsWhenItsTokenIsRejected(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	var revoked atomic.Bool
	cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
		return revoked.Load() && refuse(401, "unauthenticated", "revoked")(node, w, r)
	}
	w := loggedIn(t, cluster).watch(t, "keys list -w", "0 keys")
	revoked.Store(true)
	got := <-w.ended
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "keysteward login prod")
}

func TestWatchAppendsAuditRecords(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	log := clienttest.NewAuditLog(5)
	var mu sync.Mutex
	cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
		mu.Lock()
		defer mu.Unlock()
		return log.Serve(node, w, r)
	}
	w := at(cluster).watch(t, "audit list -w --last 2 -o name", "5\n")
	mu.Lock()
	log.Add(3)
	mu.Unlock()
	w.await("8\n")
	require.Equal(t, "4\n5\n6\n7\n8\n", w.interrupt().out)
}
