package events

import (
	"slices"
	"strconv"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const maxLimit = 1000

func listRecent(c *httpserver.Call) (httpserver.Answer, error) {
	f, err := filterOf(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if c.Query.Has("key") && c.Caller.ReadsAudit() {
		k, err := FindKey(c.View, "key", c.Query.Get("key"))
		if err != nil {
			return httpserver.Answer{}, err
		}
		history := OfKey(c.View, k).Events
		return httpserver.OK(wire.EventList{Events: history[max(0, len(history)-f.Limit):]}), nil
	}
	list, _ := List(c.View, c.Caller, f)
	slices.Reverse(list)
	return httpserver.OK(wire.EventList{Events: append([]wire.Event{}, list...)}), nil
}

func filterOf(c *httpserver.Call) (Filter, error) {
	f := Filter{Namespace: c.Query.Get("namespace"), Pod: c.Query.Get("pod"), Limit: defaultLimit}
	if c.Query.Has("limit") {
		f.Limit, _ = strconv.Atoi(c.Query.Get("limit"))
	}
	switch {
	case f.Limit < 1 || f.Limit > maxLimit:
		return f, problem.BadField("limit", "%s is not a number between 1 and %d",
			problem.Quote(c.Query.Get("limit")), maxLimit)
	case f.Pod != "" && f.Namespace == "":
		return f, problem.BadField("pod", "a pod needs its namespace: add the parameter namespace")
	case !c.Query.Has("key"):
		return f, nil
	case f.Namespace != "":
		return f, problem.BadField("key", "cannot be combined with namespace or pod")
	}
	pubkey, err := validator.ParsePublicKey(c.Query.Get("key"))
	if err != nil {
		return f, problem.BadField("key", "not a BLS public key: expected 0x and %d hex digits", 2*fsm.PubkeyLength)
	}
	f.Search = httpserver.Hex(pubkey[:])
	return f, nil
}
