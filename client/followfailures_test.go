package client

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/test/porttest"
)

func heartbeatFrame(id string, ageMs int) string {
	return fmt.Sprintf("event: heartbeat\nid: %s\ndata: {\"ageMs\":%d}\n\n", id, ageMs)
}

func changeFrame(id string) string {
	return fmt.Sprintf("event: change\nid: %s\ndata: {\"id\":%q}\n\n", id, id)
}

// withStreams makes each node answer a request for events with a text, and then stay silent.
func withStreams(cluster *clienttest.Cluster, text func(node int, after string) string) {
	cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/events" {
			return false
		}
		fmt.Fprint(w, text(node, r.URL.Query().Get("after")))
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
		return true
	}
}

// followed is what a stream has delivered.
type followed struct {
	ids      []string
	mu       sync.Mutex
	troubles []error
}

// follow follows a cluster until it has a number of events. It handles each one for a while.
func follow(t *testing.T, cluster *clienttest.Cluster, after string, events int, each time.Duration) *followed {
	t.Helper()
	got := &followed{}
	c, _ := connect(t, cluster, func(config *Config) {
		config.Clock = nil
		config.Trouble = func(err error) {
			got.mu.Lock()
			defer got.mu.Unlock()
			got.troubles = append(got.troubles, err)
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	err := c.FollowWith(ctx, FollowOptions{After: after}, func(e wire.Event) {
		if got.ids = append(got.ids, e.ID); len(got.ids) == events {
			cancel()
		}
		<-time.After(each)
	})
	require.ErrorIs(t, err, context.Canceled)
	return got
}

func TestFollowLeavesAnOddNode(t *testing.T) {
	t.Parallel()
	for name, odd := range map[string]struct {
		then string
		want error
	}{
		"cut off":   {heartbeatFrame("7", 3001), ErrStale},
		"restarted": {heartbeatFrame("7", -1), ErrStale},
		"hung":      {"", ErrSilent},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			porttest.InVirtualTime(t, func(t *testing.T) {
				cluster := clienttest.Start(t, 3)
				withStreams(cluster, func(node int, after string) string {
					if node == 0 {
						return heartbeatFrame("7", 3000) + odd.then
					}
					return changeFrame("after " + after)
				})
				got := follow(t, cluster, "", 2, 0)
				require.Equal(t, []string{"", "after 7"}, got.ids, "a heartbeat's ID prevents a second gap")
				require.Len(t, got.troubles, 1)
				require.ErrorIs(t, got.troubles[0], odd.want)
				require.ErrorContains(t, got.troubles[0], cluster.URLs()[0])
			})
		})
	}
}

func TestFollowReportsAClusterWithoutLeaderAndOutlastsIt(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		cluster := clienttest.Start(t, 3)
		elected := time.Now().Add(time.Minute)
		withStreams(cluster, func(int, string) string {
			if time.Now().Before(elected) {
				return heartbeatFrame("7", 60_000)
			}
			return changeFrame("8")
		})
		got := follow(t, cluster, "7", 1, 0)
		require.Equal(t, []string{"8"}, got.ids)
		require.ErrorIs(t, got.troubles[0], ErrStale)
		require.Less(t, len(cluster.Requests()), 250, "it pauses between its rounds")
	})
}

func TestSlowCallbackIsNoTrouble(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		cluster := clienttest.Start(t, 1)
		cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path != "/v1/events" {
				return false
			}
			for r.Context().Err() == nil {
				fmt.Fprint(w, heartbeatFrame("7", 0)+changeFrame("8"))
				_ = http.NewResponseController(w).Flush()
				<-time.After(2 * streamSilentAfter)
			}
			return true
		}
		require.Empty(t, follow(t, cluster, "", 4, 2*streamSilentAfter).troubles)
		require.Len(t, cluster.Requests(), 2, "one for the members, and one stream")
	})
}

// Behind a gateway, the members that the client has discovered are often unreachable.
func TestStreamThatAGatewayClosesContinuesThere(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		cluster := clienttest.Start(t, 2)
		cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path != "/v1/events" {
				return false
			}
			fmt.Fprint(w, heartbeatFrame("7", 0)+heartbeatFrame("7", 0)+changeFrame(fmt.Sprint("from ", node)))
			return true
		}
		got := follow(t, cluster, "7", 2, 0)
		require.Equal(t, []string{"from 0", "from 0"}, got.ids)
		require.Empty(t, got.troubles)
	})
}

func TestFollowResumesFromASavedID(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	c, _ := connect(t, cluster)
	_, _, err := c.Allocate(t.Context(), ask("a", 1), 0)
	require.NoError(t, err)
	events, err := c.RecentEvents(t.Context(), EventFilter{Limit: 3})
	require.NoError(t, err)

	require.Equal(t, []string{events[1].ID, events[2].ID}, follow(t, cluster, events[0].ID, 2, 0).ids)
	require.Equal(t, []string{""}, follow(t, cluster, "0badc0de-1", 1, 0).ids, "the ID of another history")
	err = c.FollowWith(t.Context(), FollowOptions{After: "nonsense"}, func(wire.Event) { t.Error("got an event") })
	require.ErrorContains(t, err, "is not the ID of an event")
}

func TestRepeatedRequestsCauseOnlyUnchangedEvents(t *testing.T) {
	t.Parallel()
	c, _ := connect(t, clienttest.Start(t, 1))
	pod := AllocateOptions{Namespace: "default", Pod: "a", PodUID: "uid-a", Keys: 1}
	for range 2 {
		set, err := c.AllocateKeys(t.Context(), pod, nil)
		require.NoError(t, err)
		set.Zero()
	}
	err := c.Release(t.Context(), ReleaseOptions{Namespace: "default", Pod: "a", Fence: 1 << 40})
	require.True(t, IsType(err, TypeStaleFence), err)
	events, err := c.RecentEvents(t.Context(), EventFilter{})
	require.NoError(t, err)
	var unchanged []string
	for _, e := range events {
		if e.Unchanged {
			unchanged = append(unchanged, e.Action)
		}
	}
	require.Equal(t, []string{"key.disclose", "key.disclose", "allocation.release"}, unchanged)
}
