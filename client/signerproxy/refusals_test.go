package signerproxy

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

var aSignature = "0x" + strings.Repeat("ab", signatureDigits/2)

const (
	aBlock = `{"type":"BLOCK_V2"}`
	aVote  = `{"type":"SYNC_COMMITTEE_MESSAGE"}`
)

// of names the cluster in each answer, unless the name is empty.
func of(cluster string, answer http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if cluster != "" {
			w.Header().Set(wire.ClusterHeader, cluster)
		}
		answer(w, r)
	}
}

func refuses(code int, reason string) http.HandlerFunc {
	return status(code, fmt.Sprintf(`{"code":%d,"message":"refused","reason":%q}`, code, reason))
}

func down(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

func proxyOf(t *testing.T, answers ...http.HandlerFunc) (p *Proxy, requests func() []int64) {
	t.Helper()
	var nodes []*node
	var urls []string
	for _, answer := range answers {
		nodes = append(nodes, start(t, answer))
		urls = append(urls, nodes[len(nodes)-1].URL)
	}
	return newProxy(t, "uid", "token", urls...), func() (counts []int64) {
		for _, n := range nodes {
			counts = append(counts, n.requests.Load())
		}
		return counts
	}
}

func TestNodeSpecificRefusalIsRetriedElsewhere(t *testing.T) {
	t.Parallel()
	for name, wrong := range map[string]http.HandlerFunc{
		"token":      refuses(http.StatusUnauthorized, "unauthenticated"),
		"key":        of("other", refuses(http.StatusNotFound, "unknown-key")),
		"pod":        of("other", refuses(http.StatusPreconditionFailed, "not-holder")),
		"chain":      of("own", refuses(http.StatusPreconditionFailed, "invalid")),
		"Kubernetes": refuses(http.StatusForbidden, "Forbidden"),
		"redirect":   status(http.StatusFound, ""),
		"web page":   status(http.StatusOK, "<html>"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, requests := proxyOf(t, wrong, wrong, status(http.StatusOK, aSignature))
			for range 3 {
				require.Equal(t, aSignature, send(p, http.MethodPost, signPath, aBlock).Body.String())
			}
			require.Equal(t, []int64{1, 1, 3}, requests(), "foreign nodes can be the majority")
		})
	}
}

func TestRefusalWithoutDeclaredExceptionIsFinal(t *testing.T) {
	t.Parallel()
	for _, reason := range []string{"slashable", "of-a-later-version", ""} {
		p, requests := proxyOf(t, refuses(http.StatusPreconditionFailed, reason), status(http.StatusOK, aSignature))
		require.Equal(t, http.StatusPreconditionFailed, send(p, http.MethodPost, signPath, aBlock).Code)
		require.Equal(t, []int64{1, 0}, requests(), reason)
	}
}

func TestAgreedRefusalDoesNotTripleTheLoad(t *testing.T) {
	t.Parallel()
	var repaired atomic.Bool
	refuse := refuses(http.StatusNotFound, "unknown-key")
	p, requests := proxyOf(t, refuse, refuse, func(w http.ResponseWriter, r *http.Request) {
		if repaired.Load() {
			status(http.StatusOK, aSignature)(w, r)
		} else {
			refuse(w, r)
		}
	})
	age := func(by time.Duration) {
		for class := range p.agreedRefusals.checkedAt {
			p.agreedRefusals.checkedAt[class] = time.Now().Add(-by)
		}
	}
	for range 10 {
		require.Equal(t, http.StatusNotFound, send(p, http.MethodPost, signPath, aVote).Code)
		age(-time.Hour) // A stall of the machine must not end the period.
	}
	require.Equal(t, []int64{10, 1, 1}, requests())
	for range 2 {
		send(p, http.MethodPost, signPath, aBlock)
	}
	require.Equal(t, []int64{12, 3, 3}, requests(), "blocks always go on")

	repaired.Store(true)
	age(recheckEvery)
	require.Equal(t, http.StatusOK, send(p, http.MethodPost, signPath, aVote).Code)
}

