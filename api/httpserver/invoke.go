package httpserver

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
)

// outerCallerKey is the context key under which [Call.Invoke] stores the caller of the outer
// request.
type outerCallerKey struct{}

// admit authenticates the caller. An internal GET request made by [Call.Invoke] does not count
// toward the rate limit, because the outer request has already been counted.
func (c *Call) admit(r *Route) (access.Caller, error) {
	outer, invoked := c.Context().Value(outerCallerKey{}).(access.Caller)
	if invoked && r.Method == http.MethodGet && r.access.Open == nil {
		return c.server.gate.AdmitAgain(c.Request(), r.access.Rule, outer)
	}
	return c.server.gate.Admit(c.Request(), r.access.Rule, r.servedBy == WithoutState)
}

// Invoke runs an operation of the API with the caller's credentials, on the leader if the operation
// requires that. body is sent as JSON, and the answer is decoded into the last argument. Either can
// be nil. The operation's errors are of type *[problem.Problem].
func (c *Call) Invoke(method, target string, body, into any) error {
	return c.InvokeContext(c.Context(), method, target, body, into)
}

// InvokeContext is [Call.Invoke] with a context that is derived from [Call.Context], such as one
// with a deadline.
func (c *Call) InvokeContext(ctx context.Context, method, target string, body, into any) (err error) {
	var data []byte
	if body != nil {
		data, err = json.Marshal(body)
		if err != nil {
			return fmt.Errorf("encode the request: %w", err)
		}
	}
	outer := c.Request()
	r, err := http.NewRequestWithContext(context.WithValue(ctx, outerCallerKey{}, c.Caller), method,
		target, bytes.NewReader(data))
	if err != nil {
		return problem.New(problem.NotFound, "no such path")
	}
	r.Header = outer.Header.Clone()
	r.Host = outer.Host
	r.RemoteAddr = outer.RemoteAddr
	r.TLS = outer.TLS
	r.Header.Set("Accept", JSONType)
	r.Header.Set("Content-Type", JSONType)
	r.Header.Set("X-Request-Id", c.RequestID())
	answer := &bufferedAnswer{header: make(http.Header)}
	c.server.echo.ServeHTTP(answer, r)
	if answer.status >= http.StatusMultipleChoices {
		return answer.problem()
	}
	if into == nil || answer.Len() == 0 {
		return nil
	}
	return json.Unmarshal(answer.Bytes(), into)
}

type bufferedAnswer struct {
	bytes.Buffer
	header http.Header
	status int
}

// Header implements http.ResponseWriter.
func (a *bufferedAnswer) Header() http.Header { return a.header }

// WriteHeader implements http.ResponseWriter.
func (a *bufferedAnswer) WriteHeader(status int) { a.status = status }

func (a *bufferedAnswer) problem() *problem.Problem {
	var w wire.Problem
	_ = json.Unmarshal(a.Bytes(), &w) // If this fails, the type is empty and treated as unknown.
	i := slices.IndexFunc(problem.All, func(k problem.Kind) bool { return k.Name == w.Type })
	if i < 0 {
		return problem.New(problem.Internal, "status %d: %s", a.status, w.Detail)
	}
	kind := problem.All[i]
	// Do not pass a redirect on. Its URL would be the internally invoked operation, not the URL
	// that the caller requested.
	if kind == problem.NotLeader {
		return problem.New(problem.NoLeader, "this node is not the leader: try again, or use the leader's address")
	}
	p := problem.New(kind, "%s", w.Detail)
	p.Field = w.Field
	return p
}
