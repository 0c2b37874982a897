package cli

import (
	"cmp"
	"encoding/json"
	"html"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/clienttest"
)

// presentEpoch is the epoch that has just begun in a [healthWorld].
const presentEpoch = 100

// healthWorld has the pod default/web, alone in the default pool.
type healthWorld struct {
	*testing.T

	cluster *clienttest.Cluster
	sh      shell
	keys    []string
}

func newHealthWorld(t *testing.T) *healthWorld {
	t.Helper()
	c := clienttest.Start(t, 2)
	c.Genesis = time.Now().Add(-presentEpoch * clienttest.Epoch)
	c.RestOnRelease = true
	c.SetClock(c.Genesis)
	return &healthWorld{T: t, cluster: c, sh: at(c)}
}

func (w *healthWorld) allocate(flags ...string) {
	got := w.sh.run(w.T, allocateArgs(filepath.Join(w.TempDir(), "web"), "web", "2", "teku", flags...)...)
	require.Zero(w, got.code, got.err)
	w.keys = w.cluster.Allocation("default", "web").Keys
}

// attested gives the pod keys for the remote signer, which last attested in the epoch.
func (w *healthWorld) attested(epoch uint64) {
	w.allocate("--remote-signer")
	w.cluster.Attest(epoch, w.keys...)
}

func (w *healthWorld) get(node int, target, accept string) string {
	r := httptest.NewRequestWithContext(w.Context(), http.MethodGet, target, http.NoBody)
	r.Header.Set("Authorization", "Bearer "+clienttest.Token)
	r.Header.Set("Accept", accept)
	answer := httptest.NewRecorder()
	w.cluster.Serve(node, answer, r)
	require.Equal(w, http.StatusOK, answer.Code, "%s: %s", target, answer.Body)
	return answer.Body.String()
}

func (w *healthWorld) health(node int, query string) wire.Health {
	var list wire.HealthList
	require.NoError(w, json.Unmarshal([]byte(w.get(node, "/v1/health?"+query, "application/json")), &list))
	require.NotEmpty(w, list.Objects, query)
	return list.Objects[0].Health
}

// shows requires that the pattern's first match has the state's word as its group.
func (w *healthWorld) shows(state wire.HealthState, pattern, text string) {
	w.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(text)
	require.NotNil(w, match, "%s in:\n%s", pattern, text)
	require.Equal(w, state.Label(), match[1], text)
}

// tells requires that a text has the reason and the items.
func (w *healthWorld) tells(h wire.Health, text string) {
	w.Helper()
	require.Contains(w, text, h.Reason)
	for _, it := range h.Items {
		require.Contains(w, text, it.Title)
	}
}

const healthWords = `(Working|Degraded|Failing|Paused|Waiting|Idle|Not known)`

// agreesInDetail compares the page and the description of an object with the API.
func (w *healthWorld) agreesInDetail(node int, h wire.Health, page, describe string) {
	text := w.get(node, page, "text/html")
	w.shows(h.State, `(?s)class="health".*?>`+healthWords+`<`, text)
	w.tells(h, html.UnescapeString(regexp.MustCompile(`<[^>]*>`).ReplaceAllString(text, "")))
	text = w.sh.prints(w.T, describe)
	w.shows(h.State, `(?m)^health\s+`+healthWords, text)
	w.tells(h, text)
}

// agreesAtAGlance compares the lists that have the pod with its state.
func (w *healthWorld) agreesAtAGlance(node int, state wire.HealthState) {
	terminal := w.sh
	terminal.columns = 120
	w.shows(state, `(?m)^default\s+web\s+`+healthWords, terminal.prints(w.T, "get pods"))
	w.shows(state, `(?s)>web<.*?>`+healthWords+`<`, w.get(node, "/assignments", "text/html"))
	var o wire.Overview
	require.NoError(w, json.Unmarshal([]byte(w.get(node, "/v1/overview", "application/json")), &o))
	if state == wire.HealthStateIdle && len(o.Grid.Rows) == 0 {
		return // A pod without duties needs no row.
	}
	require.Len(w, o.Grid.Rows, 1)
	require.Equal(w, state, o.Grid.Rows[0].Object.Health.State)
	w.shows(state, `(?s)data-row="[^"]*web".*?>`+healthWords+`<`, w.get(node, "/ui/overview", "text/html"))
	w.shows(state, `(?m)^\s*web\s.*\s`+healthWords+`\s*$`, w.sh.run(w.T, "status").out)
}

