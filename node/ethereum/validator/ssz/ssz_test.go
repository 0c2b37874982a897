package ssz

import (
	"crypto/sha256"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// merkleize is the definition of the specification: all chunks in memory, padded to limit.
func merkleize(chunks [][32]byte, limit int) [32]byte {
	if limit == 1 {
		return append(chunks, [32]byte{})[0]
	}
	half := min(len(chunks), limit/2)
	left := merkleize(chunks[:half:half], limit/2)
	right := merkleize(chunks[half:len(chunks):len(chunks)], limit/2)
	return sha256.Sum256(append(left[:], right[:]...))
}

// merkleizeProgressive is the definition of EIP-7916.
func merkleizeProgressive(chunks [][32]byte, size int) [32]byte {
	if len(chunks) == 0 {
		return [32]byte{}
	}
	first := min(len(chunks), size)
	left := merkleize(chunks[:first:first], size)
	right := merkleizeProgressive(chunks[first:], 4*size)
	return sha256.Sum256(append(left[:], right[:]...))
}

func TestTreesMatchTheirDefinition(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		chunks := make([][32]byte, rapid.IntRange(0, 100).Draw(rt, "chunks"))
		for i := range chunks {
			chunks[i] = [32]byte{byte(i + 1)}
		}
		limit := 1 << rapid.IntRange(0, 8).Draw(rt, "depth")
		tree := NewTree(uint64(limit))
		progressive := NewProgressiveTree()
		for i, chunk := range chunks {
			if i < limit {
				tree.Add(chunk)
			}
			progressive.Add(chunk)
		}
		require.Equal(rt, merkleize(chunks[:min(limit, len(chunks)):min(limit, len(chunks))], limit), tree.Root())
		require.Equal(rt, merkleizeProgressive(chunks, 1), progressive.Root())
	})
}

func TestLimitIsRoundedUp(t *testing.T) {
	t.Parallel()
	for limit, rounded := range map[uint64]uint64{0: 1, 3: 4, 5: 8, 33: 64} {
		tree := NewTree(limit)
		same := NewTree(rounded)
		tree.Add([32]byte{1})
		same.Add([32]byte{1})
		require.Equal(t, same.Root(), tree.Root(), limit)
	}
}

func TestVectorRoot(t *testing.T) {
	t.Parallel()
	data := make([]byte, 70)
	for i := range data {
		data[i] = byte(i)
	}
	last := [32]byte(append(data[64:70:70], make([]byte, 26)...))
	require.Equal(t, last, Vector(data[64:]))
	require.Equal(t, Container([32]byte(data[:32]), [32]byte(data[32:64]), last), Vector(data))
	require.Equal(t, Pair([32]byte(data[:32]), [32]byte(data[32:64])), Vector(data[:64]))
}
