package validator

import (
	"bytes"
	"math/big"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/node/ethereum/validator/internal/purebls"
)

// requireSameVerdicts compares the checks of a build without cgo with those of blst.
func requireSameVerdicts(t require.TestingT, signature Signature, key PublicKey, root [32]byte) {
	require.Equal(t, key.Check() == nil, purebls.IsPublicKey(key), "key %s", key)
	require.Equal(t, signature.Verify(key, root),
		purebls.Verify(signature, key, root[:], domainSeparation), "%s by %s", signature, key)
}

func TestPureGoAcceptsTheSameSecretKeys(t *testing.T) {
	t.Parallel()
	edges := [][]byte{nil, make([]byte, 32), bytes.Repeat([]byte{0xff}, 32), big.NewInt(1).FillBytes(make([]byte, 32))}
	for _, offset := range []int64{-1, 0, 1} {
		edges = append(edges, new(big.Int).Add(groupOrder, big.NewInt(offset)).Bytes())
	}
	compare := func(t require.TestingT, secret []byte) {
		key, err := SecretKeyFromBytes(secret)
		require.Equal(t, err == nil, purebls.IsSecretKey(secret), "%x", secret)
		if err == nil {
			require.Equal(t, key.PublicKey(), PublicKey(purebls.PublicKey((*[32]byte)(secret))))
		}
	}
	for _, secret := range edges {
		compare(t, secret)
	}
	rapid.Check(t, func(t *rapid.T) { compare(t, rapid.SliceOfN(rapid.Byte(), 31, 33).Draw(t, "secret")) })
}

func TestPureGoAcceptsTheSameSignatures(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		key, err := SecretKeyFromBytes(append([]byte{1}, rapid.SliceOfN(rapid.Byte(), 31, 31).Draw(t, "secret")...))
		require.NoError(t, err)
		root := [32]byte(rapid.SliceOfN(rapid.Byte(), 32, 32).Draw(t, "root"))
		public := key.PublicKey()
		signature := key.Sign(root)
		require.True(t, purebls.Verify(signature, public, root[:], domainSeparation))

		part := [][]byte{signature[:], public[:], root[:]}[rapid.IntRange(0, 2).Draw(t, "part")]
		bit := rapid.IntRange(0, 8*len(part)-1).Draw(t, "bit")
		part[bit/8] ^= 0x80 >> (bit % 8)
		requireSameVerdicts(t, signature, public, root)
	})
}

// The three highest bits of a point say whether it is compressed, infinity, or negated. The pairing
// alone would accept infinity as the signature of the key infinity.
func TestPureGoAcceptsTheSameEncodings(t *testing.T) {
	t.Parallel()
	key, err := SecretKeyFromBytes(unhex(vectorSecret))
	require.NoError(t, err)
	root := [32]byte{1}
	beyondTheField := bytes.Repeat([]byte{0xff}, 96)
	for _, public := range []PublicKey{key.PublicKey(), {}, PublicKey(beyondTheField)} {
		for _, signature := range []Signature{key.Sign(root), {}, Signature(beyondTheField)} {
			for flags := range byte(64) {
				public[0] = public[0]&0x1f | (flags/8)<<5
				signature[0] = signature[0]&0x1f | (flags%8)<<5
				requireSameVerdicts(t, signature, public, root)
			}
		}
	}
}
