package chaintest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// failureLog collects the failures that a stand-in reports.
type failureLog struct {
	testing.TB

	text strings.Builder
}

func (l *failureLog) Errorf(format string, args ...any) { fmt.Fprintf(&l.text, format, args...) }

func TestHarmfulCallFailsTheTest(t *testing.T) {
	t.Parallel()
	failures := &failureLog{TB: t}
	front := NewFront(failures, nil)
	front.Hook(func([]string) bool { return false }, nil) // No call needs a chain.
	failureOf := func(body string) string {
		failures.text.Reset()
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", strings.NewReader(body))
		require.PanicsWithValue(t, http.ErrAbortHandler, func() {
			front.server.Config.Handler.ServeHTTP(httptest.NewRecorder(), r)
		})
		return failures.text.String()
	}
	for call, want := range map[string]string{
		`{"id":1,"method":"debug_traceBlockByNumber","params":["latest"]}`: "is not allowed",
		`{"id":1,"method":"eth_newBlockFilter"}`:                           "is not allowed",
		`{"id":1,"method":"eth_getLogs","params":[{"address":[]}]}`:        "names no contract",
	} {
		require.Contains(t, failureOf(call), want)
		require.Contains(t, failureOf(`[{"id":2,"method":"eth_chainId"},`+call+`]`), want)
	}
	require.Empty(t, failureOf(`{"id":1,"method":"eth_getLogs","params":[{"address":"`+ContractAddress.Hex()+`"}]}`))
}
