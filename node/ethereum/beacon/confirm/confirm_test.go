package confirm

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/timetest"
)

const confirmSlot = 12 * time.Second

// These are the behaviors of a beacon node. One that follows a chain is named after the chain's
// source and target.
const (
	right       = "aa"
	wrong       = "bb"
	otherTarget = "ab"
	isSyncing   = "syncing"
	isOffline   = "execution client offline"
	isDown      = "down"
	hangs       = "hangs"
)

// jury is a confirmer with simulated beacon nodes, in fake time.
type jury struct {
	*Confirmer

	t       *testing.T
	genesis time.Time

	nodes beaconNodes
	// asked has the requests for attestation data.
	asked []beacontest.Request
}

// withJury runs a test that begins one second into the fifth slot of epoch 10.
func withJury(t *testing.T, settings Confirmation, behaviors []string, test func(*jury)) {
	t.Helper()
	timetest.Run(t, func(t *testing.T) {
		t.Helper()
		nodes, cfg := newNodes(t, len(behaviors))
		j := &jury{t: t, nodes: nodes, genesis: time.Now().Add(-(10*32+4)*confirmSlot - time.Second)}
		var err error
		j.Confirmer, err = NewConfirmer(cfg, settings, j.genesis, confirmSlot, 32)
		require.NoError(t, err)
		for _, n := range nodes {
			n.GenesisTime = j.genesis.Unix()
			n.Spec = map[string]any{
				"SECONDS_PER_SLOT": "12", "GLOAS_FORK_EPOCH": "20", "ATTESTATION_DUE_BPS_GLOAS": "2500",
			}
		}
		j.become(behaviors...)
		j.getBlocksAfter(0)
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		running.Go(func() { j.Run(ctx, time.Now) })
		test(j)
	})
}

// getBlocksAfter sets when in a slot the nodes get its block.
func (j *jury) getBlocksAfter(wait time.Duration) {
	for _, node := range j.nodes {
		node.Set(func(n *beacontest.Node) {
			n.Before = func() { n.HeadSlot = j.clock.SlotAt(time.Now().Add(-wait)) }
		})
	}
}

func (j *jury) slowDown(node int, delay time.Duration) {
	j.nodes[node].Set(func(n *beacontest.Node) { n.Delay = delay })
}

// questions returns the time within the slot of each request for attestation data, once all nodes
// that can answer have done so.
func (j *jury) questions() (times []time.Duration) {
	synctest.Wait()
	for _, n := range j.nodes {
		j.asked = append(j.asked, n.Take("/attestation_data")...)
	}
	slices.SortFunc(j.asked, func(a, b beacontest.Request) int { return a.At.Compare(b.At) })
	for _, q := range j.asked {
		times = append(times, q.At.Sub(j.genesis)%confirmSlot)
	}
	return times
}

// become changes the behaviors of the nodes, after the running queries have finished with the
// former ones.
func (j *jury) become(behaviors ...string) {
	synctest.Wait()
	for i, is := range behaviors {
		j.nodes[i].Set(func(n *beacontest.Node) {
			n.Faults = beacontest.Faults{
				Syncing:          is == isSyncing,
				ExecutionOffline: is == isOffline,
				Hangs:            is == hangs,
			}
			if is == isDown {
				n.Intercept = beacontest.Refuse("/", http.StatusBadGateway)
			}
			n.Vote = func(uint64) (source, target beacontest.Root) {
				return beacontest.Root{is[0]}, beacontest.Root{is[1]}
			}
		})
	}
}

func (j *jury) voteFor(chain string) Vote {
	slot := j.clock.SlotAt(time.Now())
	return Vote{slot, Checkpoint{slot/32 - 1, [32]byte{chain[0]}}, Checkpoint{slot / 32, [32]byte{chain[1]}}}
}

// vote returns the decision, and how long it took.
func (j *jury) vote(chain string) (time.Duration, error) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(j.t.Context(), 2400*time.Millisecond)
	defer cancel()
	err := j.Confirm(ctx, j.voteFor(chain), began)
	return time.Since(began), err
}

func (j *jury) requireSigned(chain string, took time.Duration) {
	j.t.Helper()
	waited, err := j.vote(chain)
	require.NoError(j.t, err)
	require.Equal(j.t, took, waited)
}

func (j *jury) requireError(chain string, want error) {
	j.t.Helper()
	_, err := j.vote(chain)
	require.ErrorIs(j.t, err, want)
}

