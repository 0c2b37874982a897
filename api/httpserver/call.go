package httpserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

// proposeTimeout limits the wait for the outcome of a command.
const proposeTimeout = 30 * time.Second

// Call is one request.
type Call struct {
	server *Server
	echo   echo.Context
	route  *Route
	id     string
	// admitted is the caller's name for the access log.
	admitted string
	Caller   access.Caller
	Query    url.Values
	// Object is what the caller was permitted to access; zero for the whole cluster.
	Object access.Object
	// body is the result of [Body], nil before.
	body any
	// View is the state to answer a read from, and AgeMs its maximum age; nil for other routes.
	View  *fsm.View
	AgeMs int64
}

// Context ends when the client disconnects.
func (c *Call) Context() context.Context { return c.echo.Request().Context() }

// UntilShutdown is [Call.Context] for answers without an end: it also ends when the server stops.
func (c *Call) UntilShutdown() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(c.Context())
	forget := context.AfterFunc(c.server.holds.stopping, cancel)
	return ctx, func() { forget(); cancel() }
}

// Request is the HTTP request.
func (c *Call) Request() *http.Request { return c.echo.Request() }

// Response is for deadlines only; handlers return an [Answer].
func (c *Call) Response() http.ResponseWriter { return c.echo.Response().Writer }

// RequestID is the client's, or a new one.
func (c *Call) RequestID() string { return c.id }

// Param is a path parameter.
func (c *Call) Param(name string) string { return c.echo.Param(name) }

// Node is the member that answers.
func (c *Call) Node() Node { return c.server.cfg.Node }

// Shares can be nil.
func (c *Call) Shares() *shares.Shares { return c.server.cfg.Shares }

// Log adds the request and its caller to messages.
func (c *Call) Log() *slog.Logger {
	return c.server.cfg.Logger.With("caller", c.Caller.Name, "remote", c.Caller.Remote, "method", c.Request().Method,
		"route", c.route.Path, "request_id", c.RequestID())
}

// permit is the only source of [Call].Object, so handlers cannot use an object that was not
// checked.
func (c *Call) permit(a Access) (err error) {
	var o access.Object
	if a.Object != nil {
		o, err = a.Object(c)
		if err != nil {
			return err
		}
	}
	c.Object = o
	return c.server.gate.Permit(c.Caller, o)
}

// AdmitAgain checks the caller of a held request again.
func (c *Call) AdmitAgain() (err error) {
	a := c.route.access
	c.Caller, err = c.server.gate.AdmitAgain(c.Request(), a.Rule, c.Caller)
	if err != nil {
		return err
	}
	return c.permit(a)
}

// Deny denies the request for a reason that is counted.
func (c *Call) Deny(reason string, p *problem.Problem) error {
	return c.server.gate.Deny(c.Caller.Remote, reason, p)
}

// DenyAccess denies a limited caller access to something outside its limits.
func (c *Call) DenyAccess(what string) error { return c.server.gate.DenyAccess(c.Caller, what) }

// DenyRepeat denies the same request within a short time.
func (c *Call) DenyRepeat(wait time.Duration, format string, args ...any) error {
	p := problem.New(problem.TooManyRequests, format, args...)
	p.Retry = wait
	return c.Deny("too-many-repeats", p)
}

// RequireUnsealed returns [node.ErrSealed] on a sealed node.
func (c *Call) RequireUnsealed() error {
	if _, sealed := c.server.cfg.Sealed(); sealed {
		return node.ErrSealed
	}
	return nil
}

// Propose proposes a command with the caller for its audit records.
func (c *Call) Propose(cmd *fsmpb.Command) (any, error) {
	cmd.Caller = c.Caller.Proto()
	cmd.RequestId = c.RequestID()
	return Await(c, func(ctx context.Context) (any, error) { return c.Node().Propose(ctx, cmd) })
}

// Await limits the wait for the outcome of a command. After the timeout the outcome is unknown: the
// command may still be applied.
func Await[T any](c *Call, propose func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(c.Context(), proposeTimeout)
	defer cancel()
	value, err := propose(ctx)
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		err = node.ErrUnknownOutcome
	}
	return value, err
}

// ProposeFor proposes a command that returns a T.
func ProposeFor[T any](c *Call, cmd *fsmpb.Command) (T, error) {
	value, err := c.Propose(cmd)
	if err != nil {
		var none T
		return none, err
	}
	got, isT := value.(T)
	if !isT {
		return got, fmt.Errorf("%T returned %T", cmd.GetBody(), value)
	}
	return got, nil
}

// Change proposes a command and answers 204.
func (c *Call) Change(cmd *fsmpb.Command) (Answer, error) {
	_, err := c.Propose(cmd)
	return Answer{Status: http.StatusNoContent}, err
}

// Guard serializes changes of limited callers whose limits depend on the state, so that no decision
// uses state that another one is changing. It makes sure that the state is that of the leader.
func (c *Call) Guard() (release func(), err error) {
	if !c.Caller.Limited() {
		return func() {}, nil
	}
	guarded := c.server.guarded
	select {
	case guarded <- struct{}{}:
	case <-c.Context().Done():
		return nil, fmt.Errorf("wait for the change of another limited caller: %w", c.Context().Err())
	}
	release = func() { <-guarded }
	if err := c.Barrier(); err != nil {
		release()
		return nil, err
	}
	return release, nil
}
