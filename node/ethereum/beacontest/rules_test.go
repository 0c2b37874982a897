package beacontest

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/timetest"
)

const slotTime = 12 * time.Second

// ruledNode is a node in virtual time whose head is slot 3200, the first of epoch 100. Gloas begins
// in epoch 101.
type ruledNode struct {
	*Node

	t      *testing.T
	failed *failures
}

func withRuledNode(t *testing.T, test func(*ruledNode)) {
	t.Helper()
	timetest.Run(t, func(t *testing.T) {
		t.Helper()
		failed := &failures{TB: t}
		n := &ruledNode{Node: newFullNode(failed), t: t, failed: failed}
		n.GenesisTime = time.Now().Add(-3200 * slotTime).Unix()
		n.Spec = map[string]any{
			"SECONDS_PER_SLOT": "12", "EPOCHS_PER_SYNC_COMMITTEE_PERIOD": "256",
			"GLOAS_FORK_EPOCH": "101", "ATTESTATION_DUE_BPS_GLOAS": "2500",
		}
		n.Extend(Block{Slot: 3200, Root: Root{1}})
		test(n)
	})
}

func (n *ruledNode) goTo(slot uint64, within time.Duration) {
	<-time.After(time.Until(time.Unix(n.GenesisTime, 0).Add(time.Duration(slot)*slotTime + within)))
}

func (n *ruledNode) get(uris ...string) (last Answer) {
	for _, uri := range uris {
		last = ask(n.t, n.Node, uri, "")
	}
	return last
}

func (n *ruledNode) repeat(count int, uri string) { n.get(slices.Repeat([]string{uri}, count)...) }

func (n *ruledNode) voteAt(slot uint64, within time.Duration) Answer {
	n.goTo(slot, within)
	return n.get(voteURI(slot))
}

func voteURI(slot uint64) string { return voteURIWithoutIndex(slot) + "&committee_index=0" }

func voteURIWithoutIndex(slot uint64) string {
	return fmt.Sprint("/eth/v1/validator/attestation_data?slot=", slot)
}