// goTo waits until one second into a slot of an epoch.
func (j *jury) goTo(epoch, slot uint64) {
	<-time.After(time.Until(j.clock.TimeOf(32*epoch + slot).Add(time.Second)))
}

func (j *jury) states() (states []string) {
	synctest.Wait()
	for _, v := range j.Report(time.Now()).Views {
		states = append(states, v.State)
	}
	return states
}

var twoOfThree = Confirmation{2, Enforce}

func TestVoteIsJudgedByTheAnswersAndTheMode(t *testing.T) {
	t.Parallel()
	const (
		confirmed = iota
		silence
		dispute
	)
	for _, tc := range []struct {
		nodes []string
		want  int
	}{
		{[]string{right, right, right}, confirmed},
		{[]string{right, wrong, right}, confirmed},
		{[]string{hangs, right, right}, confirmed},
		{[]string{right, right, isSyncing}, confirmed},
		{[]string{right, wrong, wrong}, dispute},
		{[]string{right, otherTarget, isDown}, dispute},
		{[]string{right, isSyncing, isSyncing}, dispute},
		{[]string{wrong, isDown, hangs}, dispute},
		{[]string{right, isDown, hangs}, silence},
		{[]string{right, isOffline, isOffline}, silence},
		{[]string{isSyncing, isSyncing, isSyncing}, silence},
		{[]string{hangs, hangs, hangs}, silence},
	} {
		for _, mode := range []Mode{Warn, Enforce, Strict} {
			t.Run(fmt.Sprint(tc.nodes, mode), func(t *testing.T) {
				t.Parallel()
				withJury(t, Confirmation{2, mode}, tc.nodes, func(j *jury) {
					took, err := j.vote(right)
					require.LessOrEqual(j.t, took, maxWait)
					refused := (mode == Enforce && tc.want == dispute) || (mode == Strict && tc.want != confirmed)
					if refused {
						require.ErrorIs(j.t, err, ErrUnconfirmed)
						require.Equal(j.t, tc.want == silence, errors.Is(err, ErrUnopposed))
					} else {
						require.NoError(j.t, err)
					}
					r := j.Report(time.Now())
					require.Equal(j.t, mode == Warn && tc.want == dispute, r.Disputed.Count == 1)
					require.Equal(j.t, !refused && tc.want == silence, r.Unconfirmed.Count == 1)
				})
			})
		}
	}
}

func TestRefusalHasTheViewOfEachBeaconNode(t *testing.T) {
	t.Parallel()
	withJury(t, Confirmation{3, Enforce}, []string{right, wrong, isSyncing, isDown}, func(j *jury) {
		_, err := j.vote(right)
		require.EqualError(j.t, err, "attestation not confirmed: "+
			"source 9/0x61000000 and target 10/0x61000000 must be confirmed by 3 of 4 beacon nodes: 0 agrees, "+
			"1 has source 9/0x62000000 and target 10/0x62000000, 2 is syncing, 3 is silent")
		require.Equal(j.t, []string{ViewDiffers, ViewDiffers, ViewSyncing, ViewSilent}, j.states())
		j.become(right, right, right, right)
		j.goTo(11, 0)
		require.Equal(j.t, []string{ViewAgrees, ViewAgrees, ViewAgrees, ViewAgrees}, j.states(),
			"a dissent ends without a vote")
	})
}

func TestConfirmationDelaysOnlyAnEpochsFirstVote(t *testing.T) {
	t.Parallel()
	withJury(t, twoOfThree, []string{right, hangs, right}, func(j *jury) {
		j.slowDown(0, 10*time.Millisecond)
		j.slowDown(2, 40*time.Millisecond)
		j.requireSigned(right, 80*time.Millisecond)
		j.goTo(10, 10)
		var inventing sync.WaitGroup
		for i := range 200 {
			inventing.Go(func() { _, _ = j.vote(string([]byte{byte(i), 0})) })
		}
		synctest.Wait()
		j.requireSigned(right, 0)
		inventing.Wait()
		j.requireError(wrong, ErrUnconfirmed)
		require.Len(j.t, j.questions(), 4, "each beacon node is asked once in a slot")

		late := j.voteFor(right)
		j.goTo(11, 0)
		j.requireSigned(right, 80*time.Millisecond)
		require.NoError(j.t, j.Confirm(j.t.Context(), late, time.Now()))
	})
}

