package facts

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/duty"
)

func TestMemberAsksTheLeaderForTheResultsOfAKey(t *testing.T) {
	t.Parallel()
	ask := func(leader http.Handler) duty.RecentDuties {
		server := httptest.NewServer(leader)
		defer server.Close()
		return NewReports(nil, server.Client().Transport).fetchKeyDuties(server.Listener.Addr().String(), 70)
	}
	results := KeyEpochs(func(index uint64) duty.RecentDuties {
		return duty.RecentDuties{Epoch: index, Attested: 1, Missed: 1 << 63, MissedBlocks: 1}
	})
	require.Equal(t, results(70), ask(results))
	require.Zero(t, ask(http.NotFoundHandler()), "a leader of version 0.9.0")
}
