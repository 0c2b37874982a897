package signer

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/signer/message"
)

func TestMessagesOfOtherChainsOrFarEpochsAreRefused(t *testing.T) {
	t.Parallel()
	c := Chain{
		GenesisTime:           time.Unix(1000, 0),
		GenesisValidatorsRoot: [32]byte{1},
		SecondsPerSlot:        12,
		SlotsPerEpoch:         32,
	}
	at := func(slot int64) time.Time { return time.Unix(1000+12*slot, 0) }
	block := func(slot uint64) *message.Message {
		return &message.Message{HasFork: true, GenesisValidatorsRoot: [32]byte{1}, Block: &message.Block{Slot: slot}}
	}
	require.NoError(t, c.check(block(95), at(32)), "the end of the next epoch")
	require.ErrorIs(t, c.check(block(96), at(63)), ErrUnavailable)
	require.NoError(t, c.check(block(1), at(-1)), "just before genesis")
	require.ErrorIs(t, c.check(block(1), at(-2)), ErrUnavailable,
		"a restore would forget this block, and set no watermark")
	require.NoError(t, c.check(&message.Message{}, at(-500)), "a registration before genesis")
	require.NoError(t, c.check(block(3), at(10_000)))
	require.ErrorIs(t, c.check(&message.Message{HasFork: true, GenesisValidatorsRoot: [32]byte{2}}, at(1)), ErrRefused)
	require.NoError(t, c.check(&message.Message{}, at(1)), "a registration belongs to no fork")

	short := Chain{
		GenesisTime:           time.Unix(1000, 0),
		GenesisValidatorsRoot: [32]byte{1},
		SecondsPerSlot:        1,
		SlotsPerEpoch:         2,
	}
	require.NoError(t, short.check(block(16), time.Unix(1016, 0).Add(-clockTolerance)),
		"this clock agrees with the others")
	require.ErrorIs(t, short.check(block(18), time.Unix(1016, 0).Add(-clockTolerance)), ErrUnavailable)
}