func TestSilentBeaconNodeIsNotAwaited(t *testing.T) {
	t.Parallel()
	withJury(t, twoOfThree, []string{hangs, hangs, hangs}, func(j *jury) {
		j.requireSigned(right, maxWait)
		j.requireSigned(right, 0)
		j.goTo(11, 5)
		j.requireSigned(right, 0)
		require.Equal(j.t, 3, j.Report(time.Now()).Unconfirmed.Count)

		j.become(right, right, right)
		j.goTo(11, 6)
		j.requireSigned(right, 0)
		require.Equal(j.t, []string{ViewAgrees, ViewAgrees, ViewAgrees}, j.states())
		require.Zero(j.t, j.Report(time.Now()).Unconfirmed)
		j.goTo(12, 5)
		j.requireError(wrong, ErrUnconfirmed)
	})
}

func TestDissentLastsUntilTheBeaconNodeAnswers(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ dissent, silence string }{
		{right, isDown},
		{right, isOffline},
		{isSyncing, isDown},
		{isSyncing, isOffline},
	} {
		withJury(t, twoOfThree, []string{wrong, tc.dissent, isDown}, func(j *jury) {
			j.requireError(wrong, ErrUnconfirmed)
			j.become(wrong, tc.silence, isDown)
			j.goTo(15, 5)
			j.requireError(wrong, ErrUnconfirmed)
			j.become(wrong, wrong, isDown)
			j.goTo(15, 6)
			_, _ = j.vote(wrong) // No vote waits for a node that was silent.
			synctest.Wait()
			j.requireSigned(wrong, 0)
		})
	}
}

func TestBeaconNodeOpinionFollowsItsExecutionClient(t *testing.T) {
	t.Parallel()
	withJury(t, Confirmation{2, Enforce}, []string{right, right}, func(j *jury) {
		j.requireSigned(right, 0)
		j.become(right, isOffline)
		j.goTo(12, 5)
		j.requireSigned(right, 0)
		require.Equal(j.t, []string{ViewAgrees, ViewSilent}, j.states())
		j.become(right, isSyncing)
		j.goTo(14, 5)
		_, err := j.vote(right)
		require.ErrorIs(j.t, err, ErrUnconfirmed)
		require.ErrorContains(j.t, err, " is syncing")
		j.become(right, right)
		j.goTo(15, 5)
		j.requireSigned(right, 0)
	})
}

func TestBeaconNodesThatBeginToSyncTogetherAreSilent(t *testing.T) {
	t.Parallel()
	withJury(t, twoOfThree, []string{right, right, right}, func(j *jury) {
		j.requireSigned(right, 0)
		synctest.Wait()
		j.become(isSyncing, isSyncing, isSyncing) // They say so in the middle of this epoch.
		j.goTo(11, 5)
		j.requireSigned(right, 0)
		j.become(isDown, isDown, isDown)
		j.goTo(12, 5)
		j.requireSigned(right, 0)
	})
}

func TestVoteWaitsForTheBlockUntilTheDeadlineOfItsFork(t *testing.T) {
	t.Parallel()
	withJury(t, twoOfThree, []string{right, right, right}, func(j *jury) {
		j.getBlocksAfter(3300 * time.Millisecond)
		j.goTo(19, 0)
		j.requireSigned(right, 2300*time.Millisecond)
		j.goTo(20, 0)
		j.requireSigned(right, 2*time.Second)
	})
}

func TestOnlyTheSourceCountsInTheFirstTwoSlots(t *testing.T) {
	t.Parallel()
	withJury(t, twoOfThree, []string{right, otherTarget, "ac"}, func(j *jury) {
		j.goTo(11, 1)
		j.requireSigned("ad", 0)
		j.requireError("ba", ErrUnconfirmed)
		require.Equal(j.t, []string{ViewAgrees, ViewAgrees, ViewAgrees}, j.states())

		j.become(isDown, isDown, isDown)
		j.goTo(11, 2)
		// The targets of the first slots do not count against a later vote.
		j.requireSigned("ad", 0)
		j.requireError("ba", ErrUnconfirmed)

		j.become(right, right, right)
		j.goTo(11, 3)
		j.requireSigned(right, 0)
		synctest.Wait()
		j.requireError(otherTarget, ErrUnconfirmed)
	})
}

