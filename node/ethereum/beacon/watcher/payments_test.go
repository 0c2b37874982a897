package watcher

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func TestBurnedFeesAreWrongInEveryPoolOfMainnet(t *testing.T) {
	t.Parallel()
	mainnet, err := validator.NetworkByName("mainnet")
	require.NoError(t, err)
	type tx = beaconapi.Transaction
	var zero beaconapi.Address
	pool := beaconapi.Address{1}
	builder := beaconapi.Address{2}
	call := tx{From: beaconapi.Address{3}, To: beaconapi.Address{4}, ToContract: true}
	for name, tc := range map[string]struct {
		recipient beaconapi.Address
		// The execution client fails if list is nil.
		list            []tx
		testnet, burned bool
	}{
		"the block names it":            {list: []tx{call}, burned: true},
		"and no execution client works": {burned: true},
		"a builder pays it":             {recipient: builder, list: []tx{call, {From: builder}}, burned: true},
		"a builder also pays another":   {recipient: builder, list: []tx{{From: builder}, {From: builder, To: pool}}},
		"a builder creates a contract":  {recipient: builder, list: []tx{{From: builder, ToContract: true}}},
		"a user pays it":                {recipient: pool, list: []tx{{From: call.From}}},
		"no execution client works":     {recipient: pool},
		"on a test network":             {list: []tx{call}, testnet: true},
	} {
		for _, owed := range [][]byte{nil, pool[:]} {
			w := newWatched(t, 1)
			if !tc.testnet {
				w.watcher.nodes.Config.Network.GenesisValidatorsRoot = mainnet.GenesisValidatorsRoot
			}
			w.watcher.nodes.Config.Transactions = func(context.Context, [32]byte) ([]tx, error) {
				if tc.list == nil {
					return nil, errors.New("down")
				}
				return tc.list, nil
			}
			w.movePool(&fsmpb.PoolSettings{FeeRecipient: owed}, 0)
			w.confirm(false)
			w.feeRecipient = tc.recipient
			w.proposers = map[uint64]uint64{50: 0}
			w.until(14)
			total, _ := w.total()
			require.EqualValues(t, 1, total.Proposed, name)
			require.True(t, owed != nil || total.PaymentUnknown == 0, name)
			mispaid := w.watcher.Summary().Mispaid
			if !tc.burned {
				require.Empty(t, mispaid, name)
				continue
			}
			require.Len(t, mispaid, 1, name)
			require.Equal(t, zero.String(), mispaid[0].PaidTo, name)
			require.Equal(t, tc.recipient == builder, mispaid[0].PaidBy != "", name)
			require.Equal(t, owed == nil, mispaid[0].OwedTo == "", name)
		}
	}
}

// The signer signs a payload for each of these addresses, so none may raise an alarm.
func TestEveryRecipientOfTheLastTwoEpochsIsAccepted(t *testing.T) {
	t.Parallel()
	for recipient, mispaid := range map[byte]int64{1: 1, 2: 0, 3: 0, 4: 0, 5: 1} {
		w := newWatched(t, 1)
		w.watcher.nodes.Config.Transactions = func(context.Context, [32]byte) ([]beaconapi.Transaction, error) {
			return []beaconapi.Transaction{}, nil
		}
		w.movePool(&fsmpb.PoolSettings{FeeRecipient: (&beaconapi.Address{1})[:]}, 0)
		w.confirm(false)
		w.feeRecipient = beaconapi.Address{recipient}
		w.proposers = map[uint64]uint64{54: 0}
		for i, slot := range []uint64{45, 47, 48, 56} {
			for w.slot < slot {
				w.nextSlot()
			}
			w.movePool(&fsmpb.PoolSettings{FeeRecipient: (&beaconapi.Address{byte(2 + i)})[:]})
		}
		w.until(15)
		total, _ := w.total()
		require.EqualValues(t, 1, total.Proposed)
		require.Equal(t, mispaid, total.PaidElsewhere, "address %d", recipient)
	}
}
