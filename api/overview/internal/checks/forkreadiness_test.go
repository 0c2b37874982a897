package checks

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts/factstest"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
)

func TestHezeIsCheckedUnderALeaderThatDoesNotKnowIt(t *testing.T) {
	t.Parallel()
	f := factstest.New().Facts()
	heze := watcher.Fork{Name: "Heze", Epoch: 110, At: f.At.Add(time.Hour)}
	f.Outlook.Nodes = []watcher.NodeSchedule{
		{Host: "updated", Read: true, Unknown: []watcher.Fork{heze}},
		{Host: "outdated", Read: true},
	}
	it := onlyItemOf(t, &forkReadiness, f)
	require.Equal(t, "Validators are not ready for Heze", it.Title)
	require.Contains(t, it.Text, "date for the fork: outdated. ")
}
