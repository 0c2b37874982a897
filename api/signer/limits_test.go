package signer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/timetest"
)

const sharePath = "/keysteward/v1/share"

// slowSigner holds every signing request until done is closed, and accepts every report.
type slowSigner struct {
	concurrentSigner

	done    chan struct{}
	reports []*shares.Report
}

func (s *slowSigner) Sign(
	context.Context, signer.Requester, validator.PublicKey, *message.Message,
) (validator.Signature, error) {
	<-s.done
	return validator.Signature{}, nil
}

func (s *slowSigner) Share(_ context.Context, r *shares.Report) (shares.Share, error) {
	s.reports = append(s.reports, r)
	return shares.Share{}, nil
}

func (h *harness) slow() *slowSigner {
	s := &slowSigner{concurrentSigner: concurrentSigner{fakeSigner: h.signer}, done: make(chan struct{})}
	h.server.cfg.Signer = s
	return s
}

func (h *harness) reasons() (list []string) {
	for _, f := range h.signer.failed {
		list = append(list, f.Reason)
	}
	return list
}

func (h *harness) podToken() string {
	return h.token(&fsmpb.Token{Role: "pod", Namespaces: []string{"ns"}, Pod: "p", MaxKeys: 1})
}

func chunked(r *http.Request) { r.ContentLength = -1 }

func batchOf(t *testing.T, n int, body string) string {
	t.Helper()
	requests := slices.Repeat([]wire.BatchedRequest{{Key: heldKey}}, n)
	requests[0].Body = []byte(body)
	text, err := json.Marshal(requests)
	require.NoError(t, err)
	return string(text)
}

func TestWaitingRequestsAreLimitedPerCredential(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		path, body string
		change     func(*http.Request)
		requests   int
		refused    bool
	}{
		"large bodies":                {signPath, syncMessage + strings.Repeat(" ", 17<<20), accept(""), 3, true},
		"large bodies without length": {signPath, syncMessage + strings.Repeat(" ", 1<<20), chunked, 2, true},
		"many values": {
			signPath, `{"x":[` + strings.Repeat("1,", 1<<20) + "1]," + syncMessage[1:], accept(""), 1, true,
		},
		"many requests": {signPath, syncMessage, accept(""), 3100, true},
		"one body for a whole batch": {
			wire.SignerBatchPath, batchOf(t, 64, syncMessage+strings.Repeat(" ", 150<<10)), accept(""), 6, true,
		},
		"the largest block": {
			signPath, syncMessage + strings.Repeat(" ", MaxBody-len(syncMessage)), accept(""), 1, false,
		},
		"a slot of 20,000 keys": {signPath, syncMessage, chunked, 625 + 625 + 512, false},
		"a batch from 100 pods": {wire.SignerBatchPath, batchOf(t, 64, syncMessage), accept(""), 100, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			timetest.Run(t, func(t *testing.T) {
				h := newHarness(t)
				s := h.slow()
				token := h.podToken()
				var open sync.WaitGroup
				for i := range c.requests {
					open.Go(func() {
						h.do(http.MethodPost, c.path, c.body, as(fmt.Sprint("ns/p/", i), token), c.change)
					})
				}
				synctest.Wait()
				other := h.do(http.MethodGet, keysPath, "")
				close(s.done)
				open.Wait()
				require.Equal(t, http.StatusOK, other.Code, "another credential")
				if c.refused {
					require.Equal(t, []string{"too-much-at-once"}, slices.Compact(h.reasons()))
				} else {
					require.Empty(t, h.reasons())
				}
				holder, err := h.server.authenticate(requestAs(t, token))
				require.NoError(t, err)
				_, err = holder.Reserve(access.CredentialMemory)
				require.NoError(t, err, "everything is released")
			})
		})
	}
}

func requestAs(t *testing.T, token string) *http.Request {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, keysPath, http.NoBody)
	require.NoError(t, err)
	bearer(token)(r)
	return r
}

