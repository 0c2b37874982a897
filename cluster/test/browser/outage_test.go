//go:build integration

package browser

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// skipAMinute moves the page's clock, so that the test need not wait until the page gives up on its
// node.
const skipAMinute = `(now => Date.now = () => now() + 60000)(Date.now), ""`

func TestHeadlinesOfAHealthyClusterAndOfADeadNode(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.assign("core", "lighthouse-0", "kube-1", 4)
	b := newTab(t, f.url)
	b.signIn(f.token("admin"))
	b.offline.Store(true)
	healthy := map[string]string{
		"overview":    "All is well",
		"assignments": "Assignments",
		"pools":       "Pools",
		"deposits":    "Deposits",
		"clouds":      "Logical clouds",
		"cluster":     "ks-0 leads",
		"activity":    "Activity",
		"key":         "Key 0x",
		"pod":         "Pod core/lighthouse-0",
	}
	all := b.allViews()
	require.Len(t, all, len(healthy))
	for name, path := range all {
		b.open(path)
		b.hasHeadline(healthy[name])

		f.dead.Store(true)
		f.server.CloseClientConnections()
		b.value(skipAMinute)
		b.hasHeadline("This node does not answer")
		require.NotRegexp(t, "All is well|ks-0 leads|can lose", b.text(), name)
		b.await(`getComputedStyle(find("#main")).opacity < 1 && document.title.startsWith("This node does not answer")`)
		b.checkOutage("dead", name)

		f.dead.Store(false)
		b.value(skipAMinute)
		b.hasHeadline(healthy[name])
	}
}

func TestRefusedRefreshIsNotTakenForADeadNode(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.assign("core", "lighthouse-0", "kube-1", 1)
	b := newTab(t, f.url)
	b.signIn(f.token("viewer", "core"))
	b.open(b.allViews()["key"])
	b.offline.Store(true)
	f.Must(fsmpb.NewCommand(&fsmpb.Release{
		Namespace: "core", Pod: "lighthouse-0", Fence: f.View().Allocation("core", "lighthouse-0").GetFence(),
		Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
	}))
	b.value(skipAMinute)
	b.hasHeadline("This page is out of date")
	b.sees("you have no access to it")
}
