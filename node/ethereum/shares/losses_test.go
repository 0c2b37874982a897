package shares

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/internal/results"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// proposers is a pool of one key, of which every pod is a copy.
type proposers struct {
	*world

	key validator.PublicKey
	// lostInARow is what the test knows of each pod's blocks.
	lostInARow map[*client]int
}

func newProposers(t *testing.T, copies uint32) *proposers {
	t.Helper()
	w := newPool(t, 1, copies, fsm.FeatureLevel).withPods(int(copies))
	return &proposers{w, validator.PublicKey(w.keys[0]), map[*client]int{}}
}

// propose lets the pods ask for a block in the given order, and shows the outcome to the leader. It
// returns the pod that got the signature.
func (w *proposers) propose(outcome results.Outcome, order ...*client) *client {
	slot := w.shares.slotAt(w.now)
	requestOf := func(c *client) *Request { return &Request{Pod: c.pod, Key: w.key, Kind: Block, Slot: slot} }
	var atOnce, waiting []*client
	for _, c := range order {
		switch {
		case w.check(c, w.key, Block) != nil:
		case w.shares.LetsTwinGoFirst(requestOf(c)):
			waiting = append(waiting, c)
		default:
			atOnce = append(atOnce, c)
		}
	}
	asking := slices.Concat(atOnce, waiting)
	for i, c := range asking {
		w.shares.Asked(requestOf(c))
		w.shares.Answered(requestOf(c), i == 0)
	}
	w.run(1)
	proposal := results.Proposal{Slot: slot, Key: w.key, Outcome: outcome}
	w.shares.RecordChain(&results.Epoch{Number: slot / slotsPerEpoch, Proposals: []results.Proposal{proposal}})
	if outcome == results.Lost {
		w.lostInARow[asking[0]]++
	}
	if outcome == results.Landed {
		w.lostInARow[asking[0]] = 0
	}
	return asking[0]
}

func (w *proposers) runAnHour() { w.run(int(time.Hour / w.shares.epoch)) }

func (w *proposers) resultsOf(c *client) *Results {
	coverage := w.coverage()
	return coverage.ResultsOf(c.pod)
}

func (w *proposers) losesBlocks(c *client) bool { return w.lostInARow[c] > 1 }

func (w *proposers) hasReliableTwin(c *client) bool {
	return slices.ContainsFunc(w.pods, func(twin *client) bool { return twin != c && !w.losesBlocks(twin) })
}

// afterRandomBlocks runs a test after each of many histories of landed and lost blocks.
func afterRandomBlocks(t *testing.T, test func(w *proposers)) {
	t.Helper()
	for seed := range uint32(24) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(uint64(seed), 0))
			w := newProposers(t, 2+seed%2)
			outcomes := []results.Outcome{results.Landed, results.Lost, results.Lost, results.Doubtful}
			order := slices.Clone(w.pods)
			for range 1 + random.IntN(8) {
				random.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
				w.propose(outcomes[random.IntN(len(outcomes))], order...)
			}
			test(w)
		})
	}
}

// A pod that goes last gets no block with which it could prove itself, so its penalty must expire
// without one.
func TestLostBlocksOutlastAnHourOnlyIfRepeated(t *testing.T) {
	t.Parallel()
	afterRandomBlocks(t, func(w *proposers) {
		w.runAnHour()
		for _, c := range w.pods {
			r := w.resultsOf(c)
			require.Equal(w, w.losesBlocks(c), r.GoesLast)
			require.Equal(w, w.losesBlocks(c), slices.Contains(r.Faults(), "lost-block"))
		}
		fastest := w.pods[0]
		if w.hasReliableTwin(fastest) {
			goesLast := w.losesBlocks(fastest)
			require.Equal(w, goesLast, w.propose(results.Landed, w.pods...) != fastest)
		}
	})
}

func TestFailedPodTakesNoBlockFromAReliableTwin(t *testing.T) {
	t.Parallel()
	afterRandomBlocks(t, func(w *proposers) {
		failed := w.pods[0]
		failed.broken = true
		w.run(3)
		require.Equal(w, "failed", w.stateOf(failed))
		require.Equal(w, w.hasReliableTwin(failed), w.check(failed, w.key, Block) != nil)
	})
}

func TestLeavingPodWaitsOnlyIfItsTwinsAreWorse(t *testing.T) {
	t.Parallel()
	afterRandomBlocks(t, func(w *proposers) {
		leaving := w.pods[0]
		leaving.state = Leaving
		w.run(1)
		require.Equal(w, w.hasReliableTwin(leaving) || w.losesBlocks(leaving), leaving.share.Covered)
	})
}

func TestLostBlocksCountAsConsecutiveAtAnyDistance(t *testing.T) {
	t.Parallel()
	w := newProposers(t, 2)
	fast := w.pods[0]
	for range 2 {
		require.Same(t, fast, w.propose(results.Lost, w.pods...))
		w.runAnHour()
	}
	require.Equal(t, 2, w.resultsOf(fast).Lost.Count)
	require.NotSame(t, fast, w.propose(results.Landed, w.pods...))
	w.propose(results.Landed, fast)
	require.Same(t, fast, w.propose(results.Lost, w.pods...))
	require.Equal(t, 1, w.resultsOf(fast).Lost.Count)
}

func TestCopiesThatAllLoseBlocksTakeTurns(t *testing.T) {
	t.Parallel()
	w := newProposers(t, 3)
	for i := range 9 {
		require.Same(t, w.pods[i%3], w.propose(results.Lost, w.pods...), "block %d", i)
	}
}
