package signer

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func messageFor(kind message.Type, slot uint64) *message.Message {
	return &message.Message{Type: kind, Slot: slot, Root: sha256.Sum256(fmt.Append(nil, kind, slot))}
}

func TestSignatureCacheKeepsProofsAndARegistration(t *testing.T) {
	t.Parallel()
	r := newSignatureCache(Chain{SlotsPerEpoch: 32})
	cases := []struct {
		message *message.Message
		kept    bool
	}{
		{messageFor(message.TypeValidatorRegistration, 0), true},
		{messageFor(message.TypeAggregationSlot, 5), false},
		{messageFor(message.TypeAggregationSlot, 62), true},
		{messageFor(message.TypeAggregationSlot, 64), true},
		{messageFor(message.TypeAttestation, 64), false},
		{messageFor(message.TypeBlockV2, 64), false},
	}
	for i, c := range cases {
		r.put(keyNumber(0), c.message, validator.Signature{byte(i)})
	}
	for i, c := range cases {
		signature, kept := r.get(keyNumber(0), c.message)
		require.Equal(t, c.kept, kept, i)
		if kept {
			require.Equal(t, validator.Signature{byte(i)}, signature)
		}
		_, kept = r.get(keyNumber(1), c.message)
		require.False(t, kept, "message %d with another key", i)
		changed := *c.message
		changed.Root[0]++
		_, kept = r.get(keyNumber(0), &changed)
		require.False(t, kept, "message %d with another root", i)
	}
}

func TestCachedSelectionProofIsStillChecked(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	by := requester("holder", "1")
	key := c.allocate(by)
	proof := messageFor(message.TypeAggregationSlot, presentSlot)
	first, err := c.Sign(t.Context(), by, key, proof)
	require.NoError(t, err)

	c.scheduler.mu.Lock()
	c.scheduler.freeProcessors = 0
	c.scheduler.mu.Unlock()
	again, err := c.Sign(t.Context(), by, key, proof)
	require.NoError(t, err)
	require.Equal(t, first, again)

	_, err = c.Sign(t.Context(), requester("other", "2"), key, proof)
	require.Equal(t, "not-holder", ReasonOf(err))
}
