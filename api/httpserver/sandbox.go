package httpserver

import (
	"context"
	"maps"
	"slices"

	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// InSandbox returns a call by the same caller that reads and changes only a sandbox, for a dry run.
// The returned call checks no access. Pass it only to handlers whose only side effects go through
// [Call.Propose].
func (c *Call) InSandbox(
	ctx context.Context, sandbox *fsm.CloudSandbox, method string, params map[string]string, body []byte,
) *Call {
	r := c.Request().Clone(ctx)
	r.Method = method
	r.Header.Del("Idempotency-Key")
	e := c.server.echo.NewContext(r, nil)
	names := slices.Collect(maps.Keys(params))
	values := make([]string, len(names))
	for i, name := range names {
		values[i] = params[name]
	}
	e.SetParamNames(names...)
	e.SetParamValues(values...)
	return &Call{server: c.server, echo: e, route: c.route, id: c.id, Caller: c.Caller, body: body, sandbox: sandbox}
}

// ProblemOf returns what the caller would be told about an error.
func (c *Call) ProblemOf(err error) *problem.Problem { return c.server.problemOf(err, c.Request()) }

type sandboxNode struct {
	Node

	sandbox *fsm.CloudSandbox
}

// View implements Node.
func (n sandboxNode) View() *fsm.View { return n.sandbox.View() }

// Propose implements Node.
func (n sandboxNode) Propose(_ context.Context, cmd *fsmpb.Command) (any, error) {
	return n.sandbox.Decide(cmd)
}
