package verify

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// request is the first call of a batch; from and to are those of eth_getLogs.
type request struct {
	method   string
	from, to uint64
}

// reply is an HTTP status or a JSON-RPC error. The zero value lets the chain answer.
type reply struct {
	status, code int
	message      string
}

const getLogs = "eth_getLogs"

// behind returns a configuration with a fake provider in front of the chain.
func (s *scene) behind(provider func(request) reply) Config {
	target, err := url.Parse(s.chain.URL())
	require.NoError(s.t, err)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		var calls [1]struct {
			ID     json.RawMessage
			Method string
			Params [1]json.RawMessage
		}
		assert.NoError(s.t, json.Unmarshal(body, &calls))
		var filter struct{ FromBlock, ToBlock hexutil.Uint64 }
		_ = json.Unmarshal(calls[0].Params[0], &filter) // other methods have none
		s.chain.Lock()
		answer := provider(request{calls[0].Method, uint64(filter.FromBlock), uint64(filter.ToBlock)})
		s.chain.Unlock()
		switch {
		case answer.status != 0:
			w.WriteHeader(answer.status)
		case answer.code != 0:
			fmt.Fprintf(w, `[{"jsonrpc":"2.0","id":%s,"error":{"code":%d,"message":%q}}]`,
				calls[0].ID, answer.code, answer.message)
		default:
			r.Body = io.NopCloser(bytes.NewReader(body))
			httputil.NewSingleHostReverseProxy(target).ServeHTTP(w, r)
		}
	}))
	s.t.Cleanup(server.Close)
	cfg := s.config()
	cfg.ExecutionRPC = server.URL
	return cfg
}

func when(condition bool, answer reply) reply {
	if condition {
		return answer
	}
	return reply{}
}

func (s *scene) requireMatch(cfg Config) {
	s.t.Helper()
	report, err := Run(s.t.Context(), cfg)
	require.NoError(s.t, err)
	require.Empty(s.t, report.Differences)
	require.Equal(s.t, 3, report.Events)
}

func TestBlockRangeShrinksAndGrowsAgain(t *testing.T) {
	t.Parallel()
	s := prepare(t)
	s.chain.Head = 200_000
	for _, refusal := range []reply{
		{code: -32005, message: "too many results"},
		{status: 400},
		{status: 413},
		{status: 504},
	} {
		requests := 0
		s.requireMatch(s.behind(func(r request) reply {
			requests++
			return when(r.from < 500 && r.to-r.from >= 100, refusal)
		}))
		require.Less(t, requests, 80, "the small range would need 2,000")
	}
}

func TestTemporaryErrorsAreRepeated(t *testing.T) {
	t.Parallel()
	s := prepare(t)
	for _, failure := range []reply{{status: 429}, {status: 503}, {code: -32005, message: "rate limit exceeded"}} {
		requests := 0
		reported := 0
		cfg := s.behind(func(request) reply { requests++; return when(requests%3 != 0, failure) })
		cfg.Retrying = func(error) { reported++ }
		s.requireMatch(cfg)
		require.GreaterOrEqual(t, reported, requests/3,
			"only the first rate limit of a request may pass without a report")
	}
	_, err := Run(t.Context(), s.behind(func(r request) reply { return when(r.method == getLogs, reply{status: 503}) }))
	require.ErrorContains(t, err, "503 Service Unavailable (8 attempts)")
	cfg := s.behind(func(request) reply { return reply{status: 401} })
	cfg.Retrying = func(err error) { t.Errorf("repeated after %v", err) }
	_, err = Run(t.Context(), cfg)
	require.ErrorIs(t, err, ErrChain)
}

// The deposits are in blocks 10 to 12.
func TestPrunedHistory(t *testing.T) {
	t.Parallel()
	s := prepare(t)
	s.chain.Pruned = 90
	for client, refusal := range map[string]reply{
		"geth":       {code: 4444, message: "pruned history unavailable"},
		"Nethermind": {code: -32000, message: "Receipt not available for From block 0."},
		"Erigon":     {code: -32000, message: "old data not available due to pruning"},
	} {
		before := func(block uint64) Config {
			return s.behind(func(r request) reply { return when(r.method == getLogs && r.from < block, refusal) })
		}
		s.requireMatch(before(10))
		for _, c := range []struct{ start, kept uint64 }{{0, 11}, {0, 50}, {5, 11}} {
			cfg := before(c.kept)
			cfg.StartBlock = c.start
			_, err := Run(t.Context(), cfg)
			require.ErrorIs(t, err, ErrPruned, client)
			require.ErrorContains(t, err, fmt.Sprintf("has pruned its history before block %d:", c.kept), client)
		}
	}
}

func TestStateExpiresWhileTheHistoryIsRead(t *testing.T) {
	t.Parallel()
	s := prepare(t)
	s.chain.Final = 50
	s.requireMatch(s.behind(func(r request) reply {
		if r.method == getLogs {
			s.chain.Head = 1000
			s.chain.Pruned = 872
		}
		return reply{}
	}))
}
