//go:build integration

package xmsspeer

import (
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/test/programs"
)

// The sizes lie below, at and above the widths of the kernels, a batch of the VRF's secrets, and
// the level of the XMSS cache.
func TestAgreesWithTheOfficialLibraryOnRandomSeeds(t *testing.T) {
	t.Parallel()
	for _, size := range []leanxmss.Size{
		{XMSS: 0, VRF: 0},
		{XMSS: 1, VRF: 1},
		{XMSS: 3, VRF: 9},
		{XMSS: 4, VRF: 10},
		{XMSS: 5, VRF: 11},
		{XMSS: 8, VRF: 17},
		{XMSS: 14, VRF: 21},
		{XMSS: mathrand.N(13), VRF: mathrand.N(20)},
	} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			t.Parallel()
			compare(t, size)
		})
	}
}

func compare(t *testing.T, size leanxmss.Size) {
	t.Helper()
	peer, err := Start(t.Context(), programs.Path(t, Tool))
	require.NoError(t, err)
	defer func() { require.NoError(t, peer.Close()) }()
	call := func(request Request) Answer {
		answer, err := peer.Call(request)
		require.NoError(t, err)
		return answer
	}
	secret := make([]byte, leanxmss.SeedLength)
	_, _ = rand.Read(secret)
	t.Logf("account seed %x", secret)
	seed, err := leanxmss.AccountSeedFromBytes(secret)
	require.NoError(t, err)
	built, err := leanxmss.Build(t.Context(), seed, size, leanxmss.Options{})
	require.NoError(t, err)
	key := built.Key

	for tree, r := range map[leanxmss.Tree]Request{
		leanxmss.XMSS: {Levels: size.XMSS, Root: key.PublicKey[:], Cache: built.XMSS.Bytes()[2:]},
		leanxmss.VRF:  {Levels: size.VRF, Root: key.VRFRoot[:], Cache: built.VRF.Bytes()[2:]},
	} {
		r.Tree, r.Seed = tree.String(), TreeSeed(secret, tree)
		for _, r.Operation = range []string{"build", "load"} {
			theirs := call(r)
			require.Equal(t, theirs.Root, r.Root, tree)
			require.Equal(t, theirs.Cache, r.Cache, tree)
		}
	}

	signer, err := leanxmss.NewSigner(seed, key, built.XMSS)
	require.NoError(t, err)
	for _, leaf := range []uint32{0, mathrand.N[uint32](1 << size.XMSS), 1<<size.XMSS - 1} {
		var message leanxmss.Message
		_, _ = rand.Read(message[:])
		ours, err := signer.Sign(message, leaf)
		require.NoError(t, err)
		theirs := call(Request{Operation: "sign", Message: message[:], Index: leaf})
		require.Equal(t, theirs.Proof, ours[:], "message %x", message)
		for _, want := range []bool{true, false} {
			r := Request{Operation: "verify", Tree: "XMSS", Root: key.PublicKey[:], Message: message[:], Proof: ours[:]}
			require.Equal(t, want, call(r).IsValid)
			require.Equal(t, want, key.PublicKey.Verify(message, ours))
			ours[mathrand.N(len(ours))] ^= 1 << mathrand.N(8)
		}
	}

	prover, err := leanxmss.NewProver(seed, key, built.VRF)
	require.NoError(t, err)
	for _, slot := range []uint32{0, mathrand.N[uint32](1 << size.VRF), 1<<size.VRF - 1} {
		ours, err := prover.Prove(uint64(slot))
		require.NoError(t, err)
		require.Equal(t, call(Request{Operation: "prove", Index: slot}).Proof, ours[:], "slot %d", slot)
		for _, want := range []bool{true, false} {
			r := Request{Operation: "verify", Tree: "VRF", Root: key.VRFRoot[:], Index: slot, Proof: ours[:]}
			require.Equal(t, want, call(r).IsValid)
			require.Equal(t, want, key.VRFRoot.Verify(uint64(slot), ours))
			ours[mathrand.N(len(ours))] ^= 1 << mathrand.N(8)
		}
	}
}
