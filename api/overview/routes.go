package overview

import (
	"net/http"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// These are the numbers of rows on the overview, and in an answer of the API.
const (
	overviewRows = 12
	defaultRows  = 100
	maxRows      = 1000
)

// Routes returns the API operations for the overview and the attention list.
func (s *Service) Routes() []httpserver.Route {
	readers := httpserver.Access{Rule: access.Readers, Object: httpserver.OwnOnly}
	attention := func(c *httpserver.Call) (httpserver.Answer, error) {
		return httpserver.OK(s.Attention(c.Caller)), nil
	}
	overview := func(c *httpserver.Call) (httpserver.Answer, error) { return httpserver.OK(s.Overview(c.Caller)), nil }
	return []httpserver.Route{
		httpserver.NewRoute(http.MethodGet, "/v1/attention", readers.WithSessions(), httpserver.LocalState, attention),
		httpserver.NewRoute(http.MethodGet, "/v1/overview", readers.WithSessions(), httpserver.LocalState, overview),
		httpserver.NewRoute(http.MethodGet, "/v1/health", readers.WithSessions(),
			httpserver.LocalState, s.listHealth, filterParams...),
		s.gridRoute(readers.WithSessions()),
	}
}

func (s *Service) gridRoute(readers httpserver.Access) httpserver.Route {
	return httpserver.NewRoute(http.MethodGet, "/v1/epochs", readers, httpserver.LocalState,
		s.getGrid, append([]string{"limit"}, filterParams...)...)
}

func (s *Service) getGrid(c *httpserver.Call) (httpserver.Answer, error) {
	f, err := filterOf(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	limit, err := c.Limit()
	switch {
	case !c.Query.Has("limit"):
		limit = defaultRows
	case err != nil, limit > maxRows:
		return httpserver.Answer{}, problem.BadField("limit",
			"%s is not a number between 1 and %d", problem.Quote(c.Query.Get("limit")), maxRows)
	}
	return httpserver.OK(s.Grid(c.Caller, f, limit)), nil
}

// filterParams are the query parameters that [filterOf] reads.
var filterParams = []string{"pool", "namespace", "pod", "key"}

func filterOf(c *httpserver.Call) (Filter, error) {
	f := Filter{Pool: c.Query.Get("pool"), Namespace: c.Query.Get("namespace"), Pod: c.Query.Get("pod")}
	if f.Pod != "" && f.Namespace == "" {
		return f, problem.BadField("namespace", "is missing: a pod needs its namespace")
	}
	if !c.Query.Has("key") {
		return f, nil
	}
	if f.Pool != "" || f.Namespace != "" {
		return f, problem.BadField("key", "cannot be combined with pool, namespace or pod")
	}
	pubkey, err := validator.ParsePublicKey(c.Query.Get("key"))
	if err != nil {
		return f, problem.BadField("key", "not a public key: expected 0x and %d hex digits", 2*fsm.PubkeyLength)
	}
	f.Key = pubkey[:]
	return f, nil
}

func (s *Service) listHealth(c *httpserver.Call) (httpserver.Answer, error) {
	f, err := filterOf(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	s.current(0) // The answer must have the items that /v1/attention has now.
	objects := append([]wire.ObjectHealth{}, s.Health(c.Caller, f)...)
	return httpserver.OK(wire.HealthList{Objects: objects}), nil
}
