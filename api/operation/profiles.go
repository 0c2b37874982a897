package operation

import (
	"net/http"
	"net/http/pprof"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
)

// instantProfiles are the profiles that are returned at once, without a recording period. The
// "block" and "mutex" profiles are empty without --profile-contention. The "cmdline" profile is
// left out, because only the owner of the host should see the flags.
var instantProfiles = []string{"allocs", "block", "goroutine", "heap", "mutex", "threadcreate"}

// maxProfileTime is the longest recording period. It is shorter than the write timeout of the
// server.
const maxProfileTime = time.Minute

// profiles lists the profiles as an HTML page.
func (s *Service) profiles(c *httpserver.Call) (httpserver.Answer, error) {
	if !strings.HasSuffix(c.Request().URL.Path, "/") {
		// The page's links are relative.
		return httpserver.Answer{Handler: http.RedirectHandler("/debug/pprof/", http.StatusFound)}, nil
	}
	return httpserver.Answer{Handler: http.HandlerFunc(pprof.Index)}, nil
}

// profile returns a snapshot profile, or records a profile for as long as the query parameter
// "seconds" says. Profiles contain stacks and numbers, but no memory contents.
func (s *Service) profile(c *httpserver.Call) (httpserver.Answer, error) {
	name := c.Param("profile")
	seconds := c.Request().URL.Query().Get("seconds")
	recorders := map[string]http.HandlerFunc{"profile": pprof.Profile, "trace": pprof.Trace}
	record := recorders[name]
	switch n, err := strconv.Atoi(seconds); {
	case record == nil && !slices.Contains(instantProfiles, name):
		return httpserver.Answer{}, problem.New(problem.NotFound, "no such profile: see /debug/pprof/")
	case record == nil && seconds != "":
		return httpserver.Answer{}, problem.BadField("seconds", "not supported by this profile")
	case record == nil:
		return httpserver.Answer{Handler: pprof.Handler(name)}, nil
	case seconds != "" && (err != nil || n < 1 || n > int(maxProfileTime/time.Second)):
		return httpserver.Answer{}, problem.BadField("seconds", "expected 1 to %d", maxProfileTime/time.Second)
	}
	return httpserver.Answer{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() { <-s.profileSlots }()
		record(w, r)
	})}, s.beginProfile()
}

// beginProfile fails if another CPU profile or trace is being recorded. The runtime also allows
// only one of each at a time.
func (s *Service) beginProfile() error {
	select {
	case s.profileSlots <- struct{}{}:
		return nil
	default:
		return problem.New(problem.Overloaded, "another CPU profile or trace is in progress")
	}
}
