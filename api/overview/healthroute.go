package overview

import (
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// filterParams are the query parameters that [filterOf] reads.
var filterParams = []string{"pool", "namespace", "pod", "key"}

func filterOf(c *httpserver.Call) (Filter, error) {
	f := Filter{Pool: c.Query.Get("pool"), Namespace: c.Query.Get("namespace"), Pod: c.Query.Get("pod")}
	for _, name := range filterParams {
		if c.Query.Has(name) && c.Query.Get(name) == "" {
			return f, problem.BadField(name, "is empty: give a value, or leave it out")
		}
	}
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
	s.currentOverview(0) // The answer must have the items that /v1/attention has now.
	objects := append([]wire.ObjectHealth{}, s.Health(c.Caller, f)...)
	return httpserver.OK(wire.HealthList{Objects: objects}), nil
}