func TestBeaconNodeIsAskedOnlyWithABlockOrWhenDue(t *testing.T) {
	t.Parallel()
	withJury(t, twoOfThree, []string{right, right, right}, func(j *jury) {
		j.getBlocksAfter(1200 * time.Millisecond)
		j.requireSigned(right, 200*time.Millisecond)
		j.goTo(10, 31)
		early := 1200 * time.Millisecond
		require.Equal(j.t, []time.Duration{early, early, early, confirmSlot / 2, confirmSlot / 2, confirmSlot / 2},
			j.questions())

		// A pod on another chain can have a block that the beacon nodes never accept.
		j.getBlocksAfter(confirmSlot)
		j.goTo(11, 0)
		j.requireError(wrong, ErrUndecided)
		j.requireError(wrong, ErrUnconfirmed)
		j.requireSigned(right, 0)
		require.Equal(j.t, []time.Duration{4 * time.Second, 4 * time.Second, 4 * time.Second}, j.questions()[6:])
	})
}

func TestLastAnswerStandsWhileABeaconNodeAwaitsTheBlock(t *testing.T) {
	t.Parallel()
	withJury(t, twoOfThree, []string{right, isDown, isDown}, func(j *jury) {
		j.requireSigned(right, 0)
		j.getBlocksAfter(confirmSlot)
		j.goTo(10, 5)
		j.requireSigned(right, 0)
		j.requireError(wrong, ErrUnconfirmed)
	})
}

func TestShortRequestsReachADecision(t *testing.T) {
	t.Parallel()
	repeat := func(j *jury, chain string) (err error) {
		for range 10 {
			ctx, cancel := context.WithTimeoutCause(j.t.Context(), 200*time.Millisecond, ErrAskAgain)
			err = j.Confirm(ctx, j.voteFor(chain), time.Now())
			cancel()
			if !errors.Is(err, ErrAskAgain) {
				break
			}
		}
		return err
	}
	withJury(t, twoOfThree, []string{right, hangs, hangs}, func(j *jury) {
		j.slowDown(0, 220*time.Millisecond)
		require.ErrorIs(j.t, repeat(j, wrong), ErrUnconfirmed, "a slow beacon node is heard")
		require.NoError(j.t, repeat(j, right))
		j.getBlocksAfter(confirmSlot)
		j.goTo(10, 5)
		require.ErrorIs(j.t, repeat(j, wrong), ErrUnconfirmed, "the block cannot bring enough confirmations")
	})
	withJury(t, Confirmation{1, Enforce}, []string{right}, func(j *jury) {
		j.getBlocksAfter(confirmSlot)
		<-time.After(2500 * time.Millisecond)
		// Its last two answers, when attestations are due, take 0.8 s together.
		time.AfterFunc(475*time.Millisecond, func() { j.slowDown(0, 400*time.Millisecond) })
		require.ErrorIs(j.t, repeat(j, wrong), ErrUnconfirmed)
	})
}

func TestVoteOfTheNextEpochIsUndecided(t *testing.T) {
	t.Parallel()
	withJury(t, twoOfThree, []string{right, right, right}, func(j *jury) {
		ctx, cancel := context.WithTimeout(j.t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(j.t, j.Confirm(ctx, Vote{Slot: 11 * 32, Target: Checkpoint{Epoch: 11}}, time.Now()),
			ErrUndecided)
	})
}

func TestConfirmationNeedsAMajorityOfDifferentBeaconNodes(t *testing.T) {
	t.Parallel()
	four := []string{"http://a", "http://b", "http://c", "http://d"}
	for needed, valid := range map[int]bool{-1: false, 2: false, 3: true, 4: true, 5: false} {
		require.Equal(t, valid, Confirmation{needed, Strict}.Check(four) == nil, "%d of 4", needed)
	}
	require.ErrorContains(t, Confirmation{3, "on"}.Check(four), "--confirm-mode")
	require.ErrorContains(t, twoOfThree.Check([]string{"http://a", "http://A/", "http://b"}), "URL 2")
}

func BenchmarkConfirmedVote(b *testing.B) {
	cfg := beaconapi.Config{URL: "http://0", Network: validator.Network{ChainID: 1}}
	c, err := NewConfirmer(cfg, Confirmation{1, Strict}, time.Now(), confirmSlot, 32)
	require.NoError(b, err)
	v := Vote{Slot: 325, Source: Checkpoint{9, [32]byte{1}}, Target: Checkpoint{10, [32]byte{2}}}
	c.confirmIfAgreed(v, []Vote{v})
	for b.Loop() {
		if c.Confirm(b.Context(), v, time.Time{}) != nil {
			b.Fatal("the vote is not confirmed")
		}
	}
}

func TestBeaconNodeWithTwoAPIKeysConfirmsOnce(t *testing.T) {
	t.Parallel()
	err := Confirmation{Needed: 2, Mode: Enforce}.Check([]string{"https://a/?key=1", "https://a?key=2"})
	require.ErrorContains(t, err, "would count twice")
}
