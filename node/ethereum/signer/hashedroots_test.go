package signer

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func TestHashedRootsKeepTheNewest(t *testing.T) {
	t.Parallel()
	h := newHashedRoots()
	root := func(i int) (r [32]byte) {
		binary.BigEndian.PutUint64(r[:], uint64(i))
		return r
	}
	for i := range maxHashedRoots + 2 {
		require.Equal(t, validator.HashRoot(root(i)), h.get(root(i)))
		require.Equal(t, validator.HashRoot(root(i)), h.get(root(i)), "again")
	}
	require.Len(t, h.points, maxHashedRoots)
	require.NotContains(t, h.points, root(1))
	require.Contains(t, h.points, root(2))
}
