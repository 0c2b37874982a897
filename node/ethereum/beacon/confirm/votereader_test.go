package confirm

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
)

// stopHead leaves the head of a node at a slot.
func (j *jury) stopHead(node int, slot uint64) {
	j.nodes[node].Set(func(n *beacontest.Node) {
		n.Before = nil
		n.HeadSlot = slot
	})
}

// goToDeadline waits until the attestations of a slot are due.
func (j *jury) goToDeadline(epoch, slot uint64) {
	j.goTo(epoch, slot)
	<-time.After(3 * time.Second)
}

func TestReaderAsksAgainOnlyAfterTheNodeHasCaughtUp(t *testing.T) {
	t.Parallel()
	withJury(t, Confirmation{1, Enforce}, []string{right}, func(j *jury) {
		client := j.beaconNodes[0].client
		reader := NewVoteReader(client, j.clock)
		read := func(slot, head uint64) (asked int, vote *Vote, err error) {
			j.stopHead(0, head)
			j.goTo(10, slot)
			before := len(j.questions())
			vote, err = reader.Read(j.t.Context(), VoteQuery{
				Slot: 10*32 + slot, Schedule: &beaconapi.Schedule{}, Now: time.Now, Head: client.SyncedHead,
			})
			return len(j.questions()) - before, vote, err
		}
		for slot, tc := range []struct {
			head  uint64
			asked int
			err   error
		}{
			{head: 8 * 32, asked: 1},
			{head: 8 * 32, asked: 1},
			{head: 7 * 32, asked: 1},
			{head: 7 * 32},
			{head: 7*32 + 1, err: beaconapi.ErrSyncing},
			{head: 9 * 32, asked: 1},
		} {
			asked, vote, err := read(5+uint64(slot), tc.head)
			require.ErrorIs(j.t, err, tc.err, slot)
			require.Equal(j.t, tc.asked, asked, slot)
			if err == nil {
				require.Equal(j.t, j.voteFor(right), *vote, slot)
			}
		}
		// The node caught up and fell behind again while the reader was not used.
		j.stopHead(0, 11*32)
		j.goTo(14, 0)
		_, err := reader.Read(j.t.Context(), VoteQuery{
			Slot: 14 * 32, Schedule: &beaconapi.Schedule{}, Now: time.Now, Head: client.SyncedHead,
		})
		require.NoError(j.t, err)
	})
}

// A correct node that rejects all blocks of an invalid chain falls behind in this way.
func TestLaggingNodeIsAskedOnceAndStillCounts(t *testing.T) {
	t.Parallel()
	withJury(t, Confirmation{1, Strict}, []string{right}, func(j *jury) {
		j.stopHead(0, 7*32)
		j.goToDeadline(10, 5)
		stalled := j.voteFor(right)
		for epoch := uint64(10); epoch < 14; epoch++ {
			j.goToDeadline(epoch, 6)
			j.requireError(wrong, ErrUnconfirmed)
			vote := j.voteFor(right)
			vote.Source = stalled.Source
			require.NoError(j.t, j.Confirm(j.t.Context(), vote, time.Now()))
		}
		require.Len(j.t, j.questions(), 1)
	})
}

func TestLaggingNodeDissentsAfterAFailedRequest(t *testing.T) {
	t.Parallel()
	withJury(t, Confirmation{2, Enforce}, []string{wrong, right}, func(j *jury) {
		j.stopHead(1, 7*32)
		j.nodes[1].Set(func(n *beacontest.Node) {
			n.Intercept = beacontest.Refuse("attestation_data", http.StatusInternalServerError)
		})
		for epoch := uint64(10); epoch < 14; epoch++ {
			j.goToDeadline(epoch, 6)
			j.requireError(wrong, ErrUnconfirmed)
		}
	})
}