func TestReportsAreLimitedForEachPodName(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		h := newHarness(t)
		s := h.slow()
		report := func(user string) int {
			return h.do(http.MethodPost, sharePath, `{"pool":"a","state":"up"}`,
				as(user, h.tokens[access.RoleOperator])).Code
		}
		for i := range 100 {
			report(fmt.Sprint("ns/flood/", i))
		}
		require.Len(t, s.reports, 30)
		require.Equal(t, http.StatusTooManyRequests, report("ns/flood/new"))
		require.Equal(t, []string{"too-many-reports"}, slices.Compact(h.reasons()))
		for i := range 300 {
			require.Equal(t, http.StatusOK, report(fmt.Sprintf("ns/web-%d/1", i%100)), "other pods with the same token")
		}
	})
}

func TestLongNodeNameIsRefused(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.slow()
	w := h.do(http.MethodPost, sharePath, `{"state":"up","node":"`+strings.Repeat("n", 254)+`"}`)
	require.Equal(t, http.StatusBadRequest, w.Code)
}

func TestKubernetesDelaysOnlyAJoin(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	s := h.slow()
	h.state.Must(fsmpb.NewCommand(&fsmpb.PutPool{Name: "a", Settings: &fsmpb.PoolSettings{
		Namespaces: []string{"ns"}, External: true, WithdrawalAddress: make([]byte, 20), AmountGwei: 1, Copies: 1,
	}}))
	h.state.Must(fsmpb.NewCommand(&fsmpb.Release{
		Namespace: "ns", Pod: "p", Fence: h.state.View().Allocation("ns", "p").GetFence(), Code: "released",
	}))
	report := func() int {
		return h.do(http.MethodPost, sharePath, `{"pool":"a","state":"up"}`, bearer("eyJ.a.b")).Code
	}
	require.Equal(t, http.StatusInternalServerError, report())
	require.Empty(t, s.reports)

	h.state.Must(fsmpb.NewCommand(&fsmpb.SetPoolPod{
		Pool: "a",
		Pod:  &fsmpb.PoolPod{Pod: &fsmpb.Pod{Namespace: "ns", Name: "p", Uid: "1"}, State: fsmpb.PoolPod_STATE_READY},
	}))
	require.Equal(t, http.StatusOK, report())
	require.True(t, s.reports[0].MustNotJoin, "the leader may know that the pod has left")
}

func TestNodeWithWrongClockDoesNotCallATokenExpired(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		h := newHarness(t)
		token := h.token(&fsmpb.Token{Role: "operator", ExpiresWallMs: time.Now().Add(time.Hour).UnixMilli()})
		<-time.After(time.Hour)
		require.Equal(t, http.StatusUnauthorized, h.do(http.MethodPost, signPath, syncMessage, as("1", token)).Code)
		h.signer.clock = errors.New("wrong clock")
		require.Equal(t, http.StatusInternalServerError,
			h.do(http.MethodPost, signPath, syncMessage, as("1", token)).Code)
		require.Equal(t, http.StatusOK, h.do(http.MethodPost, signPath, syncMessage).Code)
	})
}

// slowLeader takes a second for every report.
type slowLeader struct{ *slowSigner }

func (slowLeader) Share(context.Context, *shares.Report) (shares.Share, error) {
	<-time.After(time.Second)
	return shares.Share{}, nil
}

func TestLongReportsDelayNoShortOne(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		h := newHarness(t)
		h.server.cfg.Signer = slowLeader{h.slow()}
		other := as("ns/p/1", h.podToken())
		const short = `{"pool":"a","state":"up"}`
		long := short + strings.Repeat(" ", shortReportBytes)
		began := time.Now()
		var flood sync.WaitGroup
		for i := range 10 {
			pod := as(fmt.Sprintf("ns/web-%d/1", i), h.tokens[access.RoleOperator])
			flood.Go(func() { h.do(http.MethodPost, sharePath, long, pod) })
		}
		synctest.Wait()
		require.Equal(t, http.StatusOK, h.do(http.MethodPost, sharePath, short, other).Code)
		require.Equal(t, time.Second, time.Since(began))
		require.Equal(t, http.StatusOK, h.do(http.MethodPost, sharePath, long, other).Code)
		require.LessOrEqual(t, time.Since(began), 4*time.Second, "it waits for the whole flood of another credential")
		flood.Wait()
		require.Equal(t, 11*time.Second, time.Since(began))
	})
}