func TestAgreedRefusalDoesNotWaitForANodeThatHangs(t *testing.T) {
	t.Parallel()
	refuse := refuses(http.StatusNotFound, "unknown-key")
	p, _ := proxyOf(t, refuse, silent, refuse)
	p.tryTime = time.Millisecond
	p.totalTime = time.Hour
	require.Equal(t, http.StatusNotFound, send(p, http.MethodPost, signPath, aBlock).Code)
}

func TestEmptyListOfAForeignNodeUnloadsNoClient(t *testing.T) {
	t.Parallel()
	var lost atomic.Bool
	empty := of("other", status(http.StatusOK, "[]"))
	p, requests := proxyOf(t, empty, empty, func(w http.ResponseWriter, r *http.Request) {
		if lost.Load() {
			status(http.StatusServiceUnavailable, "no leader")(w, r)
		} else {
			of("own", status(http.StatusOK, `["0xab"]`))(w, r)
		}
	})
	log := new(strings.Builder)
	p.cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
	require.JSONEq(t, `["0xab"]`, send(p, http.MethodGet, publicKeysPath, "").Body.String())
	require.Contains(t, log.String(), "signers belong to different clusters")
	page := httptest.NewRecorder()
	p.Health().ServeHTTP(page, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
	require.Contains(t, page.Body.String(), "keysteward_proxy_clusters 2")

	p.current.Store(0)
	send(p, http.MethodGet, publicKeysPath, "")
	require.Equal(t, []int64{1, 1, 2}, requests(), "the cluster that knows the pod is asked first")

	lost.Store(true)
	require.Equal(t, http.StatusServiceUnavailable, send(p, http.MethodGet, publicKeysPath, "").Code)
}

func TestEmptyShareOfAForeignNodeUnloadsNoClient(t *testing.T) {
	t.Parallel()
	share := func(version string) http.HandlerFunc {
		return status(http.StatusOK, `{"secondsPerSlot":12,"slotsPerEpoch":32,"shareVersion":"`+version+`"}`)
	}
	p, _ := proxyOf(t, of("other", share(noKeysVersion)), down, of("own", share("1f")))
	got, err := p.postReport(t.Context(), wire.PoolPodReport{})
	require.NoError(t, err)
	require.Equal(t, "1f", got.ShareVersion)

	p, _ = proxyOf(t, of("own", share(noKeysVersion)), down, of("own", share(noKeysVersion)))
	got, err = p.postReport(t.Context(), wire.PoolPodReport{})
	require.NoError(t, err)
	require.Equal(t, noKeysVersion, got.ShareVersion, "a pod can have no keys")
}

func TestPodWithoutKeysNeedsOnlyOneAddress(t *testing.T) {
	t.Parallel()
	own := of("own", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == sharePath {
			status(http.StatusOK, `{"secondsPerSlot":12,"slotsPerEpoch":32,"shareVersion":"0","ready":true}`)(w, r)
		} else {
			status(http.StatusOK, "[]")(w, r)
		}
	})
	for name, other := range map[string]http.HandlerFunc{
		"down":     down,
		"hangs":    silent,
		"sealed":   of("own", refuses(http.StatusInternalServerError, "unavailable")),
		"web page": http.NotFound,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, nodes := range [][]http.HandlerFunc{{own, other}, {other, own}} {
				p, _ := proxyOf(t, nodes...)
				p.tryTime = 10 * time.Millisecond
				require.JSONEq(t, "[]", send(p, http.MethodGet, publicKeysPath, "").Body.String())
				share, err := p.postReport(t.Context(), wire.PoolPodReport{})
				require.NoError(t, err)
				require.True(t, share.Ready)
			}
		})
	}
}

func TestRefusalStaysFinalAfterTheClusterIDChanges(t *testing.T) {
	t.Parallel()
	refuse := of("restored", refuses(http.StatusPreconditionFailed, "unconfirmed"))
	p, requests := proxyOf(t, refuse, down, of("restored", status(http.StatusOK, aSignature)))
	p.clusters.setOwn("lost")
	for range 3 {
		p.current.Store(0)
		require.Equal(t, http.StatusPreconditionFailed, send(p, http.MethodPost, signPath, aVote).Code)
	}
	require.EqualValues(t, 1, requests()[2], "the last member is asked only until its cluster is known")
}
