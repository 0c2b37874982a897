package httpserver

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/labstack/echo/v4"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/node"
)

// Route is an operation of openapi.yaml.
type Route struct {
	Method   string
	Path     string
	access   Access
	servedBy servedBy
	Query    []string
	lists    []string
	handle   func(*Call) (Answer, error)
	onError  func(*Call, *problem.Problem) (Answer, error)
	// forwarded routes are never redirected.
	forwarded bool
}

// NewRoute adds the parameter `consistency` to reads.
func NewRoute(method, path string, who Access, by servedBy, handle func(*Call) (Answer, error), query ...string) Route {
	if by == Reads || by == StaleReads {
		query = append(query, consistencyParam)
	}
	return Route{Method: method, Path: path, access: who, servedBy: by, Query: query, handle: handle}
}

// WithLists adds query parameters that can be repeated.
func (r Route) WithLists(names ...string) Route {
	r.Query = slices.Concat(r.Query, names)
	r.lists = names
	return r
}

// Forwarded makes a follower fetch the leader's answer, for callers that cannot follow a redirect.
func (r Route) Forwarded() Route {
	r.forwarded = true
	return r
}

// OnError lets the route answer errors itself, such as with a page. The call may have neither caller
// nor state. An error that answer returns is sent as a problem.
func (r Route) OnError(answer func(*Call, *problem.Problem) (Answer, error)) Route {
	r.onError = answer
	return r
}

// Access defines which callers may use a route; the zero value denies all requests.
type Access struct {
	access.Rule
	// Object returns what the request is about, for limited callers. Without it, the request
	// concerns the whole cluster and they are denied.
	Object func(*Call) (access.Object, error)
}

// Public routes need no authentication.
var Public = Access{Rule: access.Rule{Open: func(*http.Request) bool { return true }}}

// OwnOnly is for answers that contain only what the caller can read.
func OwnOnly(*Call) (access.Object, error) { return access.Object{Filtered: true}, nil }

// echoPath is the path in echo's syntax: /v1/keys/:pubkey.
func (r Route) echoPath() string {
	return strings.NewReplacer("{", ":", "}", "").Replace(r.Path)
}

func (s *Server) router(routes []Route) *echo.Echo {
	e := echo.New()
	// Only the router's own errors arrive here. Unknown paths and methods are counted together, because
	// callers could fill the memory with them.
	none := &Route{Method: "none", Path: "none"}
	e.HTTPErrorHandler = func(err error, e echo.Context) {
		s.newCall(e, none).observe(func(*Call) error { return err })
	}
	add := func(r Route) {
		e.Add(r.Method, r.echoPath(), func(e echo.Context) error {
			s.newCall(e, &r).observe((*Call).answer)
			return nil
		})
	}
	for _, r := range routes {
		add(r)
		if r.Method == http.MethodGet { // for probes of load balancers (RFC 9110, section 9.3.2)
			r.Method = http.MethodHead
			add(r)
		}
	}
	e.Use(func(next echo.HandlerFunc) echo.HandlerFunc {
		return func(e echo.Context) error {
			if e.Request().Method != http.MethodOptions {
				return next(e)
			}
			s.newCall(e, none).observe(func(*Call) error { return next(e) }) // the router answers it
			return nil
		}
	})
	return e
}

// answer is serve with the route's own answers to errors.
func (c *Call) answer() error {
	err := c.serve()
	if err == nil || c.route.onError == nil || c.echo.Response().Committed {
		return err
	}
	p := c.server.problemOf(err, c.Request())
	a, unanswered := c.route.onError(c, p)
	switch {
	case errors.Is(unanswered, p):
		return err
	case unanswered != nil:
		return unanswered
	}
	c.logFailure(err, p)
	return a.send(c.echo)
}

// serve handles every request.
func (c *Call) serve() error {
	r := c.route
	caller, err := c.admit(r)
	if err != nil {
		return err
	}
	c.Caller = caller
	c.admitted = caller.Name
	if err := c.checkSession(r); err != nil {
		return err
	}
	if r.servedBy != WithoutState { // probes and scrapers may send any parameters
		c.Query, err = knownQuery(c.Request().URL, r.Query, r.lists)
		if err != nil {
			return err
		}
	}
	if err := c.prepareRead(r.servedBy); err != nil {
		if errors.Is(err, node.ErrNotLeader) && c.forwards() {
			return c.forward()
		}
		return err
	}
	if err := c.permit(r.access); err != nil {
		return err
	}
	a, err := r.handle(c)
	if err != nil {
		return err
	}
	return a.send(c.echo)
}
