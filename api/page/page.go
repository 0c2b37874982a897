// Package page is the web page. Each node renders it from its own state, so it works without a
// leader and without JavaScript. With JavaScript, the browser follows /v1/events, fetches the
// current view again after each change, and merges the new HTML into the document.
//
// Each view consists of a function in this package and a template of the same name. Views show only
// what the caller can read through the API. All changes are made through API operations (package
// action).
package page

import (
	"net/http"
	"slices"
	"sync/atomic"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/events"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/credentials"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/overview"
	"github.com/keysteward/keysteward/api/page/static"
	"github.com/keysteward/keysteward/api/signin"
	"github.com/keysteward/keysteward/api/validators"
)

// Config has the services from which the page gets its data.
type Config struct {
	Overview   *overview.Service
	Events     *events.Service
	Validators validators.Config
	OIDC       signin.OIDC
	// TokenHint says where to get an access token.
	TokenHint string
	// WithoutClouds hides logical clouds.
	WithoutClouds bool
	// OneAddress is set if browsers reach all nodes through one shared address, and cannot reach a
	// node at its own address.
	OneAddress bool
}

// Service has the handlers of the page.
type Service struct {
	cfg         Config
	refreshes   refreshCache
	lastFinal   atomic.Pointer[finalPage]
	credentials credentials.Counter
}

// New creates the [Service].
func New(cfg Config) *Service { return &Service{cfg: cfg} }

const homePath = "/ui/overview"

// maxParameter limits each query parameter of a view, in bytes.
const maxParameter = 8192

var viewParameters = []string{"q", "by", "ns", "pool", "state", "health", "area", "open", "after", "done"}

// Routes returns the routes of the web page, and the route /assignments, which also serves text and
// JSON.
func (s *Service) Routes() []httpserver.Route {
	const (
		get  = http.MethodGet
		post = http.MethodPost
	)
	const (
		localState   = httpserver.LocalState
		withoutState = httpserver.WithoutState
	)
	op := httpserver.NewRoute
	readers := httpserver.Access{Rule: access.Readers, Object: httpserver.OwnOnly}
	changers := httpserver.Access{Rule: access.Changers, Object: httpserver.OwnOnly}
	people := httpserver.Access{Rule: access.Rule{People: true}, Object: httpserver.OwnOnly}
	visitors := readers
	visitors.People = true
	assignmentReaders := readers
	assignmentReaders.Open = func(r *http.Request) bool {
		return s.cfg.Validators.AssignmentsPublic && (!validators.WantsHTML(r) || !access.HasSession(r))
	}
	routes := []httpserver.Route{
		op(get, "/", httpserver.Public, withoutState, redirectHome),
		op(get, "/assignments", assignmentReaders.WithSessions(), httpserver.StaleReads,
			s.serveAssignments, viewParameters...).ForForms(),
		op(get, "/allocations", assignmentReaders.WithSessions(), httpserver.StaleReads,
			s.serveAssignments, viewParameters...).ForForms(),
		op(get, "/assignments.csv", readers.WithSessions(), localState, s.downloadCSV, searchParameters...),
		op(get, "/ui/{view}", visitors.WithSessions(), localState, s.namedView, viewParameters...).ForForms(),
		op(get, ownCloudsPath, people.WithSessions(), localState, s.showOwnClouds),
		op(get, "/actions/{action}", changers.WithSessions(), localState, s.showDialog, "object").ForForms(),
		op(post, "/actions/{action}", changers.WithSessions(), localState, s.submitDialog, "object").ForForms(),
		op(get, "/static/{file}", httpserver.Public, withoutState, staticFile),
		op(get, "/sign-in", httpserver.Public, localState, s.showSignIn, "next", "error").ForForms(),
		op(post, "/sign-in", httpserver.Public, localState, s.signIn),
		op(get, commandLinePath, people.WithSessions(), localState, showConfirmation, attemptParameters...),
		op(post, commandLinePath, people.WithSessions(), localState, s.confirmCommandLine, attemptParameters...),
		op(post, "/sign-out", httpserver.Public, localState, signOut),
	}
	for i, r := range routes {
		routes[i] = r.OnError(showError)
	}
	return routes
}

func redirectHome(c *httpserver.Call) (httpserver.Answer, error) {
	to := "/assignments"
	if validators.WantsHTML(c.Request()) {
		to = homePath
	}
	return httpserver.Answer{Status: http.StatusFound, Header: http.Header{"Location": {to}, "Vary": {"Accept"}}}, nil
}

func (s *Service) serveAssignments(c *httpserver.Call) (httpserver.Answer, error) {
	if validators.WantsHTML(c.Request()) {
		return s.show(c, "assignments")
	}
	for _, name := range viewParameters {
		if c.Query.Has(name) && !slices.Contains([]string{"q", "ns", "pool"}, name) {
			return httpserver.Answer{}, problem.BadField(name, "only for Accept: text/html")
		}
	}
	if err := c.RefuseEmptyParameters(); err != nil {
		return httpserver.Answer{}, err
	}
	return validators.SearchAssignments(c, s.newSearch(c, false).holdings)
}

func (s *Service) namedView(c *httpserver.Call) (httpserver.Answer, error) {
	if !slices.Contains(access.Readers.Roles, c.Caller.Role) {
		return seeOther(ownCloudsPath), nil
	}
	return s.show(c, c.Param("view"))
}

func staticFile(c *httpserver.Call) (httpserver.Answer, error) {
	f, found := static.Lookup(c.Param("file"))
	if !found {
		return httpserver.Answer{}, problem.New(problem.NotFound, "no such file")
	}
	a := sendFile(c, http.StatusOK, f)
	// The file may be cached only if the browser asked for this node's version. During an upgrade,
	// a load balancer can pass the request to a node with other files.
	if c.Request().URL.RawQuery == static.Version() {
		a.Header.Set("Cache-Control", "max-age=31536000, immutable")
	}
	return a, nil
}
