package httpserver

import (
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/internal/problem"
)

// These are the limits of query parameters.
const (
	waitParam = "wait"
	// MaxWait is the largest allowed value of the query parameter "wait".
	MaxWait      = time.Minute
	defaultLimit = 1000
	maxLimit     = 10_000
)

// parseKnownQuery rejects unknown and repeated parameters: a misspelled `confirmStopped` must not
// be ignored.
func parseKnownQuery(u *url.URL, known, lists []string) (url.Values, error) {
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return nil, problem.New(problem.InvalidField, "malformed query")
	}
	for name, values := range query {
		if !slices.Contains(known, name) {
			return nil, problem.BadField(problem.QuoteName(name), "unknown parameter")
		}
		if len(values) != 1 && !slices.Contains(lists, name) {
			return nil, problem.BadField(name, "given %d times: expected once", len(values))
		}
	}
	return query, nil
}

// mayBeEmpty has the query parameters that select nothing. EMCO's flags "clusters" and "resources"
// have no value.
var mayBeEmpty = []string{
	"after",
	"cursor",
	"from",
	"replaceCluster",
	"next",
	"cloud",
	"choose",
	"clusters",
	"resources",
}

// RefuseEmptyParameters keeps a script's unset variable from selecting everything, or a default. It
// runs for every route except those of [Route.ForForms].
func (c *Call) RefuseEmptyParameters() error {
	isEmpty := func(value string) bool { return strings.TrimSpace(value) == "" }
	for _, name := range c.route.Query {
		if slices.ContainsFunc(c.Query[name], isEmpty) && !slices.Contains(mayBeEmpty, name) {
			return problem.BadField(name, "empty: give it a value, or omit the parameter")
		}
	}
	return nil
}

// Wait returns the query parameter "wait", which says how long the request may wait for a state
// change.
func (c *Call) Wait() (time.Duration, error) {
	if !c.Query.Has(waitParam) {
		return 0, nil
	}
	d, err := time.ParseDuration(c.Query.Get(waitParam))
	if err != nil || d < 0 || d > MaxWait {
		return 0, problem.BadField(waitParam, "%s is not a duration between 0s and %s, such as 30s",
			problem.Quote(c.Query.Get(waitParam)), MaxWait)
	}
	return d, nil
}

// Limit returns the query parameter "limit", which is the maximum number of items in a page.
func (c *Call) Limit() (int, error) {
	if !c.Query.Has("limit") {
		return defaultLimit, nil
	}
	n, err := strconv.Atoi(c.Query.Get("limit"))
	if err != nil || n < 1 || n > maxLimit {
		return 0, problem.BadField("limit", "%s is not a number between 1 and %d",
			problem.Quote(c.Query.Get("limit")), maxLimit)
	}
	return n, nil
}

// Flag returns a boolean query parameter. It is false if the parameter is absent.
func (c *Call) Flag(name string) (bool, error) {
	switch v := c.Query.Get(name); {
	case !c.Query.Has(name), v == "false":
		return false, nil
	case v == "true":
		return true, nil
	default:
		return false, problem.BadField(name, "%s must be true or false", problem.Quote(v))
	}
}
