package client

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// maxEventLine bounds a line of the event stream in bytes.
	maxEventLine = 1 << 20
	// maxFollowPause bounds how late events arrive after an outage has ended.
	maxFollowPause = 2 * time.Second
	// streamSilentAfter is how long a stream may be silent. By then two heartbeats are missing.
	streamSilentAfter = 5 * time.Second
	// maxLeaderAge is how long a stream's server may be without a leader. An election takes less.
	maxLeaderAge = 3 * time.Second
)

// ErrStale is wrapped by the error that [Config.Trouble] receives when [Client.Follow] leaves a
// server that hears from no leader. Such a server is cut off, was removed, or lacks a majority.
var ErrStale = errors.New("the server's events may be out of date")

// FollowOptions are the options of [Client.FollowWith].
type FollowOptions struct {
	// After is the ID of the last event that the caller has handled. The stream continues after it.
	// If the cluster no longer has the events since then, the first event has no ID. If After is
	// empty, the stream begins now, with an event without an ID.
	After string
	// Trouble replaces [Config.Trouble] for this stream, unless it is nil.
	Trouble func(error)
}

// Follow watches the cluster: it streams events to the callback, until the context ends or the
// servers reject the request. If a server fails, hangs or loses its leader, Follow resumes on
// another one after the last event that it received. It reports outages to [Config.Trouble].
//
// An event without an ID means that changes may have been missed, so read the state again. The
// first event never has an ID. An event with Unchanged set needs no reaction.
func (c *Client) Follow(ctx context.Context, changed func(wire.Event)) error {
	return c.FollowWith(ctx, FollowOptions{}, changed)
}

// FollowWith is [Client.Follow] with options. It can resume from a saved ID.
func (c *Client) FollowWith(ctx context.Context, options FollowOptions, changed func(wire.Event)) error {
	f := &follower{query: url.Values{}, changed: changed}
	f.resumeAfter(options.After)
	q := call{
		method: http.MethodGet, path: "/v1/events", query: f.query, accept: "text/event-stream",
		retryForever: true, onRetry: options.Trouble, maxPause: maxFollowPause, endsConnection: true,
		stream: &stream{readAnswer: f.read, stallLimit: streamSilentAfter},
	}
	pauses := c.newBackoff(q)
	// Each working stream is a call of its own, because a call remembers which servers it has given
	// up on, and Follow can run for months.
	for {
		// Discover the members first, so that the client can fail over to them later. The error is
		// ignored: the request for events meets the same failure.
		_, _, _ = c.clusterAndServer(ctx, call{onRetry: q.onRetry, maxPause: q.maxPause, avoid: q.avoid})
		_, err := c.do(ctx, q)
		ended, wasWorking := errors.AsType[*streamEndedError](err)
		if !wasWorking {
			return fmt.Errorf("follow events: %w", err)
		}
		trouble := ended.trouble()
		if report := c.failureReporter(q); report != nil && trouble != nil && ctx.Err() == nil {
			report(trouble)
		}
		q.avoid = nil
		if trouble != nil || !ended.lasted {
			q.avoid = ended.server
		}
		if ended.lasted {
			pauses.Reset()
		}
		if err := c.config.Clock.Sleep(ctx, sleep.Jitter(pauses.NextBackOff())); err != nil {
			return fmt.Errorf("follow events: %w", err)
		}
	}
}

// streamEndedError says why a stream ended that had shown its server to be up to date. It ends the
// call.
type streamEndedError struct {
	error

	// lasted means that the stream had more than its first heartbeat.
	lasted bool
	// server is set by streamError.
	server *url.URL
}

func (e *streamEndedError) Unwrap() error { return e.error }

// trouble returns nil for a stream that was only closed. Gateways and restarts do that, and the
// next stream continues at once.
func (e *streamEndedError) trouble() error {
	switch {
	case errors.Is(e, errNoAnswer):
		return withServer(e.server, ErrSilent)
	case errors.Is(e, ErrStale):
		return withServer(e.server, e.error)
	}
	return nil
}

// follower keeps the position of [Client.FollowWith] from one stream to the next.
type follower struct {
	// query is encoded again for each request, so that it resumes after the latest position.
	query   url.Values
	changed func(wire.Event)
}

func (f *follower) resumeAfter(id string) {
	if id != "" {
		f.query.Set("after", id)
	}
}

// read reads one stream. If it has had a heartbeat that was up to date, the error ends the call.
// Otherwise the call tries the next server.
func (f *follower) read(_ http.Header, body io.Reader) error {
	if !f.query.Has("after") {
		f.changed(wire.Event{})
	}
	heartbeats := 0
	err := readFrames(body, func(next frame) error {
		err := f.handle(next)
		if err == nil && next.name == "heartbeat" {
			heartbeats++
		}
		return err
	})
	if heartbeats > 0 && !errors.Is(err, ErrAnswer) {
		return &streamEndedError{error: err, lasted: heartbeats > 1}
	}
	return err
}

func (f *follower) handle(next frame) error {
	switch next.name {
	case "change":
		event, err := decode[wire.Event](reply{body: []byte(next.data)})
		if err != nil {
			return err
		}
		f.resumeAfter(event.ID)
		f.changed(event)
	case "reset":
		f.query.Del("after")
		f.resumeAfter(next.id)
		f.changed(wire.Event{})
	case "heartbeat":
		heartbeat, err := decode[wire.Heartbeat](reply{body: []byte(next.data)})
		if err != nil {
			return err
		}
		// The ID also passes the records that the caller cannot see.
		f.resumeAfter(next.id)
		return checkLeaderAge(heartbeat)
	}
	return nil
}

func checkLeaderAge(heartbeat wire.Heartbeat) error {
	switch age := time.Duration(heartbeat.AgeMs) * time.Millisecond; {
	case age < 0:
		return fmt.Errorf("%w: it has no contact with a leader", ErrStale)
	case age > maxLeaderAge:
		return fmt.Errorf("%w: it has not heard from a leader for %s", ErrStale, age.Round(time.Second))
	}
	return nil
}

// frame is one server-sent event.
type frame struct{ name, id, data string }

// readFrames reads server-sent events, each with one line of data, as the API writes them. The
// stream is never supposed to end, so the error is never nil.
func readFrames(body io.Reader, handle func(frame) error) error {
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, maxEventLine)
	var next frame
	for lines.Scan() {
		switch field, value, _ := strings.Cut(lines.Text(), ":"); {
		case field == "event":
			next.name = strings.TrimSpace(value)
		case field == "id":
			next.id = strings.TrimSpace(value)
		case field == "data":
			next.data = value
		case lines.Text() == "":
			if err := handle(next); err != nil {
				return err
			}
			next = frame{}
		}
	}
	return cmp.Or(lines.Err(), io.ErrUnexpectedEOF)
}
