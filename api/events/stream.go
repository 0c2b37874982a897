package events

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
)

const (
	heartbeatInterval = 2 * time.Second
	// writeInterval is the interval at which new events are sent. Sending them in batches saves
	// system calls in a busy cluster.
	writeInterval = 300 * time.Millisecond
	writeTimeout  = 10 * time.Second
	// writeBytes is how much output a stream buffers before it writes. This way a long backlog of
	// events is not encoded all at once.
	writeBytes = 32 << 10
)

// stream holds the state of one client's stream of server-sent events.
type stream struct {
	service  *Service
	call     *httpserver.Call
	w        http.ResponseWriter
	position position
	pending  []byte
}

func (s *stream) run(ctx context.Context, follow bool) {
	s.pending = []byte("retry: 1000\n") // A browser reconnects after this many milliseconds.
	var heartbeat time.Time
	for ctx.Err() == nil {
		// Read the state first and check the caller afterward. This way the caller never gets an
		// event that happened after its token was revoked.
		view := s.call.Node().View()
		if err := s.call.AdmitAgain(); err != nil {
			s.end(err)
			return
		}
		complete := s.addChanges(view)
		now := time.Now()
		if complete && !now.Before(heartbeat) {
			s.addHeartbeat(now)
			heartbeat = now.Add(heartbeatInterval)
		}
		finished := complete && !follow
		if s.write() != nil || finished {
			return
		}
		if complete {
			waitForChanges(ctx, view.WatchAudit(), heartbeat)
		}
	}
}

func waitForChanges(ctx context.Context, changes fsm.Changes, until time.Time) {
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	now := time.Now()
	select {
	// All streams wake at the same multiples of writeInterval, which is cheaper than waking them
	// one by one.
	case <-time.After(now.Truncate(writeInterval).Add(writeInterval).Sub(now)):
		changes.Wait(ctx.Done())
	case <-ctx.Done():
	}
}

// addChanges buffers events for the audit records that the client has not seen yet, which are those
// after s.position. It returns false if the buffer filled up before the newest record. A client
// that reconnects from another node can be ahead of this node. In that case s.position is left
// unchanged.
func (s *stream) addChanges(view *fsm.View) (complete bool) {
	head := headOf(view)
	oldest := view.AuditAnchor().Seq
	if head.history == "" { // The node has just started.
		return true
	}
	if s.position.history == "" {
		s.position = position{head.history, cmp.Or(s.position.seq, oldest)}
	}
	if s.position.history != head.history || s.position.seq < oldest {
		s.position = head
		s.pending = append(s.pending, encodeFrame("reset", s.position, struct{}{})...)
	}
	rd := newReader(view, &s.call.Caller)
	for a := range view.Audit(s.position.seq + 1) {
		if len(s.pending) >= writeBytes {
			return false
		}
		s.position.seq = a.GetSeq()
		if callerSees(view, rd.caller, a) {
			s.pending = append(s.pending, s.service.changeFrame(rd, a)...)
		}
	}
	return true
}

func (s *stream) addHeartbeat(now time.Time) {
	h := wire.Heartbeat{At: now.UTC(), Node: s.service.nodeID(), AgeMs: httpserver.AgeMs(s.call.Node())}
	h.Leader, h.Attention = s.service.attention(s.call.Caller)
	s.pending = append(s.pending, encodeFrame("heartbeat", s.position, h)...)
}

func (s *stream) end(err error) {
	if p, ok := errors.AsType[*problem.Problem](err); ok {
		s.pending = append(s.pending, encodeFrame("end", s.position, p.Body(s.call.RequestID()))...)
		_ = s.write()
	}
}

func (s *stream) write() error {
	if len(s.pending) == 0 {
		return nil
	}
	control := http.NewResponseController(s.call.Response())
	_ = control.SetWriteDeadline(time.Now().Add(writeTimeout))
	if _, err := s.w.Write(s.pending); err != nil {
		return err
	}
	s.pending = s.pending[:0]
	return control.Flush()
}
