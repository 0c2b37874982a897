package leanxmss

import (
	"bytes"
	"encoding/hex"
	"math"
	"math/big"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss/internal/keccak"
)

var smallSize = Size{XMSS: 3, VRF: 6}

func smallKey(t *testing.T) (*Built, *Signer, *Prover) {
	t.Helper()
	built := buildWith(t, keccak.Fastest(), smallSize)
	signer, err := NewSigner(testSeed(t), built.Key, built.XMSS)
	require.NoError(t, err)
	prover, err := NewProver(testSeed(t), built.Key, built.VRF)
	require.NoError(t, err)
	return built, signer, prover
}

// standIn returns a cache in which only some units are real, and the root that it leads to.
func standIn(t *testing.T, s shape, units ...int) (*Cache, []byte) {
	t.Helper()
	w, cache := testWorker(t, s, keccak.Fastest()), newCache(s)
	for _, unit := range units {
		copy(cache.unit(unit), w.unit(unit))
	}
	return cache, w.fold(0, s.cacheLevel, Height, cache.nodes()).top()
}

func TestAnyChangeFailsVerification(t *testing.T) {
	t.Parallel()
	built, signer, prover := smallKey(t)
	key := built.Key
	signature, err := signer.Sign(Message{1}, 5)
	require.NoError(t, err)
	require.True(t, key.PublicKey.Verify(Message{1}, signature))
	assert.False(t, key.PublicKey.Verify(Message{1, 39: 1}, signature))
	for i := 3; i < len(signature); i += hashLength {
		changed := *signature
		changed[i] ^= 1
		assert.False(t, key.PublicKey.Verify(Message{1}, &changed), "byte %d", i)
	}

	proof, err := prover.Prove(9)
	require.NoError(t, err)
	require.True(t, key.VRFRoot.Verify(9, proof))
	assert.Equal(t, [valueLength]byte(proof[:valueLength]), proof.Output())
	assert.False(t, key.VRFRoot.Verify(8, proof))
	assert.False(t, key.VRFRoot.Verify(1<<Height+9, proof))
	for i := 0; i < len(proof); i += valueLength {
		changed := *proof
		changed[i] ^= 1
		assert.False(t, key.VRFRoot.Verify(9, &changed), "byte %d", i)
	}
}

// Without the check of the sum, anybody could advance the chains of a signature to another message.
func TestSignatureWithAnotherSumOfDigitsIsRefused(t *testing.T) {
	t.Parallel()
	built, signer, _ := smallKey(t)
	signature, err := signer.Sign(Message{}, 0)
	require.NoError(t, err)
	x := signer.loaded.tree.scheme.(*xmss)
	digits, sum := built.Key.PublicKey.digits(signature.randomizer(), Message{1}, 0)
	require.NotEqual(t, uint64(digitSum), sum)
	x.reveal(signature.values(), 0, digits)
	assert.False(t, built.Key.PublicKey.Verify(Message{1}, signature))
}

func TestPossessionIsProvenForOneValidatorAndChain(t *testing.T) {
	t.Parallel()
	// This message is from a registration that the contract of EIP-8483 has accepted.
	var key PublicKey
	require.NoError(t, key.UnmarshalText([]byte("a426a6326184aab3e275c82200638febff031eaa"+
		"57a394d05440149e962a3f80d404c2722e66679a")))
	bls, err := hex.DecodeString("b37247817d65f235d0053fa179be32aa86e37f0ddb055861" +
		"46f0e3e9c418c06c6aec0c0ba3799b3e1357870caf7b4aa7")
	require.NoError(t, err)
	message := key.PossessionMessage(1337, [48]byte(bls))
	assert.Equal(t, "9c85953b3ac33305c4317ac04987d142a680a9c365036f57661fd8a29b8dca920000000000000000",
		hex.EncodeToString(message[:]))

	built, signer, _ := smallKey(t)
	signature, err := signer.ProvePossession(1337, [48]byte(bls), 2)
	require.NoError(t, err)
	key = built.Key.PublicKey
	assert.Equal(t, uint32(2), signature.Leaf())
	assert.True(t, key.Verify(key.PossessionMessage(1337, [48]byte(bls)), signature))
}

