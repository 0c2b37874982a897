package node

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/internal/wallclock"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// shiftedClocks answers for voters whose clocks have this offset.
type shiftedClocks time.Duration

func (s shiftedClocks) RoundTrip(*http.Request) (*http.Response, error) {
	answer := httptest.NewRecorder()
	answer.Header().Set("Date", time.Now().Add(time.Duration(s)).UTC().Format(http.TimeFormat))
	return answer.Result(), nil
}

func TestOutvotedLeaderUsesTheTimeOfTheOthers(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		log := slog.New(slog.DiscardHandler)
		link := rafttest.Link(t, rafttest.Address(), "", nil)
		cfg := Config{
			Name:         "a",
			DataDir:      t.TempDir(),
			APIAdvertise: "http://a.test",
			Sealer:       &fakeSealer{},
			MinFreeDisk:  -1,
		}
		n, err := Open(cfg, link)
		require.NoError(t, err)
		defer func() { require.NoError(t, n.Close()) }()
		voters := func() map[string]string { return map[string]string{"b": "b", "c": "c"} }
		n.wallClock = wallclock.New(&http.Client{Transport: shiftedClocks(-time.Hour)}, voters, log)
		go n.wallClock.Run(t.Context())
		require.NoError(t, n.wallClock.Await(t.Context()))
		require.True(t, n.Status().Unfit)

		require.NoError(t, n.Bootstrap([]raft.Server{
			{ID: raft.ServerID(n.ID()), Address: raft.ServerAddress(link.Advertised())},
		}))
		n.Start()
		eventually(t, "a session", n.Leads)
		cmd := write("x")
		_, err = n.Propose(t.Context(), cmd)
		require.NoError(t, err)
		require.WithinDuration(t, time.Now().Add(-time.Hour), time.UnixMilli(cmd.GetWallMs()), wallclock.Tolerance)
	})
}
