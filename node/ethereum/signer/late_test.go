package signer

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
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

	propose := func(slot uint64, root byte) error {
		block := &message.Message{Type: message.TypeBlockV2, Block: &message.Block{Slot: slot}, Root: [32]byte{root}}
		_, err := c.Sign(t.Context(), by, key, block)
		return err
	}
	require.NoError(t, propose(nextEpoch.Slot, 1))
	require.Equal(t, "late-request", ReasonOf(propose(presentSlot-1, 2)))
	require.ErrorContains(t, propose(presentSlot-1, 2), "could be slashed", "the text keeps the state machine's reason")
	require.Equal(t, "slashable", ReasonOf(propose(nextEpoch.Slot, 2)))
}

func TestDoubleVoteOrSurroundVoteIsNeverCalledLate(t *testing.T) {
	t.Parallel()
	last := &fsmpb.SigningHistory{Attestation: &fsmpb.SignedAttestation{Source: 3, Target: 6}}
	for target := range uint64(9) {
		for source := range target {
			surrounds := source < 3 && target > 6
			surrounded := source > 3 && target < 6
			if surrounds || surrounded || target == 6 {
				require.False(t,
					precedes(&message.Message{Attestation: &message.Attestation{Source: source, Target: target}}, last))
			}
		}
	}
}
