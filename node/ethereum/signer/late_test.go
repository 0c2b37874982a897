package signer

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func TestLateVoteIsRefusedButIsNoDoubleVote(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	by := requester("pod", "1")
	key := c.allocate(by)
	c.signNextEpoch(by, key)
	for range 2 { // Only the first refusal goes through the log.
		require.Equal(t, "late-request", c.attest(by, key,
			message.Attestation{Slot: presentSlot - 1, Source: 98, Target: 99}, 9))
	}
	require.Equal(t, "slashable", c.attest(by, key, nextEpoch, 9), "a double vote")
	require.Equal(t, "slashable", c.attest(by, key, thisEpoch, 9), "the request is on time, so another one came early")

	propose := func(slot uint64, root byte) error { return c.propose(by, key, slot, root) }
	require.NoError(t, propose(nextEpoch.Slot, 1))
	require.Equal(t, "late-request", ReasonOf(propose(presentSlot-1, 2)))
	require.ErrorContains(t, propose(presentSlot-1, 2), "could be slashed", "the text keeps the state machine's reason")
	require.Equal(t, "slashable", ReasonOf(propose(nextEpoch.Slot, 2)))
}

// restartedNode returns a node that gets the leader's decisions, but cannot catch up with it.
// The pod's key has signed a vote from epoch 101 to 103 and a block, and epoch 104 has begun.
func restartedNode(t *testing.T, by Requester) (behind cluster, key validator.PublicKey) {
	t.Helper()
	leader := newCluster(t)
	key = leader.allocate(by)
	leader.signNextEpoch(by, key)
	later := func(cfg *Config) { cfg.Chain.GenesisTime = cfg.Chain.GenesisTime.Add(-4 * 32 * time.Hour) }
	behind = newCluster(t, later)
	require.Equal(t, key, behind.allocate(by))
	leader.leader.chain = behind.chain
	behind.votes.ask = leader.leader.decide
	behind.blocks.ask = leader.leader.decide
	behind.updates = newAccessBatcher(func(context.Context, *fsmpb.KeysOfPod) (leaderResponse, error) {
		return leaderResponse{}, refusedError(&fsm.Refusal{Detail: "still replaying the log"})
	})
	require.Empty(t, behind.attest(by, key, vote(101, 103), 1))
	require.NoError(t, behind.propose(by, key, 103*32, 1))
	return behind, key
}

func vote(source, target uint64) message.Attestation {
	return message.Attestation{Slot: target * 32, Source: source, Target: target}
}

func (c cluster) propose(by Requester, key validator.PublicKey, slot uint64, root byte) error {
	block := &message.Message{Type: message.TypeBlockV2, Block: &message.Block{Slot: slot}, Root: [32]byte{root}}
	_, err := c.Sign(c.t.Context(), by, key, block)
	return err
}

func TestNodeThatIsBehindTellsLateRequestsFromSlashableOnes(t *testing.T) {
	t.Parallel()
	by := requester("pod", "1")
	behind, key := restartedNode(t, by)
	require.Equal(t, "late-request", behind.attest(by, key, vote(101, 102), 2))
	require.Equal(t, "late-request", ReasonOf(behind.propose(by, key, 102*32, 2)))

	for name, asked := range map[string]message.Attestation{
		"double vote":         vote(101, 103),
		"surrounded vote":     vote(102, 102),
		"surrounding vote":    vote(100, 104),
		"source after target": vote(101, 100),
	} {
		require.Equal(t, "slashable", behind.attest(by, key, asked, 2), name)
	}
	require.Equal(t, "slashable", ReasonOf(behind.propose(by, key, 103*32, 2)), "a second block")
}

func TestLeaderExplainsEachKeyOfABatchByItsOwnHistory(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	ahead, other := requester("ahead", "1"), requester("other", "2")
	aheadKey, otherKey := c.allocate(ahead), c.allocate(other)
	c.signNextEpoch(ahead, aheadKey)
	c.signNextEpoch(other, otherKey)
	c.leader.chain.GenesisTime = c.chain.GenesisTime.Add(-4 * 32 * time.Hour)
	request := func(a message.Attestation, signers ...*fsmpb.KeysOfPod) *fsmpb.SigningRequest {
		r := requestOf(&message.Message{Attestation: &a, Root: [32]byte{7}})
		r.Signers = signers
		return r
	}
	first := &fsmpb.KeysOfPod{Pod: ahead.Pod, Pubkeys: [][]byte{aheadKey[:]}}
	second := &fsmpb.KeysOfPod{Pod: other.Pod, Pubkeys: [][]byte{otherKey[:]}}
	list, err := c.leader.decide(t.Context(), &fsmpb.DecideSignatures{Requests: []*fsmpb.SigningRequest{
		request(vote(100, 900), second), // It is too early, and is not proposed.
		request(vote(100, 103), first),
		request(nextEpoch, second, first),
	}})
	require.NoError(t, err)
	require.Len(t, list, 4)
	require.Nil(t, list[1])
	require.Equal(t, fsm.Slashable, list[2].Code)
	require.Equal(t, LateRequest, list[3].Code)
}

func TestDoubleVoteOrSurroundVoteIsNeverCalledLate(t *testing.T) {
	t.Parallel()
	last := &fsmpb.SigningHistory{Attestation: &fsmpb.SignedAttestation{Source: 3, Target: 6}}
	for target := range uint64(9) {
		for source := range target {
			surrounds := source < 3 && target > 6
			surrounded := source > 3 && target < 6
			if surrounds || surrounded || target == 6 {
				asked := &fsmpb.SignedAttestation{Source: source, Target: target}
				require.False(t, precedes(&fsmpb.SigningRequest{Attestation: asked}, last))
			}
		}
	}
}
