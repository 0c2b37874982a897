package leanxmss

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss/internal/keccak"
)

// officialAnswers come from @kevaundray/eth-xmss-vrf 0.8.2, for testSeed and Message{1}. Signatures
// and proofs are given by the first half of their SHA-256.
var officialAnswers = []struct {
	size               Size
	leaf, slot         uint32
	publicKey, vrfRoot string
	signature, proof   string
}{
	{
		Size{XMSS: 0, VRF: 0},
		0, 0,
		"0x7e5e1fe32ad77cc67a310df6db9f3d57829ba3405f42248d32c619c7c2eb4f62fff998354f0a6acc",
		"0xda5b769c7d6ddd46e860ae3694eabcd2e992842c9016331d345d8ec0225c07f8bbf514addd794cc4",
		"1cbb8bd289d2295364063680ec2de827", "8bc0b5189dfe83704926cb6c10bd70c0",
	},
	{
		Size{XMSS: 6, VRF: 12},
		42, 2730,
		"0xf4656ab8de70f214c51e2f3bd5d77d801e58c2b2cba81a6361c87c93fbe342d4037c01bb388a3195",
		"0x8956929499eba0b59aef3f5e9324d54e696f49be5e7e2059717e04320a6693b47afb261f92d7faf9",
		"f427fd96fe62d43b1c636b1b0696e5b2", "807fca313c2ef683209e604a9fced646",
	},
}

func testSeed(t testing.TB) *AccountSeed {
	t.Helper()
	seed, err := AccountSeedFromBytes(bytes.Repeat([]byte{0x11}, SeedLength))
	require.NoError(t, err)
	return seed
}

func digest(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:16])
}

func onEachKernel(t *testing.T, test func(*testing.T, *keccak.Kernel)) {
	t.Helper()
	for _, kernel := range keccak.Available() {
		t.Run(kernel.String(), func(t *testing.T) {
			t.Parallel()
			test(t, kernel)
		})
	}
}

func buildWith(t *testing.T, kernel *keccak.Kernel, size Size) *Built {
	t.Helper()
	b, err := newBuilder(testSeed(t), size, Options{}, kernel)
	require.NoError(t, err)
	built, err := b.build(t.Context())
	require.NoError(t, err)
	return built
}

func testWorker(t *testing.T, s shape, kernel *keccak.Kernel) *worker {
	t.Helper()
	tree, err := newTree(testSeed(t), s, kernel)
	require.NoError(t, err)
	w, err := tree.newWorker()
	require.NoError(t, err)
	return w
}

func TestVectorsOfTheOfficialLibrary(t *testing.T) {
	t.Parallel()
	onEachKernel(t, func(t *testing.T, kernel *keccak.Kernel) {
		t.Helper()
		for _, want := range officialAnswers {
			built := buildWith(t, kernel, want.size)
			require.Equal(t, want.publicKey, built.Key.PublicKey.String())
			require.Equal(t, want.vrfRoot, built.Key.VRFRoot.String())
			signer, err := newSigner(testSeed(t), built.Key, built.XMSS, kernel)
			require.NoError(t, err)
			signature, err := signer.Sign(Message{1}, want.leaf)
			require.NoError(t, err)
			assert.Equal(t, want.signature, digest(signature[:]))
			assert.Equal(t, want.leaf, signature.Leaf())
			prover, err := newProver(testSeed(t), built.Key, built.VRF, kernel)
			require.NoError(t, err)
			proof, err := prover.Prove(uint64(want.slot))
			require.NoError(t, err)
			assert.Equal(t, want.proof, digest(proof[:]))
		}
	})
}

// These are the caches of the pruned validator in ERC-8519, by Manu Nalepa and Mark Mackey (CC0).
func TestVectorsOfERC8519(t *testing.T) {
	t.Parallel()
	onEachKernel(t, func(t *testing.T, kernel *keccak.Kernel) {
		t.Helper()
		built := buildWith(t, kernel, Size{XMSS: 2, VRF: 3})
		assert.Equal(t, "010d0000000003000000de475bc0e98c313618e30e17cb34f32e5701ae3e",
			hex.EncodeToString(built.XMSS.Bytes()))
		assert.Equal(t, "01020000000007000000"+
			"1260209ae35a612583aae5a9c8e70c6b928980ccab93c138cc6250df03b00d54f36f5e877f89ddc6"+
			"9c022e58f5ea471f40b8419894546f44f43ff52a889a27db4ed738c88643c3ff125b3fbd5aa4bab5",
			hex.EncodeToString(built.VRF.Bytes()))
	})
}

