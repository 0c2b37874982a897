package signerproxy

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/sleep"
	"github.com/keysteward/keysteward/node/test/timetest"
)

// busyNodes share one processor, which the requests in progress get in turns. Work for a canceled
// request is lost.
type busyNodes struct {
	processor chan struct{}
	perSecond int
	// firstHangs makes node "first" answer no further requests.
	firstHangs atomic.Bool
}

func newBusyNodes(perSecond int) *busyNodes {
	return &busyNodes{processor: make(chan struct{}, 1), perSecond: perSecond}
}

func (*busyNodes) CloseIdleConnections() {}

func (n *busyNodes) RoundTrip(r *http.Request) (*http.Response, error) {
	if n.firstHangs.Load() && r.URL.Hostname() == "first" {
		<-r.Context().Done()
	}
	requests := make([]wire.BatchedRequest, 1)
	if r.URL.Path == wire.SignerBatchPath {
		_ = json.NewDecoder(r.Body).Decode(&requests)
	}
	answers := make([]wire.BatchedAnswer, len(requests))
	for i := range answers {
		n.processor <- struct{}{}
		err := sleep.For(r.Context(), time.Second/time.Duration(n.perSecond))
		<-n.processor
		if err != nil {
			return nil, err
		}
		answers[i].Status = http.StatusOK
	}
	w := httptest.NewRecorder()
	w.Header().Set(wire.SignerBatchHeader, "1")
	err := json.NewEncoder(w).Encode(answers)
	return w.Result(), err
}

// attest asks the proxies in turns, at a steady rate, and returns how many attestations were
// signed.
func (n *busyNodes) attest(t *testing.T, proxyCount, perSecond, seconds int) int {
	t.Helper()
	nodes := client.Config{Servers: []string{"https://first", "https://second", "https://third"}}
	proxies := make([]*Proxy, proxyCount)
	for i := range proxies {
		p, err := New(Config{Client: nodes, Logger: slog.New(slog.DiscardHandler)})
		require.NoError(t, err)
		p.transport = n
		proxies[i] = p
	}
	var signed atomic.Int64
	var all sync.WaitGroup
	for i := range perSecond * seconds {
		all.Go(func() {
			body := strings.NewReader(`{"type":"ATTESTATION"}`)
			w := httptest.NewRecorder()
			proxies[i%proxyCount].ServeHTTP(w,
				httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/api/v1/eth2/sign/1", body))
			if w.Code == http.StatusOK {
				signed.Add(1)
			}
		})
		<-time.After(time.Second / time.Duration(perSecond))
	}
	all.Wait()
	return int(signed.Load())
}

func TestOverloadWastesLittleOfTheNodesWork(t *testing.T) {
	t.Parallel()
	const seconds = 60
	for _, c := range []struct{ capacity, asked int }{{100, 200}, {50, 200}, {30, 200}} {
		t.Run(fmt.Sprint(c.asked, " for ", c.capacity), func(t *testing.T) {
			t.Parallel()
			timetest.Run(t, func(t *testing.T) {
				signed := newBusyNodes(c.capacity).attest(t, 2, c.asked, seconds)
				t.Logf("%d %% of the capacity", 100*signed/(c.capacity*seconds))
				require.GreaterOrEqual(t, signed, c.capacity*seconds*80/100)
			})
		})
	}
}

func TestBusyProxyLeavesNodeThatHangs(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		nodes := newBusyNodes(2000)
		time.AfterFunc(time.Second, func() { nodes.firstHangs.Store(true) })
		require.Equal(t, 4*600, nodes.attest(t, 1, 600, 4))
	})
}

func TestProxySurvivesAHangingMinority(t *testing.T) {
	t.Parallel()
	for hanging := 1; hanging <= 4; hanging++ {
		timetest.Run(t, func(t *testing.T) {
			urls := slices.Repeat([]string{"https://first"}, hanging)
			urls = append(urls, slices.Repeat([]string{"https://second"}, hanging+1)...)
			p, err := New(Config{Client: client.Config{Servers: urls}, Logger: slog.New(slog.DiscardHandler)})
			require.NoError(t, err)
			nodes := newBusyNodes(2000)
			nodes.firstHangs.Store(true)
			p.transport = nodes
			began := time.Now()
			require.Equal(t, http.StatusOK, send(p, http.MethodPost, signPath, aBlock).Code)
			require.Less(t, time.Since(began), 2*tryTime)
		})
	}
}