func TestHarmfulRequestFailsTheTest(t *testing.T) {
	t.Parallel()
	const (
		due       = 4 * time.Second
		oldState  = "/eth/v1/beacon/states/3168/"
		proposers = "/validator/duties/proposer/"
		liveness  = "/eth/v1/validator/liveness/"
	)
	root := fmt.Sprintf("%#x", Root{1})
	askInSlots := func(n *ruledNode, first, count uint64) {
		for slot := first; slot < first+count; slot++ {
			n.goTo(slot, due)
			n.get(voteURI(slot))
		}
	}
	// Each case sends the requests that are just allowed, and then one that is not.
	for name, tc := range map[string]struct {
		allowed, harmful func(*ruledNode)
		says             string
	}{
		"vote before the block and the deadline": {
			func(n *ruledNode) {
				n.voteAt(3200, 0)
				n.voteAt(3201, due)
			},
			func(n *ruledNode) { n.voteAt(3202, due-10*time.Millisecond) },
			"too early",
		},
		"vote before the deadline of Gloas": {
			func(n *ruledNode) {
				n.goTo(3232, 3*time.Second)
				n.get(voteURI(3232))
			},
			func(n *ruledNode) {
				n.goTo(3233, 2990*time.Millisecond)
				n.get(voteURI(3233))
			},
			"too early",
		},
		"vote of a node without a clock": {
			func(n *ruledNode) {
				n.GenesisTime = 0
				n.get(voteURI(3200))
			},
			func(n *ruledNode) { n.get(voteURI(3201)) },
			"without GenesisTime",
		},
		"votes of a node that is far behind": {
			func(n *ruledNode) { askInSlots(n, 102*32, 32+maxAskers) },
			func(n *ruledNode) { askInSlots(n, 104*32, 1) },
			"4 epochs behind",
		},
		"failing votes of a node that is far behind": {
			func(n *ruledNode) {
				n.Intercept = Refuse("attestation_data", http.StatusInternalServerError)
				askInSlots(n, 104*32, 2*maxAskers)
			},
			func(n *ruledNode) { askInSlots(n, 104*32+2*maxAskers, 1) },
			"4 epochs behind",
		},
		"no committee index after Gloas": {
			func(n *ruledNode) { n.voteAt(3232, due) },
			func(n *ruledNode) { n.get(voteURIWithoutIndex(3232)) },
			"no committee_index",
		},
		"a vote for each pod": {
			func(n *ruledNode) {
				n.goTo(3232, due)
				n.repeat(2*maxAskers, voteURI(3232))
			},
			func(n *ruledNode) { n.get(voteURI(3232)) },
			"in one slot",
		},
		"polling of the head": {
			func(n *ruledNode) {
				n.repeat(2*maxAskers, "/eth/v1/beacon/headers/head")
				n.goTo(3201, 0)
				n.repeat(2*maxAskers, "/eth/v1/beacon/headers/head")
			},
			func(n *ruledNode) { n.get("/eth/v1/beacon/headers/head") },
			"in one slot",
		},
		"the same block": {
			func(n *ruledNode) { n.repeat(maxAskers, "/eth/v1/beacon/blinded_blocks/"+root) },
			func(n *ruledNode) { n.get("/eth/v1/beacon/blinded_blocks/" + root) },
			"already read",
		},
		"the same committees": {
			func(n *ruledNode) {
				n.repeat(maxAskers, headState+"committees?epoch=99")
				n.repeat(maxAskers, headState+"committees?epoch=100")
			},
			func(n *ruledNode) { n.get(headState + "committees?epoch=100") },
			"already read",
		},
		"the same sync committee": {
			func(n *ruledNode) {
				n.repeat(maxAskers, headState+"sync_committees?epoch=100")
				n.get(headState + "sync_committees?epoch=256")
			},
			func(n *ruledNode) { n.get(headState + "sync_committees?epoch=101") },
			"already read",
		},
		"the same proposers": {
			func(n *ruledNode) { n.repeat(maxAskers, "/eth/v2"+proposers+"100") },
			func(n *ruledNode) { n.get("/eth/v2" + proposers + "100") },
			"already read",
		},
		"a full block": {
			func(n *ruledNode) { n.get("/eth/v2/beacon/blocks/finalized") },
			func(n *ruledNode) { n.get("/eth/v2/beacon/blocks/" + root) },
			"no blinded block",
		},
		"deprecated proposers": {
			func(n *ruledNode) {
				n.Intercept = Refuse("/v2/", http.StatusNotFound)
				n.get("/eth/v2"+proposers+"100", "/eth/v1"+proposers+"100")
			},
			func(n *ruledNode) { n.get("/eth/v1" + proposers + "101") },
			"deprecated",
		},
		"committees of an old state": {
			func(n *ruledNode) {
				n.Intercept = Refuse("/head/", http.StatusBadRequest)
				n.get(headState+"committees?epoch=99", oldState+"committees?epoch=99")
			},
			func(n *ruledNode) { n.get(oldState + "committees?epoch=98") },
			"old state",
		},
		"validators of an old state": {
			func(n *ruledNode) { ask(n.t, n.Node, "/eth/v1/beacon/states/finalized/validators", askForKey) },
			func(n *ruledNode) { ask(n.t, n.Node, oldState+"validators", askForKey) },
			"old state",
		},
		"liveness of an old epoch": {
			func(n *ruledNode) { ask(n.t, n.Node, liveness+"98", `["0"]`) },
			func(n *ruledNode) { ask(n.t, n.Node, liveness+"97", `["0"]`) },
			"recent epochs only",
		},
		"rewards": {
			func(*ruledNode) {},
			func(n *ruledNode) { ask(n.t, n.Node, "/eth/v1/beacon/rewards/attestations/98", `["0"]`) },
			"no matching operation",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withRuledNode(t, func(n *ruledNode) {
				tc.allowed(n)
				require.Empty(n.t, n.failed.texts)
				tc.harmful(n)
				require.Len(n.t, n.failed.texts, 1)
				require.Contains(n.t, n.failed.texts[0], tc.says)
			})
		})
	}
}

func TestRulesAreForKnownOperations(t *testing.T) {
	t.Parallel()
	for name := range rules {
		require.Contains(t, routes, name)
	}
}

func TestFirstVoteOfASlotIsKept(t *testing.T) {
	t.Parallel()
	withRuledNode(t, func(n *ruledNode) {
		n.IgnoreRules = true
		early := n.voteAt(3201, time.Second)
		require.Contains(n.t, early.Body, fmt.Sprintf(`"beacon_block_root":"%#x"`, Root{1}))
		n.Extend(Block{Slot: 3201, Root: Root{7}})
		require.Equal(n.t, early, n.voteAt(3201, 4*time.Second))
		require.Contains(n.t, n.voteAt(3202, 0).Body, fmt.Sprintf(`"beacon_block_root":"%#x"`, Root{7}))
		require.Empty(n.t, n.failed.texts)
	})
}

func TestVoteIsRefusedForAnotherSlotOrWithoutItsIndex(t *testing.T) {
	t.Parallel()
	withRuledNode(t, func(n *ruledNode) {
		require.Equal(n.t, http.StatusOK, n.voteAt(3200, slotTime-1).Status)
		require.Equal(n.t, http.StatusBadRequest, n.voteAt(3200, slotTime).Status)
		n.goTo(3201, slotTime-1)
		require.Equal(n.t, http.StatusBadRequest, n.get(voteURIWithoutIndex(3201)).Status)
		require.Empty(n.t, n.failed.texts)
	})
}
