//go:build integration

package scenarios

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"
)

// traceReceiver receives traces with OTLP over HTTP, encoded as protobuf.
type traceReceiver struct {
	*httptest.Server

	mu      sync.Mutex
	spans   []*tracepb.Span
	nodes   map[string]bool // service.instance.id of the senders
	invalid []string
	raw     []byte // all request bodies
}

func newReceiver(t *testing.T) *traceReceiver {
	t.Helper()
	r := &traceReceiver{nodes: map[string]bool{}}
	r.Server = httptest.NewServer(http.HandlerFunc(r.receive))
	t.Cleanup(r.Close)
	return r
}

func (r *traceReceiver) receive(w http.ResponseWriter, request *http.Request) {
	body, err := io.ReadAll(request.Body)
	// ExportTraceServiceRequest and TracesData have the same encoding.
	var got tracepb.TracesData
	if err == nil {
		err = proto.Unmarshal(body, &got)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.raw = append(r.raw, body...)
	if err != nil || request.Method != http.MethodPost || request.URL.Path != "/v1/traces" ||
		request.Header.Get("Content-Type") != "application/x-protobuf" {
		r.invalid = append(r.invalid, fmt.Sprint(request.Method, request.URL, request.Header, err))
	}
	for _, resource := range got.GetResourceSpans() {
		for _, a := range resource.GetResource().GetAttributes() {
			if a.GetKey() == "service.instance.id" {
				r.nodes[a.GetValue().GetStringValue()] = true
			}
		}
		for _, scope := range resource.GetScopeSpans() {
			r.spans = append(r.spans, scope.GetSpans()...)
		}
	}
	w.Header().Set("Content-Type", "application/x-protobuf")
}

// trace returns the spans of a trace by name.
func (r *traceReceiver) trace(id string) map[string][]*tracepb.Span {
	r.mu.Lock()
	defer r.mu.Unlock()
	list := map[string][]*tracepb.Span{}
	for _, s := range r.spans {
		if hex.EncodeToString(s.GetTraceId()) == id {
			list[s.GetName()] = append(list[s.GetName()], s)
		}
	}
	return list
}

func attribute(s *tracepb.Span, key string) string {
	for _, a := range s.GetAttributes() {
		if a.GetKey() == key {
			return a.GetValue().GetStringValue()
		}
	}
	return ""
}

// One trace, and one request ID in the logs, connect a client's request with the commit and with
// the deposit transactions.
func TestRequestIsTracedToItsDeposits(t *testing.T) {
	t.Parallel()
	traces := newReceiver(t)
	l := newLauncher(t, 3)
	l.Flags = func(int) []string { return []string{"--otlp-endpoint", traces.URL, "--log-requests", "info"} }
	l.Env = []string{"OTEL_BSP_SCHEDULE_DELAY=100"}
	require.NoError(t, l.StartNodes(t.Context()))
	require.NoError(t, l.InitSeed(t.Context()))

	const (
		trace  = "0af7651916cd43dd8448eb211c80319c"
		parent = "b7ad6b7169203331"
	)
	out := l.Path("pods", "validator-0")
	traced := func(trace string, args ...string) {
		cmd := exec.CommandContext(t.Context(), l.Binary(), args...)
		cmd.Env = append(cmd.Environ(), "TRACEPARENT=00-"+trace+"-"+parent+"-01")
		text, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", text)
	}
	traced(trace, l.ClientArgs(l.OperatorToken(), "allocate", "--pod", "validator-0", "--keys", "2", "--out", out,
		"--layout", "lighthouse")...)
	const readTrace = "1af7651916cd43dd8448eb211c80319c"
	traced(readTrace, l.ClientArgs(l.ViewerToken(), "keys", "list")...)
	require.Eventually(t, func() bool {
		got := traces.trace(readTrace)
		return len(got["barrier"]) > 0 && len(got["GET /v1/keys"]) > 0
	}, patience, 50*time.Millisecond, "a linearizable read is not traced")

	var got map[string][]*tracepb.Span
	require.Eventually(t, func() bool {
		got = traces.trace(trace)
		return len(got["deposit sent"]) >= 2 && len(got["POST /v1/allocations"]) >= 2
	}, patience, 50*time.Millisecond, "the trace is incomplete: %v", &got)
	requireOneTrace(t, got, parent)
	id := attribute(got["deposit signed"][0], "keysteward.request_id")
	for name := range got {
		for _, s := range got[name] {
			if of := attribute(s, "keysteward.request_id"); of != "" {
				require.Equal(t, id, of, "%s: one request ID for the whole command", name)
			}
		}
	}
	requireOneRequestID(t, l, id, trace)
	require.NoError(t, l.Stop())
	require.NotEmpty(t, traces.nodes)
	for node := range traces.nodes {
		require.Contains(t, []string{"n1", "n2", "n3"}, node)
	}
	require.Empty(t, traces.invalid)
}

// requireOneTrace requires that all spans descend from the client's.
func requireOneTrace(t *testing.T, got map[string][]*tracepb.Span, parent string) {
	t.Helper()
	byID := map[string]*tracepb.Span{}
	for _, list := range got {
		for _, s := range list {
			byID[string(s.GetSpanId())] = s
		}
	}
	path := func(s *tracepb.Span) (names []string) {
		for s != nil {
			names = append(names, s.GetName())
			if hex.EncodeToString(s.GetParentSpanId()) == parent {
				return append(names, "client")
			}
			s = byID[string(s.GetParentSpanId())]
		}
		return names
	}
	for _, name := range []string{"deposit signed", "deposit sent", "queue", "commit", "apply"} {
		require.NotEmpty(t, got[name], name)
		require.Equal(t, []string{name, "propose", "POST /v1/allocations", "client"}, path(got[name][0]))
	}
	require.Len(t, got["deposit signed"], 2, "one for each deposit")
	for _, s := range got["commit"] {
		require.LessOrEqual(t, s.GetStartTimeUnixNano(), s.GetEndTimeUnixNano())
	}
}

// requireOneRequestID requires log lines about the request, its command and its deposits with one
// ID.
func requireOneRequestID(t *testing.T, l *launcher, id, trace string) {
	t.Helper()
	require.NotEmpty(t, id)
	var found []string
	for i := range l.Count() {
		text, err := os.ReadFile(filepath.Clean(l.LogFile(i)))
		require.NoError(t, err)
		for line := range bytes.Lines(text) {
			if bytes.Contains(line, []byte("request_id="+id)) {
				found = append(found, string(line))
			}
		}
	}
	all := strings.Join(found, "")
	for _, part := range []string{
		"msg=request request_id=" + id + " method=POST route=/v1/allocations code=202",
		"msg=command kind=allocate request_id=" + id + " outcome=done",
		`msg="deposit signed for request"`, `msg="deposit sent for request"`, "trace_id=" + trace, "code=200",
	} {
		require.Contains(t, all, part)
	}
	require.Regexp(t, `msg=command kind=allocate .* session=\d+ took=\S+ index=\d+ term=\d+`, all)
}
