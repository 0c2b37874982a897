package chaintest

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"

	"github.com/ethereum/go-ethereum/core/types"
)

// Front is a proxy for an execution client. It has two hooks, which receive the method names of
// every request. One runs before the request is forwarded, and the other after the response has
// arrived. If a hook returns false, the proxy breaks the connection. A call that could harm the
// client's other users fails the test (see rules.go).
type Front struct {
	URL    string
	server *httptest.Server
	mu     sync.Mutex
	before func(methods []string) bool
	after  func(methods []string) bool
	pruned uint64 // pruned is the oldest block that Prune has kept.
	refuse func(call Call) bool
	change func(call Call, result json.RawMessage) json.RawMessage
}

// Call is one call of a request.
type Call struct {
	ID     json.RawMessage   `json:"id"`
	Method string            `json:"method"`
	Params []json.RawMessage `json:"params"`
}

// NewFront serves JSON-RPC over HTTP and forwards it to the backend.
func NewFront(t testing.TB, backend *Backend) *Front {
	t.Helper()
	f := &Front{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		calls := callsOf(body)
		for _, call := range calls {
			if err := call.check(); err != nil {
				t.Errorf("invalid request to the execution client: %v", err)
			}
		}
		methods := methodsOf(calls)
		if before, _ := f.hooks(); before != nil && !before(methods) {
			panic(http.ErrAbortHandler)
		}
		answer, err := f.forward(r.Context(), backend, body)
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		if _, after := f.hooks(); after != nil && !after(methods) {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(answer)
	}))
	t.Cleanup(server.Close)
	f.server = server
	f.URL = server.URL
	return f
}

func (f *Front) hooks() (before, after func([]string) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.before, f.after
}

// Hook replaces the hooks; nil removes one.
func (f *Front) Hook(before, after func(methods []string) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.before = before
	f.after = after
}

// Refusing makes the client return an error for each call for which refuse returns true. Passing
// nil ends the refusals.
func (f *Front) Refusing(refuse func(call Call) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.refuse = refuse
}

// Changing passes each of the client's results through change. Passing nil ends the changes.
func (f *Front) Changing(change func(call Call, result json.RawMessage) json.RawMessage) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.change = change
}

// forward sends a request to the client, and injects the faults that were set with Refusing,
// Changing and Prune.
func (f *Front) forward(ctx context.Context, backend *Backend, body []byte) (json.RawMessage, error) {
	f.mu.Lock()
	refuse := f.refuse
	change := f.change
	pruned := f.pruned
	f.mu.Unlock()
	var batch []map[string]json.RawMessage
	var calls []Call
	faultless := refuse == nil && change == nil && pruned == 0
	if faultless || json.Unmarshal(body, &batch) != nil || json.Unmarshal(body, &calls) != nil {
		return backend.answer(ctx, body)
	}
	byID := make(map[string]Call)
	for i, call := range calls {
		byID[string(call.ID)] = call
		if refuse != nil && refuse(call) {
			batch[i]["method"] = json.RawMessage(`"test_refused"`)
		}
	}
	body, err := json.Marshal(batch)
	if err != nil {
		return nil, err
	}
	answer, err := backend.answer(ctx, body)
	var results []map[string]json.RawMessage
	if err != nil || json.Unmarshal(answer, &results) != nil {
		return answer, err
	}
	for _, r := range results {
		byID[string(r["id"])].rewrite(r, pruned, change)
	}
	return json.Marshal(results)
}

func (c Call) rewrite(
	response map[string]json.RawMessage, pruned uint64, change func(Call, json.RawMessage) json.RawMessage,
) {
	if c.isBefore(pruned, response["result"]) {
		delete(response, "result")
		response["error"] = json.RawMessage(prunedError)
	} else if change != nil && response["result"] != nil {
		response["result"] = change(c, response["result"])
	}
}

func callsOf(body []byte) []Call {
	var batch []Call
	if json.Unmarshal(body, &batch) != nil {
		var single Call
		_ = json.Unmarshal(body, &single)
		batch = []Call{single}
	}
	return batch
}

func methodsOf(calls []Call) []string {
	methods := make([]string, len(calls))
	for i, call := range calls {
		methods[i] = call.Method
	}
	return slices.Compact(methods)
}

// Forget filters the responses to eth_getLogs: a log is removed if keep returns false for it.
func (f *Front) Forget(keep func(*types.Log) bool) {
	f.Changing(func(call Call, result json.RawMessage) json.RawMessage {
		if call.Method != "eth_getLogs" {
			return result
		}
		var logs []*types.Log
		if err := json.Unmarshal(result, &logs); err != nil {
			panic(err)
		}
		kept, err := json.Marshal(slices.DeleteFunc(logs, func(l *types.Log) bool { return !keep(l) }))
		if err != nil {
			panic(err)
		}
		return kept
	})
}

// Asked begins to record the requested methods, and returns a function that lists them. The next
// call of Hook ends the recording.
func (f *Front) Asked() func() []string {
	var mu sync.Mutex
	var all []string
	f.Hook(func(methods []string) bool {
		mu.Lock()
		defer mu.Unlock()
		all = append(all, methods...)
		return true
	}, nil)
	return func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(all)
	}
}
