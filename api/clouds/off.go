package clouds

import (
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
)

// TurnedOff replaces each route with one that refuses every request, saying that logical clouds are
// turned off.
func TurnedOff(routes []httpserver.Route) (off []httpserver.Route) {
	refuse := func(*httpserver.Call) (httpserver.Answer, error) {
		return httpserver.Answer{}, problem.New(problem.TurnedOff,
			"logical clouds are turned off: start the servers without --logical-clouds off")
	}
	for _, r := range routes {
		off = append(off, httpserver.NewRoute(r.Method, r.Path, httpserver.Public,
			httpserver.WithoutState, refuse, r.Query...))
	}
	return off
}
