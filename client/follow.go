package client

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
)

// maxEventLine bounds a line of the event stream in bytes.
const maxEventLine = 1 << 20

// Follow watches the cluster: it streams change events to the callback, until the context ends or a
// server rejects the request. If a server fails, Follow resumes on another one after the last event
// that it received. An event without an ID means that changes may have been missed. The first event
// never has an ID.
func (c *Client) Follow(ctx context.Context, changed func(wire.Event)) error {
	// Discover the other members first, so that the client can fail over to them later. The error
	// is ignored: if the server rejects this caller, the request for events below reports that too.
	_, _, _ = c.clusterAndServer(ctx, call{onRetry: func(error) {}})
	// Each retry encodes this query again, so it sends the latest value of "after" and resumes
	// after the last event.
	query := url.Values{}
	readAnswer := func(_ http.Header, body io.Reader) error {
		if !query.Has("after") {
			changed(wire.Event{})
		}
		return readEvents(body, func(name, data string) error {
			switch name {
			case "change":
				event, err := decode[wire.Event](reply{body: []byte(data)})
				if err != nil {
					return err
				}
				query.Set("after", event.ID)
				changed(event)
			case "reset":
				query.Del("after")
				changed(wire.Event{})
			}
			return nil
		})
	}
	_, err := c.do(ctx, call{
		method: http.MethodGet, path: "/v1/events", query: query, accept: "text/event-stream",
		retryForever: true, onRetry: func(error) {}, stream: &stream{readAnswer: readAnswer},
	})
	return fmt.Errorf("follow events: %w", err)
}

// readEvents reads server-sent events, each with one line of data, as the API writes them. The
// stream is never supposed to end, so the error is never nil.
func readEvents(body io.Reader, handle func(name, data string) error) error {
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, maxEventLine)
	var name, data string
	for lines.Scan() {
		switch field, value, _ := strings.Cut(lines.Text(), ":"); {
		case field == "event":
			name = strings.TrimSpace(value)
		case field == "data":
			data = value
		case lines.Text() == "":
			if err := handle(name, data); err != nil {
				return err
			}
			name = ""
			data = ""
		}
	}
	return cmp.Or(lines.Err(), io.ErrUnexpectedEOF)
}
