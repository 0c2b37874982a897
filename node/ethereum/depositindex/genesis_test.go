package depositindex

import (
	"context"
	"encoding/binary"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// headState is a beacon node in whose head state every key has a validator that is not active.
type headState struct {
	now   time.Time
	err   error
	asked int // asked counts the keys that were looked up.
}

func (h *headState) index() *Index {
	return New(Config{HeadValidators: h.validators, Now: func() time.Time { return h.now }})
}

func (h *headState) validators(
	_ context.Context, keys []validator.PublicKey,
) ([]validator.DepositData, []validator.PublicKey, error) {
	h.asked += len(keys)
	return nil, keys, h.err
}

func TestHeadStateLookupFailureIsAnError(t *testing.T) {
	t.Parallel()
	head := &headState{err: errors.New("down")}
	_, err := head.index().AtGenesis(t.Context(), validator.PublicKey{1})
	require.ErrorIs(t, err, head.err)
}

func TestHeadStateCacheExpiresWithItsOldestAnswer(t *testing.T) {
	t.Parallel()
	head := new(headState)
	x := head.index()
	lookUp := func(key byte) {
		_, err := x.AtGenesis(t.Context(), validator.PublicKey{key})
		require.NoError(t, err)
	}
	lookUp(1)
	head.now = head.now.Add(defaultHeadMemory - time.Second)
	lookUp(2)
	lookUp(1)
	require.Equal(t, 2, head.asked)

	head.now = head.now.Add(time.Second)
	lookUp(2)
	require.Equal(t, 3, head.asked)
}

func TestHeadStateCacheIsBounded(t *testing.T) {
	t.Parallel()
	head := new(headState)
	x := head.index()
	keys := make([]validator.PublicKey, maxAnswers+1)
	for i := range uint64(len(keys)) {
		binary.BigEndian.PutUint64(keys[i][:], i)
	}
	_, err := x.AtGenesis(t.Context(), keys...)
	require.NoError(t, err)
	_, err = x.AtGenesis(t.Context(), keys[0])
	require.NoError(t, err)
	require.Equal(t, len(keys)+1, head.asked)
}

func TestNoValidatorIsUnlistedOnceThereIsAnAnchor(t *testing.T) {
	t.Parallel()
	for anchor, want := range map[uint64]bool{0: true, 5: false} {
		x := new(headState).index()
		x.anchor = anchor
		isUnlisted, err := x.HasUnlistedValidator(t.Context(), validator.PublicKey{1})
		require.NoError(t, err)
		require.Equal(t, want, isUnlisted, "anchor %d", anchor)
	}
}
