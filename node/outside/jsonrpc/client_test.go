package jsonrpc

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/rpc"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/outside"
	"github.com/keysteward/keysteward/node/test/timetest"
)

// counter answers each call with the number of calls so far, which shows their order.
type counter struct{ calls atomic.Int64 }

func (c *counter) Next() int64 { return c.calls.Add(1) }

// provider is go-ethereum's server behind a fake gateway that refuses batches above a limit. If
// refuse is nil, the server itself has the limit.
type provider struct {
	limit   int
	refuse  func(http.ResponseWriter, []message)
	refused atomic.Int64
	// responseBytes limits the server's response to a batch, unless it is 0.
	responseBytes int
}

func (p *provider) client(t *testing.T) *Client {
	t.Helper()
	backend := rpc.NewServer()
	require.NoError(t, backend.RegisterName("test", new(counter)))
	backend.SetBatchLimits(p.limit, p.responseBytes)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		var batch []message
		_ = json.Unmarshal(body, &batch)
		if len(batch) > p.limit {
			p.refused.Add(1)
			if p.refuse != nil {
				p.refuse(w, batch)
				return
			}
		}
		r.Body = io.NopCloser(strings.NewReader(string(body)))
		backend.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	s, err := (&outside.Services{FirstPause: time.Microsecond}).At(server.URL + "/key-4711")
	require.NoError(t, err)
	return &Client{Service: s, Timeout: time.Minute, MaxResponse: 1 << 16}
}

func with(status int, body string) func(http.ResponseWriter, []message) {
	return func(w http.ResponseWriter, _ []message) { http.Error(w, body, status) }
}

func eachWith(text string) func(http.ResponseWriter, []message) {
	return func(w http.ResponseWriter, batch []message) {
		var answers []string
		for _, m := range batch {
			answers = append(answers, fmt.Sprintf(`{"id":%d,"error":{"code":-32005,"message":%q}}`, m.ID, text))
		}
		fmt.Fprintf(w, "[%s]", strings.Join(answers, ","))
	}
}

func newCalls(count int) ([]rpc.BatchElem, []int) {
	calls := make([]rpc.BatchElem, count)
	results := make([]int, count)
	for i := range calls {
		calls[i] = rpc.BatchElem{Method: "test_next", Result: &results[i]}
	}
	return calls, results
}

func TestBatchesShrinkAndKeepTheirOrder(t *testing.T) {
	t.Parallel()
	for name, p := range map[string]*provider{
		"geth":             {limit: 7},
		"one error object": {limit: 10, refuse: with(200, `{"id":null,"error":{"message":"at most 10 calls"}}`)},
		"error as a text":  {limit: 10, refuse: with(200, `{"error":"too large"}`)},
		"empty list":       {limit: 2, refuse: with(200, `[]`)},
		"status 413":       {limit: 1, refuse: with(413, "")},
		"status 500":       {limit: 3, refuse: with(500, "Batch of more than 3 calls")},
		"an error each":    {limit: 3, refuse: eachWith("batch too large")},
		"calls per second": {limit: 15, refuse: with(429, "")},
		"8 calls a second": {limit: 8, refuse: with(429, "")},
		"1 call a second":  {limit: 1, refuse: with(429, "")},
		"long response":    {limit: 4, refuse: with(200, strings.Repeat(" ", 1<<16))},
		"no batches":       {limit: 0, refuse: with(403, "batches are not allowed")},
	} {
		c := p.client(t)
		for round := range 2 {
			calls, results := newCalls(120)
			require.NoError(t, c.Batch(t.Context(), calls), name)
			for i, result := range results {
				require.NoError(t, calls[i].Error, name)
				require.Equal(t, round*120+i+1, result, name)
			}
			require.Equal(t, round == 0, p.refused.Swap(0) > 0, "%s: only the first round finds the limit", name)
		}
	}
}

// A result that stays unset would read as "no receipt" or "nonce 0".
func TestUnansweredCallsFailTheBatch(t *testing.T) {
	t.Parallel()
	for says, refuse := range map[string]func(http.ResponseWriter, []message){
		"has no result":         with(200, `[null,{"id":0,"result":1}]`),
		"no project [redacted]": with(200, `{"id":null,"error":{"message":"no project key-4711"}}`),
		"response: Sign in":     with(200, "<h1>Sign in</h1>"),
		"too long":              with(200, strings.Repeat(" ", 1<<16)),
		"400 Bad Request":       with(400, ""),
		"rate limit reached":    eachWith("request rate exceeded"),
	} {
		p := &provider{limit: -1, refuse: refuse}
		c := p.client(t)
		calls, _ := newCalls(8)
		require.ErrorContains(t, c.Batch(t.Context(), calls), says)
		require.LessOrEqual(t, p.refused.Load(), int64(4), says)
		require.Equal(t, maxBatch, c.size(), says)
	}
}

func TestErrorOfACallHasItsCodeButNoKey(t *testing.T) {
	t.Parallel()
	p := &provider{refuse: eachWith("not in the plan of key-4711")}
	calls, _ := newCalls(2)
	require.NoError(t, p.client(t).Batch(t.Context(), calls))
	var answer rpc.Error
	require.ErrorAs(t, calls[1].Error, &answer)
	require.Equal(t, -32005, answer.ErrorCode())
	require.EqualError(t, answer, "not in the plan of [redacted]")
}

func TestBatchIsSplitIfItsResponseIsTooLargeForGeth(t *testing.T) {
	t.Parallel()
	p := &provider{limit: maxBatch, responseBytes: 10}
	calls, results := newCalls(120)
	require.NoError(t, p.client(t).Batch(t.Context(), calls))
	for _, call := range calls {
		require.NoError(t, call.Error)
	}
	require.IsIncreasing(t, results)
}

func TestSmallBatchShrinksOnlyIfAPauseDoesNotHelp(t *testing.T) {
	t.Parallel()
	var b batchSize
	require.False(t, b.noteRateLimited(smallBatch))
	b.noteAnswered(smallBatch)
	require.False(t, b.noteRateLimited(smallBatch))
	require.False(t, b.noteRateLimited(smallBatch))
	b.noteAnswered(1)
	require.True(t, b.noteRateLimited(smallBatch))
}

func TestBatchesGrowAgain(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		var b batchSize
		b.keepSize(20, guessedLimitLife)
		for _, want := range []int{20, 40, 80, maxBatch, maxBatch} {
			require.Equal(t, want, b.size())
			<-time.After(guessedLimitLife + time.Second)
		}
	})
}

func TestSmallBatchPassesALowLimitAtItsNextAttempt(t *testing.T) {
	t.Parallel()
	p := &provider{limit: 3, refuse: with(429, "")}
	c := p.client(t)
	calls, results := newCalls(smallBatch)
	require.ErrorContains(t, c.Batch(t.Context(), calls), "rate limit reached")
	require.NoError(t, c.Batch(t.Context(), calls))
	require.IsIncreasing(t, results)
}
