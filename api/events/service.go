package events

import (
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const maxStreams = 2000

// Service serves streams of events.
type Service struct {
	attention func(access.Caller) (leader string, items int)
	nodeID    func() string
	streams   atomic.Int64
	// recent caches the newest events in encoded form, so that all streams share one encoding of
	// each event. Callers who may read audit records get other credentials, and have their own.
	recent, recentOfAuditors [1024]atomic.Pointer[encodedEvent]
}

type encodedEvent struct {
	record *fsmpb.Audit
	frame  []byte
}

// New creates the service and registers the metric of open streams. For every heartbeat of a
// stream, the service calls attention to get the leader and the number of items that need the
// caller's attention.
func New(server httpserver.Config, attention func(access.Caller) (leader string, items int)) (*Service, error) {
	s := &Service{attention: attention, nodeID: sync.OnceValue(func() string { return server.Node.Status().NodeID })}
	return s, server.Registry.Register(prometheus.NewGaugeFunc(
		prometheus.GaugeOpts{Name: "keysteward_event_streams", Help: "Open streams of /v1/events."},
		func() float64 { return float64(s.streams.Load()) },
	))
}

// Routes are the operations on events.
func (s *Service) Routes() []httpserver.Route {
	readers := httpserver.Access{Rule: access.Readers, Object: httpserver.OwnOnly}
	auditors := httpserver.Access{Rule: access.Auditors}
	return []httpserver.Route{
		httpserver.NewRoute(http.MethodGet, "/v1/keys/{pubkey}/events", auditors.WithSessions(),
			httpserver.Reads, listKeyEvents),
		httpserver.NewRoute(http.MethodGet, "/v1/activity", readers.WithSessions(), httpserver.LocalState, listRecent,
			"namespace", "pod", "key", "limit"),
		httpserver.NewRoute(http.MethodGet, "/v1/events", readers.WithSessions(),
			httpserver.LocalState, s.openStream, "after", "follow"),
	}
}

func (s *Service) openStream(c *httpserver.Call) (httpserver.Answer, error) {
	follow, err := c.Flag("follow")
	if err != nil {
		return httpserver.Answer{}, err
	}
	from, err := startPosition(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	// X-Accel-Buffering keeps nginx from buffering the events.
	answer := httpserver.Answer{Status: http.StatusOK, Header: http.Header{
		"Content-Type": {"text/event-stream"}, "Cache-Control": {"no-store"}, "X-Accel-Buffering": {"no"},
	}}
	if c.Request().Method == http.MethodHead {
		return answer, nil
	}
	if s.streams.Add(1) > maxStreams {
		s.streams.Add(-1)
		return httpserver.Answer{}, problem.New(problem.Overloaded,
			"this node has reached its limit of %d event streams: use another node, or try again later",
			maxStreams)
	}
	ctx, cancel := c.UntilShutdown()
	answer.Handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		defer s.streams.Add(-1)
		defer cancel()
		(&stream{service: s, call: c, w: w, position: from}).run(ctx, follow || !c.Query.Has("follow"))
	})
	return answer, nil
}

func startPosition(c *httpserver.Call) (position, error) {
	const header = "Last-Event-ID"
	if id := c.Request().Header.Get(header); id != "" {
		return parsePosition(header, id)
	}
	if c.Query.Has("after") {
		return parsePosition("after", c.Query.Get("after"))
	}
	return headOf(c.View), nil
}

func (s *Service) changeFrame(rd *reader, a *fsmpb.Audit) []byte {
	hideDetail := hidesDetail(rd.caller, a)
	isShared := !hideDetail && !rd.hasOwnPauseEvent(a)
	cache := &s.recent
	if rd.caller.ReadsAudit() {
		cache = &s.recentOfAuditors
	}
	slot := &cache[a.GetSeq()%uint64(len(cache))]
	if e := slot.Load(); isShared && e != nil && e.record == a {
		return e.frame
	}
	event := rd.eventOf(record{Audit: rd.withVisiblePods(a), detailHidden: hideDetail})
	f := encodeFrame("change", position{rd.history, a.GetSeq()}, event)
	if isShared {
		slot.Store(&encodedEvent{a, f})
	}
	return f
}

// encodeFrame encodes one server-sent event. Every event has an ID, so that a client that got only
// heartbeats can resume too.
func encodeFrame(name string, at position, data any) []byte {
	line, err := json.Marshal(data)
	if err != nil { // Encoding fails for a time beyond the year 9999.
		name = "reset"
		line = []byte("{}")
	}
	return fmt.Appendf(nil, "event: %s\nid: %s\ndata: %s\n\n", name, at, line)
}