// alerts returns the codes whose series of keysteward_attention is above 0.
func (w *healthWorld) alerts(node int) (codes []string) {
	series := regexp.MustCompile(`(?m)^keysteward_attention\{code="([^"]+)".*\} [1-9]`)
	for _, match := range series.FindAllStringSubmatch(w.get(node, "/metrics", "text/plain"), -1) {
		codes = append(codes, match[1])
	}
	return codes
}

var healthScenarios = map[wire.HealthState]struct {
	arrange func(*healthWorld)
	codes   []string
	// ofKey is the state of the pod's first key, if that differs.
	ofKey wire.HealthState
}{
	wire.HealthStateWorking: {arrange: func(w *healthWorld) { w.attested(presentEpoch) }},
	wire.HealthStateFailing: {
		arrange: func(w *healthWorld) { w.attested(presentEpoch - 5) },
		codes:   []string{"duties-missed"},
	},
	wire.HealthStateUnknown: {arrange: func(w *healthWorld) { w.allocate() }},
	wire.HealthStateDegraded: {
		codes: []string{"duties-missed"},
		ofKey: wire.HealthStateFailing,
		arrange: func(w *healthWorld) {
			w.attested(presentEpoch - 5)
			w.cluster.Attest(presentEpoch, w.keys[1])
		},
	},
	wire.HealthStatePaused: {codes: []string{"signing-paused"}, arrange: func(w *healthWorld) {
		w.attested(presentEpoch - 5)
		w.sh.prints(w.T, "pause --pod web --reason disk-swap")
	}},
	wire.HealthStateWaiting: {arrange: func(w *healthWorld) {
		w.cluster.SetClock(time.Now())
		w.allocate("--remote-signer")
	}},
	wire.HealthStateIdle: {arrange: func(w *healthWorld) {
		w.cluster.SetClock(time.Now())
		w.allocate()
		w.sh.prints(w.T,
			"release --namespace default --pod web --pod-uid "+w.cluster.Allocation("default", "web").PodUID)
	}},
}

func TestHealthIsTheSameInAllViews(t *testing.T) {
	t.Parallel()
	for state, s := range healthScenarios {
		t.Run(string(state), func(t *testing.T) {
			t.Parallel()
			w := newHealthWorld(t)
			s.arrange(w)
			for node := range w.cluster.URLs() {
				pod := w.health(node, "namespace=default&pod=web")
				pool := w.health(node, "pool=default")
				key := w.health(node, "key="+w.keys[0])
				require.Equal(t, []wire.HealthState{state, state, cmp.Or(s.ofKey, state)},
					[]wire.HealthState{pod.State, pool.State, key.State})
				for _, h := range []wire.Health{pod, pool, key} {
					require.ElementsMatch(t, s.codes,
						kit.Each(h.Items, func(it wire.AttentionItem) string { return it.Code }))
				}
				require.ElementsMatch(t, s.codes, w.alerts(node))
				w.agreesAtAGlance(node, state)
				w.agreesInDetail(node, pod, "/ui/pod?open=default/web", "describe pod web")
				w.agreesInDetail(node, key, "/ui/key?open="+w.keys[0], "describe key "+w.keys[0])
				w.shows(state, `(?s)class="health".*?>`+healthWords+`<`, w.get(node, "/ui/pools", "text/html"))
			}
		})
	}
}
