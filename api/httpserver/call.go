package httpserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

// proposeTimeout limits the wait for the outcome of a command.
const proposeTimeout = 30 * time.Second

// Call represents one HTTP request while it is being handled.
type Call struct {
	server *Server
	echo   echo.Context
	route  *Route
	id     string
	// callerName is the caller's name for the access log.
	callerName string
	Caller     access.Caller
	Query      url.Values
	// Object is the resource that the caller's access was checked against. The zero value means the
	// whole cluster.
	Object access.Object
	// body caches the request body once [Body] or [JSONBody] has read it.
	body any
	// absent has the fields that are missing from the body that [Body] decoded. The value says
	// whether openapi.yaml requires the field.
	absent map[string]bool
	// View is the state from which a read is answered, and AgeMs is an upper bound on the age of
	// that state in milliseconds. View is nil on routes that are not reads.
	View  *fsm.View
	AgeMs int64
	// sandbox is set during a dry run, where it replaces the replicated state.
	sandbox *fsm.CloudSandbox
}

// Context returns the request's context, which is canceled when the client disconnects.
func (c *Call) Context() context.Context { return c.echo.Request().Context() }

// UntilShutdown returns a context that is canceled when the client disconnects or the server stops.
// It is meant for endless answers, such as event streams.
func (c *Call) UntilShutdown() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(c.Context())
	forget := context.AfterFunc(c.server.holds.stopping, cancel)
	return ctx, func() { forget(); cancel() }
}

// Request returns the HTTP request.
func (c *Call) Request() *http.Request { return c.echo.Request() }

// Response returns the response writer. Use it only to set deadlines and limits: handlers return an
// [Answer] instead of writing.
func (c *Call) Response() http.ResponseWriter { return c.echo.Response().Writer }

// RequestID returns the request ID that the client sent, or a generated one.
func (c *Call) RequestID() string { return c.id }

// Param returns the value of a path parameter.
func (c *Call) Param(name string) string { return c.echo.Param(name) }

// Node returns the cluster member that handles the request.
func (c *Call) Node() Node {
	if c.sandbox != nil {
		return sandboxNode{c.server.cfg.Node, c.sandbox}
	}
	return c.server.cfg.Node
}

// Shares returns the component that distributes the keys of shared pools among pods. It is nil if
// the remote signer is disabled.
func (c *Call) Shares() *shares.Shares { return c.server.cfg.Shares }

// PodsOf returns the pods that a key is assigned to. It leaves out the pods that the caller may not
// see.
func (c *Call) PodsOf(k *fsmpb.Key) []*fsmpb.Pod {
	return slices.DeleteFunc(c.Shares().PodsOf(k), func(p *fsmpb.Pod) bool {
		return !c.Caller.Sees(p.GetNamespace(), p.GetName())
	})
}

// Lists reports whether key k appears when the caller lists keys. The list has the keys that the
// caller has access to, and the keys of shared pools that are assigned to the caller's pods. Being
// listed gives the caller no right to act on a key.
func (c *Call) Lists(k *fsmpb.Key) bool {
	if c.Caller.SeesKey(k) {
		return true
	}
	return c.Caller.InPool(c.View.PoolOf(k)) && len(c.PodsOf(k)) > 0
}

// Log returns a logger that adds the request and its caller to every message.
func (c *Call) Log() *slog.Logger {
	return c.server.cfg.Logger.With("caller", c.Caller.Name, "remote", c.Caller.Remote, "method", c.Request().Method,
		"route", c.route.Path, "request_id", c.RequestID(), "credential", c.Caller.Credential)
}

// permit determines the request's object and checks the caller's access to it. Nothing else sets
// [Call].Object, so a handler cannot use an object that was not checked.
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

// AdmitAgain authenticates and authorizes the caller again. Use it after a request has waited,
// because the caller may have lost its access in the meantime.
func (c *Call) AdmitAgain() (err error) {
	a := c.route.access
	c.Caller, err = c.server.gate.AdmitAgain(c.Request(), a.Rule, c.Caller)
	if err != nil {
		return err
	}
	return c.permit(a)
}

// Deny denies the request. The reason is a label in the metric of denied requests.
func (c *Call) Deny(reason string, p *problem.Problem) error {
	return c.server.gate.Deny(c.Caller.Remote, reason, p)
}

// DenyAccess denies a request for something outside the pod, namespaces, projects or pools to which
// the caller is restricted.
func (c *Call) DenyAccess(what string) error { return c.server.gate.DenyAccess(c.Caller, what) }

// DenyRepeat denies a request that was repeated too often, and tells the client how long to wait.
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

// Propose proposes a command. It adds the caller and the request ID, which the audit records need.
func (c *Call) Propose(cmd *fsmpb.Command) (any, error) {
	if err := c.server.gate.LimitChanges(c.Caller, c.Object); err != nil {
		return nil, err
	}
	release, err := c.reserveRecordsOf(cmd)
	if err != nil {
		return nil, err
	}
	defer release()
	cmd.Caller = c.Caller.Proto()
	cmd.RequestId = c.RequestID()
	return Await(c, func(ctx context.Context) (any, error) { return c.Node().Propose(ctx, cmd) })
}

// Await calls propose with a timeout. After the timeout the outcome is unknown: the command may
// still be applied.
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

// Guard prevents a race between a permission check that reads the state and the change that the
// check allows. It takes one lock that all callers with restricted access share (see
// [access.Caller.Limited]), so none of them can modify the state in between. Guard also confirms
// that this node is the leader. It does nothing for an unrestricted caller.
func (c *Call) Guard() (release func(), err error) {
	if !c.Caller.Limited() || c.sandbox != nil {
		return func() {}, nil
	}
	guarded := c.server.guardLock
	select {
	case guarded <- struct{}{}:
	case <-c.Context().Done():
		return nil, fmt.Errorf("wait for another limited caller's change to finish: %w", c.Context().Err())
	}
	release = func() { <-guarded }
	if err := c.Barrier(); err != nil {
		release()
		return nil, err
	}
	return release, nil
}
