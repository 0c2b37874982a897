package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/keysteward/keysteward/api/wire"
)

// EventFilter selects events. A field with its zero value does not restrict the selection.
type EventFilter struct {
	// Namespace selects the events of pods. Pod requires Namespace.
	Namespace, Pod string
	// Key is a public key in hex. It cannot be combined with Namespace or Pod.
	Key string
	// Limit is the number of the newest events to return. The default is 100, and the maximum
	// 1,000.
	Limit int
}

// RecentEvents returns the newest events that the caller can see, oldest first.
func (c *Client) RecentEvents(ctx context.Context, f EventFilter) ([]wire.Event, error) {
	query := url.Values{}
	for name, value := range map[string]string{"namespace": f.Namespace, "pod": f.Pod, "key": f.Key} {
		if value != "" {
			query.Set(name, value)
		}
	}
	if f.Limit != 0 {
		query.Set("limit", strconv.Itoa(f.Limit))
	}
	list, err := doAs[wire.EventList](ctx, c, call{method: http.MethodGet, path: "/v1/activity", query: query})
	if err != nil {
		return nil, fmt.Errorf("list events: %w", err)
	}
	return list.Events, nil
}