func TestFailedRequestToALaggingNodeIsRepeatedEverMoreRarely(t *testing.T) {
	t.Parallel()
	withJury(t, Confirmation{1, Enforce}, []string{right}, func(j *jury) {
		j.stopHead(0, 7*32)
		j.nodes[0].Set(func(n *beacontest.Node) {
			n.Intercept = beacontest.Refuse("attestation_data", http.StatusInternalServerError)
		})
		client := j.beaconNodes[0].client
		reader := NewVoteReader(client, j.clock)
		var asked []uint64
		for slot := range uint64(6 * 32) {
			if slot == 100 {
				j.nodes[0].Set(func(n *beacontest.Node) { n.Intercept = nil })
			}
			j.goToDeadline(10+slot/32, slot%32)
			j.nodes[0].Take("attestation_data") // The jury has a reader of its own.
			_, err := reader.Read(j.t.Context(), VoteQuery{
				Slot: 10*32 + slot, Schedule: &beaconapi.Schedule{}, Now: time.Now, Head: client.SyncedHead,
			})
			require.Equal(j.t, slot >= 127, err == nil, "slot %d: %v", slot, err)
			if len(j.nodes[0].Take("attestation_data")) > 0 {
				asked = append(asked, slot)
			}
		}
		require.Equal(j.t, []uint64{0, 1, 3, 7, 15, 31, 63, 95, 127}, asked)
	})
}

func TestOneFailedRequestDoesNotStopTheVotesOfAHaltedChain(t *testing.T) {
	t.Parallel()
	withJury(t, Confirmation{2, Enforce}, []string{right, right}, func(j *jury) {
		j.stopHead(0, 7*32)
		j.stopHead(1, 7*32)
		j.nodes[1].Set(func(n *beacontest.Node) {
			n.Intercept = beacontest.Refuse("attestation_data", http.StatusInternalServerError)
		})
		j.goToDeadline(10, 5)
		j.requireError(right, ErrUnconfirmed)
		j.nodes[1].Set(func(n *beacontest.Node) { n.Intercept = nil })
		j.goToDeadline(10, 6)
		require.NoError(j.t, j.Confirm(j.t.Context(), j.voteFor(right), time.Now()))
	})
}

func TestRefusedFormOfARequestIsNotRepeated(t *testing.T) {
	t.Parallel()
	for refused, withIndex := range map[string]int{"nothing": 3, "committee_index": 1} {
		withJury(t, Confirmation{1, Strict}, []string{right}, func(j *jury) {
			j.nodes[0].Set(func(n *beacontest.Node) {
				n.Intercept = beacontest.Refuse(refused, http.StatusBadRequest)
			})
			client := j.beaconNodes[0].client
			reader := NewVoteReader(client, j.clock)
			schedule, err := client.Schedule(j.t.Context())
			require.NoError(j.t, err)
			require.True(j.t, schedule.HasBegun(beaconapi.Gloas, 20))
			j.goTo(20, 0)
			j.nodes[0].Take("attestation_data") // The jury has a reader of its own.
			for slot := range uint64(3) {
				j.goToDeadline(20, slot)
				_, err := reader.Read(j.t.Context(), VoteQuery{
					Slot: 20*32 + slot, Schedule: schedule, Now: time.Now, Head: client.SyncedHead,
				})
				require.NoError(j.t, err)
			}
			lacksIndex := func(q beacontest.Request) bool { return !strings.HasSuffix(q.URI, "committee_index=0") }
			require.Len(j.t, slices.DeleteFunc(j.nodes[0].Take("attestation_data"), lacksIndex), withIndex)
		})
	}
}

func TestNodeOnAHaltedChainIsAskedOnceMore(t *testing.T) {
	t.Parallel()
	withJury(t, Confirmation{1, Strict}, []string{right}, func(j *jury) {
		j.stopHead(0, 7*32)
		j.goToDeadline(10, 6)
		require.NoError(j.t, j.Confirm(j.t.Context(), j.voteFor(right), time.Now()))
		j.stopHead(0, 7*32+1)
		j.goToDeadline(11, 6)
		require.Error(j.t, j.Confirm(j.t.Context(), j.voteFor(right), time.Now()))
		stalled := j.voteFor(right)
		for epoch := uint64(12); epoch < 15; epoch++ {
			j.goToDeadline(epoch, 7)
			vote := j.voteFor(right)
			vote.Source = stalled.Source
			require.NoError(j.t, j.Confirm(j.t.Context(), vote, time.Now()))
		}
		require.Len(j.t, j.questions(), 2)
	})
}

func TestNodeThatHasMissedGloasIsStillAsked(t *testing.T) {
	t.Parallel()
	withJury(t, twoOfThree, []string{right, wrong, isDown}, func(j *jury) {
		j.nodes[1].Set(func(n *beacontest.Node) { delete(n.Spec, "GLOAS_FORK_EPOCH") })
		j.goTo(20, 5)
		j.requireError(right, ErrUnconfirmed)
		require.Equal(j.t, ViewDiffers, j.states()[1])
	})
}
