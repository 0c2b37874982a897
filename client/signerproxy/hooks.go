package signerproxy

import (
	"cmp"
	"fmt"
	"net/http"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

// LeavePath is the endpoint that makes the pod leave its pool. It takes a POST request. The
// response is sent once the validator client may stop.
const LeavePath = "/keysteward/v1/leave"

// leaveStartWait is how long a GET /covered request waits for the pod to begin leaving its pool. A
// preStop hook sends that request to learn when the validator client may stop. Kubernetes runs the
// preStop hooks of all containers at the same time, so the request can arrive before the proxy is
// told to leave.
const leaveStartWait = 10 * time.Second

// Health returns the handler for probes and hooks. Its endpoints are read-only, so they are safe to
// serve on the pod's address. GET /readyz reports whether the validator client is working with its
// assigned keys. While the pod is leaving its pool, GET /covered blocks until the client may stop.
// GET /metrics serves the metrics for Prometheus.
func (p *Proxy) Health() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", p.metrics.handler)
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		if reason := p.reporter.notReady(); reason != "" {
			http.Error(w, reason, http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ready")
	})
	mux.HandleFunc("GET /covered", func(w http.ResponseWriter, r *http.Request) {
		if p.reporter == nil || sleep.UnlessCalled(r.Context(), leaveStartWait, p.reporter.leaving.c) {
			fmt.Fprintln(w, "the pod is not leaving a pool")
			return
		}
		p.reporter.awaitDone(w, r)
	})
	return mux
}

func (s *shareReporter) leave(w http.ResponseWriter, r *http.Request) {
	s.leaving.set()
	s.awaitDone(w, r)
}

func (s *shareReporter) awaitDone(w http.ResponseWriter, r *http.Request) {
	select {
	case <-s.done.c:
		fmt.Fprintln(w, "the validator client may stop")
	case <-r.Context().Done():
	}
}

func (s *shareReporter) notReady() (reason string) {
	if s == nil {
		return ""
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch err := cmp.Or(s.answerFault.err, s.clientFault.err); {
	case err != nil:
		return err.Error()
	case s.leaving.isSet():
		return "the pod is leaving"
	case !s.share.Ready:
		return cmp.Or(s.share.Reason, "the client does not serve its share yet")
	}
	return ""
}
