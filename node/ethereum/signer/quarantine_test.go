package signer

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
)

func TestQuarantineIsRevealedOnlyToThePoolsPods(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	by := requester("client", "1")
	c.allocate(by)
	own := keyNumber(2)
	ofOtherPool := keyNumber(3)
	for pool, key := range map[string][]byte{"": own[:], "shared": ofOtherPool[:]} {
		c.must(fsmpb.NewCommand(&fsmpb.ImportKeys{
			Pool: pool, Keys: []*fsmpb.ImportedKey{{Pubkey: key, Sealed: []byte{0, 0, 0, 1, 1}}},
		}))
	}
	refusal := func() error {
		_, err := c.Sign(t.Context(), by, own, messageFor(message.TypeAggregationSlot, presentSlot))
		require.ErrorIs(t, err, ErrRefused)
		return err
	}
	require.Equal(t, "quarantined", c.attest(by, own, nextEpoch, 1))
	require.ErrorContains(t, refusal(), "in quarantine until an operator confirms")
	require.Equal(t, "not-holder", c.attest(by, ofOtherPool, nextEpoch, 1))
	require.Equal(t, "not-holder", c.attest(requester("stranger", "2"), own, nextEpoch, 1))

	c.must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
		Pubkey: own[:],
		Fence:  c.node.View().Key(own[:]).GetFence(),
		Proof:  &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
		WaitMs: uint64(time.Hour.Milliseconds()),
	}))
	require.ErrorContains(t, refusal(), "in quarantine until about 2")
}