// A small tree in small units has all that a large one has: several units, and a cache above the
// level that a kernel folds in place.
func TestVectorsInSeveralUnits(t *testing.T) {
	t.Parallel()
	want := officialAnswers[1]
	onEachKernel(t, func(t *testing.T, kernel *keccak.Kernel) {
		t.Helper()
		for root, s := range map[string]shape{
			want.publicKey[2+2*hashLength:]: {XMSS, want.size.XMSS, hashLength, 4, 4},
			want.vrfRoot[2:]:                {VRF, want.size.VRF, valueLength, batchLevel + 1, batchLevel + 1},
		} {
			b, err := newBuilder(testSeed(t), want.size, Options{Workers: 3}, kernel)
			require.NoError(t, err)
			p := &pass{cache: newCache(s)}
			require.NoError(t, b.resume(p))
			require.NoError(t, b.finish(t.Context(), p))
			assert.Equal(t, root, hex.EncodeToString(p.root))
		}
	})
}

// Small keys leave the upper bytes of a leaf's number zero.
func TestVectorsAtTheLastLeaves(t *testing.T) {
	t.Parallel()
	const height, first = 5, 1<<Height - 1<<5
	onEachKernel(t, func(t *testing.T, kernel *keccak.Kernel) {
		t.Helper()
		w := testWorker(t, XMSS.shape(FullSize()), kernel)
		x := w.tree.scheme.(*xmss)
		_, leaves := w.bottom(first, height, 0)
		leaf := uint64(first)
		for got := range slices.Chunk(leaves, hashLength) {
			values := make([]byte, chains*hashLength)
			x.reveal(values, leaf, [chains]uint64(slices.Repeat([]uint64{chainSteps}, chains)))
			header := x.parameter.header(leafAddress, leaf, 0, 0)
			keccak256(values[:hashLength], header[:], values)
			require.Equal(t, values[:hashLength], got)
			leaf++
		}
		require.Equal(t, uint64(1<<Height), leaf)
	})
}

// This is test case 0 of ERC-8517 by Manu Nalepa (CC0), with what ERC-8519 adds to it.
func TestFullKeyOfERC8517(t *testing.T) {
	t.Parallel()
	root, err := hex.DecodeString("c55257c360c07c72029aebc1b53c05ed0362ada38ead3e3e9efa3708e5349553" +
		"1f09a6987599d18264c1e1c92f2cf141630c7a3c4ab7c81b2f001698e7463b04")
	require.NoError(t, err)
	seed, err := DeriveAccountSeed(root, Path{ChainID: 1})
	require.NoError(t, err)
	parameter, err := seed.Parameter(FullSize())
	require.NoError(t, err)
	assert.Equal(t, "a0269a5e0a6e89aa7d01e5b71fa2d2b1796734a0", hex.EncodeToString(parameter[:]))

	tree, err := newTree(seed, VRF.shape(FullSize()), keccak.Fastest())
	require.NoError(t, err)
	w, err := tree.newWorker()
	require.NoError(t, err)
	start := slices.Concat(newCache(tree.shape).file[:cacheHeaderLength], w.unit(0)[:6])
	assert.Equal(t, "011000000000ffffffffedc3f6c1553e", hex.EncodeToString(start))
	assert.Equal(t, 2_621_450, VRF.CacheLength(FullSize()))
	assert.Equal(t, 10_485_770, XMSS.CacheLength(FullSize()))

	// These are its cases 1, 2 and 5.
	for path, want := range map[Path]string{
		{ChainID: 1, Account: 1}:    "608358cb660b25413ae950b20d1b48a247e48b4639cb367d9d7e0864949217ac",
		{ChainID: 1, Role: Builder}: "470b58a1f4c83393bb23a1624580572e97498ee71db90638020242ba5e32dfb8",
		{ChainID: 1, Generation: 1}: "43068227ffb4a0eccf2aa741137bcfce1def34d269be0061751daabdf7e4572e",
	} {
		seed, err := DeriveAccountSeed(root, path)
		require.NoError(t, err)
		got, err := seed.Bytes()
		require.NoError(t, err)
		assert.Equal(t, want, hex.EncodeToString(got), path)
	}
}
