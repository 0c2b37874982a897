package httpserver

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/labstack/echo/v4"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/node"
)

// Route is an operation of openapi.yaml.
type Route struct {
	Method     string
	Path       string
	access     Access
	servedBy   servedBy
	Query      []string
	listParams []string
	handle     func(*Call) (Answer, error)
	onError    func(*Call, *problem.Problem) (Answer, error)
	// maxBody replaces MaxBody, unless it is zero.
	maxBody int64
	// forwarded makes a follower fetch the leader's answer instead of redirecting the caller.
	forwarded bool
	// needsNetwork and anyNetwork are set by [OnOwnNetwork] and [Route.OnAnyNetwork].
	needsNetwork, anyNetwork bool
	// anyLevel is set by [Route.AtAnyLevel].
	anyLevel bool
	// forForms is set by [Route.ForForms].
	forForms bool
	// largeBody is set by [Route.WithLargeBody].
	largeBody bool
}

// NewRoute creates a route that accepts the given query parameters. Reads also accept the parameter
// `consistency`.
func NewRoute(method, path string, who Access, by servedBy, handle func(*Call) (Answer, error), query ...string) Route {
	if by == Reads || by == StaleReads {
		query = append(query, consistencyParam)
	}
	return Route{Method: method, Path: path, access: who, servedBy: by, Query: query, handle: handle}
}

// Roles returns the roles that may call the route. The lists in openapi.yaml are generated from
// them.
func (r Route) Roles() []access.Role { return slices.Clone(r.access.Roles) }

// WithLists adds query parameters that can be repeated.
func (r Route) WithLists(names ...string) Route {
	r.Query = slices.Concat(r.Query, names)
	r.listParams = names
	return r
}

// ForForms accepts empty query parameters, which a browser sends for the unused fields of a form.
func (r Route) ForForms() Route {
	r.forForms = true
	return r
}

// Forwarded makes a follower fetch the leader's answer, for callers that cannot follow a redirect.
func (r Route) Forwarded() Route {
	r.forwarded = true
	return r
}

// AtAnyLevel lets a node below the lowest feature level serve the route, because operators need it
// to find out why the node stays there.
func (r Route) AtAnyLevel() Route {
	r.anyLevel = true
	return r
}

// OnOwnNetwork guards the OnLeader routes among the given routes. The leader refuses them if its
// flags name a different Ethereum network than the one that the cluster's data belongs to.
func OnOwnNetwork(routes []Route) []Route {
	for i, r := range routes {
		routes[i].needsNetwork = r.servedBy == OnLeader && !r.anyNetwork
	}
	return routes
}

// OnAnyNetwork exempts a route from [OnOwnNetwork].
func (r Route) OnAnyNetwork() Route {
	r.anyNetwork = true
	return r
}

func (c *Call) handle() (Answer, error) {
	if check := c.server.cfg.WrongNetwork; c.route.needsNetwork && check != nil {
		if err := check(); err != nil {
			return Answer{}, err
		}
	}
	return c.route.handle(c)
}

// OnError lets the route answer errors itself, for example with an HTML page. The error can occur
// early, so the Caller and View fields of the call may still be unset. If the function returns an
// error, that error is sent as a problem.
func (r Route) OnError(answer func(*Call, *problem.Problem) (Answer, error)) Route {
	r.onError = answer
	return r
}

// Access defines which callers may use a route; the zero value denies all requests. Every route
// must also declare whether browser sessions may use it, with [Access.WithSessions] or
// [Access.NoSessions].
type Access struct {
	access.Rule
	// Object returns the resource that the request accesses, so that it can be checked against the
	// caller's limits. If Object is nil, the request needs access to the whole cluster, and limited
	// callers are denied.
	Object func(*Call) (access.Object, error)

	sessions sessionUse
}

// Public routes need no authentication.
var Public = Access{Rule: access.Rule{Open: func(*http.Request) bool { return true }}}.WithSessions()

// OwnOnly is an Access.Object function that skips the check of the caller's limits. The route's
// handler must then filter the answer itself, so that it contains only what the caller may read.
func OwnOnly(*Call) (access.Object, error) { return access.Object{Filtered: true}, nil }

// echoPath is the path in echo's syntax: /v1/keys/:pubkey.
func (r Route) echoPath() string {
	return strings.NewReplacer("{", ":", "}", "").Replace(r.Path)
}

func (s *Server) router(routes []Route) *echo.Echo {
	e := echo.New()
	// Only the router's own errors arrive here. All unknown paths and methods share one metric
	// label, because callers could otherwise fill the memory with new labels.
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
		if r.Method == http.MethodGet { // Load balancers probe with HEAD (RFC 9110, section 9.3.2).
			r.Method = http.MethodHead
			add(r)
		}
	}
	e.Use(func(next echo.HandlerFunc) echo.HandlerFunc {
		return func(e echo.Context) error {
			if e.Request().Method != http.MethodOptions {
				return next(e)
			}
			// The router itself answers OPTIONS.
			s.newCall(e, none).observe(func(*Call) error { return next(e) })
			return nil
		}
	})
	return e
}

// answer calls serve, and passes an error to the route's own error handler if it has one.
func (c *Call) answer() error {
	err := c.serve()
	if err == nil || c.route.onError == nil || c.echo.Response().Committed {
		return err
	}
	p := c.server.problemOf(err, c.Request())
	a, handlerErr := c.route.onError(c, p)
	switch {
	case errors.Is(handlerErr, p):
		return err
	case handlerErr != nil:
		return handlerErr
	}
	c.logFailure(err, p)
	return a.send(c)
}

// checkFloor refuses all routes that use the state while this node is below the lowest feature
// level. It precedes authentication, which may need an answer that an older leader cannot give. The
// problem's type makes clients try another node.
func (c *Call) checkFloor() error {
	check := c.server.cfg.BelowFloor
	if check == nil || c.route.servedBy == WithoutState || c.route.anyLevel {
		return nil
	}
	if err := check(); err != nil {
		return problem.New(problem.NoLeader, "%s", err)
	}
	return nil
}

// serve runs the checks and then the handler. Every request to a route goes through it.
func (c *Call) serve() error {
	r := c.route
	if err := c.checkFloor(); err != nil {
		return err
	}
	admittedAsLeader := c.Node().Leads()
	caller, err := c.admit(r)
	if err != nil {
		return err
	}
	c.Caller = caller
	c.callerName = caller.Name
	release, err := c.reserveMemory()
	if err != nil {
		return err
	}
	defer release()
	if err := c.checkSession(r); err != nil {
		return err
	}
	if r.servedBy != WithoutState { // Probes and scrapers may send any parameters.
		c.Query, err = parseKnownQuery(c.Request().URL, r.Query, r.listParams)
		if err == nil && !r.forForms {
			err = c.RefuseEmptyParameters()
		}
		if err != nil {
			return err
		}
	}
	if err := c.prepareRead(r.servedBy); err != nil {
		if errors.Is(err, node.ErrNotLeader) && c.shouldForward() {
			return c.forward()
		}
		return err
	}
	// A node that was elected while the request waited has applied more of the log, which may have
	// revoked the token.
	electedSince := !admittedAsLeader && c.Node().Leads()
	if electedSince && caller.Method != "" {
		err = c.AdmitAgain()
	} else {
		err = c.permit(r.access)
	}
	if err != nil {
		return err
	}
	a, err := c.handle()
	if isForLeader(err) && c.shouldForward() {
		// The handler has consumed the body, so it is too late to forward.
		return leaderChangedError()
	}
	if err != nil {
		return err
	}
	return a.send(c)
}