func TestSearchCarriesThroughTheWholeRandomizer(t *testing.T) {
	t.Parallel()
	rest := PublicKey{}.afterRandomizer(Message{}, 0)
	e, err := keccak.Fastest().NewEngine()
	require.NoError(t, err)
	// After a few attempts, the first reaches the second by carries through all its bytes.
	almost, zero := append(bytes.Repeat([]byte{0xff}, hashLength-1), 0xf9), make([]byte, hashLength)
	require.True(t, search(e, almost, rest))
	require.True(t, search(e, zero, rest))
	assert.Equal(t, zero, almost)
	assert.Less(t, new(big.Int).SetBytes(zero).BitLen(), 24)
}

func TestPrunedKeyRefusesWhatItLacks(t *testing.T) {
	t.Parallel()
	_, signer, prover := smallKey(t)
	_, err := signer.Sign(Message{}, 8)
	require.ErrorIs(t, err, ErrRange)
	require.EqualError(t, err, "8 is beyond the end of the key: its XMSS tree ends at 7")
	for _, slot := range []uint64{64, 1 << Height} {
		_, err = prover.Prove(slot)
		require.ErrorIs(t, err, ErrRange)
	}
}

func TestLoadingRefusesWhatDoesNotBelongTogether(t *testing.T) {
	t.Parallel()
	built, _, _ := smallKey(t)
	other, err := AccountSeedFromBytes(make([]byte, SeedLength))
	require.NoError(t, err)
	_, err = NewSigner(other, built.Key, built.XMSS)
	require.ErrorIs(t, err, ErrOtherSeed)
	_, err = NewProver(other, built.Key, built.VRF)
	require.ErrorIs(t, err, ErrCache)
	_, err = NewSigner(testSeed(t), built.Key, built.VRF)
	require.ErrorContains(t, err, "it is for the VRF tree with 2^6 leaves, expected the XMSS tree with 2^3")

	built.XMSS.nodes()[0] ^= 1
	_, err = NewSigner(testSeed(t), built.Key, built.XMSS)
	require.ErrorIs(t, err, ErrCache)
	built.VRF.nodes()[3*valueLength] ^= 1
	_, err = NewProver(testSeed(t), built.Key, built.VRF)
	require.ErrorContains(t, err, "the nodes do not lead to the key's VRF root")
}

func TestFullKeySignsOnlyWhereTheSeedGivesTheCachedNode(t *testing.T) {
	t.Parallel()
	s := XMSS.shape(FullSize())
	cache, root := standIn(t, s, s.units()-1)
	parameter, err := testSeed(t).Parameter(FullSize())
	require.NoError(t, err)
	key := Key{PublicKey: PublicKey(append(parameter[:], root...)), Size: FullSize()}
	signer, err := NewSigner(testSeed(t), key, cache)
	require.NoError(t, err)
	signature, err := signer.Sign(Message{1}, math.MaxUint32)
	require.NoError(t, err)
	assert.True(t, key.PublicKey.Verify(Message{1}, signature))
	_, err = signer.Sign(Message{1}, 0)
	require.EqualError(t, err, "invalid cache: node 0 of the XMSS tree differs from the one that the seed gives")
}

func TestFullVRFCacheIsTiedToTheSeedAtBothEnds(t *testing.T) {
	t.Parallel()
	s := VRF.shape(FullSize())
	for _, units := range [][]int{{0}, {s.units() - 1}, {0, s.units() - 1}} {
		cache, root := standIn(t, s, units...)
		_, err := NewProver(testSeed(t), Key{VRFRoot: VRFRoot(root), Size: FullSize()}, cache)
		if len(units) == 2 {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, "differs from the one that the seed gives")
		}
	}
}

func TestWrongResultIsNeverReturned(t *testing.T) {
	t.Parallel()
	_, signer, prover := smallKey(t)
	signer.loaded.upper.levels[1][hashLength] ^= 1
	_, err := signer.Sign(Message{}, 0)
	require.ErrorIs(t, err, ErrFault)
	prover.loaded.upper.levels[1][valueLength] ^= 1
	_, err = prover.Prove(0)
	require.ErrorIs(t, err, ErrFault)
}
