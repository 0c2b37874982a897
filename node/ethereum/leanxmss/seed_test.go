package leanxmss

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestDerivationRefusesWhatERC8517Forbids(t *testing.T) {
	t.Parallel()
	for _, length := range []int{0, 15, 65} {
		_, err := DeriveAccountSeed(make([]byte, length), Path{ChainID: 1})
		require.ErrorIs(t, err, ErrSeed)
	}
	_, err := AccountSeedFromBytes(make([]byte, 31))
	require.ErrorIs(t, err, ErrSeed)
	for _, path := range []Path{
		{},
		{ChainID: 1 << 31},
		{ChainID: 1<<32 + 1},
		{ChainID: 1, Role: 2},
		{ChainID: 1, Account: 1 << 31},
		{ChainID: 1, Generation: 1 << 31},
	} {
		_, err := DeriveAccountSeed(make([]byte, 64), path)
		require.ErrorIs(t, err, ErrPath, path)
		_, err = ParsePath(path.String())
		require.ErrorIs(t, err, ErrPath, path)
	}
	for _, text := range []string{"", "1/0/0/0", "m/5326/3600/1/0/0", "m/5326/3600/1/0/0/0/0", "m/5326/3600/1/0/0'/0"} {
		_, err := ParsePath(text)
		require.ErrorIs(t, err, ErrPath, text)
	}
}

func TestSecretsAreNeverPrinted(t *testing.T) {
	t.Parallel()
	seed := testSeed(t)
	built, signer, prover := smallKey(t)
	holder := struct {
		seed   AccountSeed
		signer Signer
		prover Prover
	}{*seed, *signer, *prover}
	secrets := [][]byte{
		(*seed.state).bytes[:], signer.loaded.tree.scheme.(*xmss).seed[:], prover.loaded.tree.scheme.(*vrf).seed[:],
	}
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%d", "%x"} {
		assert.Equal(t, "[redacted]", fmt.Sprintf(verb, seed))
		text := fmt.Sprintf(verb+verb+verb+verb, holder, signer, prover, built)
		for _, secret := range secrets {
			for _, form := range []string{"%d", "%x", "%#v"} {
				assert.NotContains(t, text, fmt.Sprintf(form, secret)[10:30], verb)
			}
		}
	}
	encoded, err := json.Marshal(map[string]any{"seed": seed})
	require.NoError(t, err)
	assert.JSONEq(t, `{"seed":{}}`, string(encoded))
}

func TestZeroClearsSecretsAndEndsTheirUse(t *testing.T) {
	t.Parallel()
	built, signer, prover := smallKey(t)
	seed, x, v := testSeed(t), signer.loaded.tree.scheme.(*xmss), prover.loaded.tree.scheme.(*vrf)
	for range 2 {
		seed.Zero()
		signer.Zero()
		prover.Zero()
	}
	assert.Zero(t, [...][SeedLength]byte{(*seed.state).bytes, *x.seed, *x.randomizerKey, *v.seed})

	_, err := signer.Sign(Message{}, 0)
	require.ErrorIs(t, err, ErrZeroed)
	_, err = prover.Prove(0)
	require.ErrorIs(t, err, ErrZeroed)
	_, err = Build(t.Context(), seed, smallSize, Options{})
	require.ErrorIs(t, err, ErrZeroed)
	_, err = NewProver(seed, built.Key, built.VRF)
	require.ErrorIs(t, err, ErrZeroed)
}

func FuzzParsePath(f *testing.F) {
	f.Add("m/5326/3600/1/0/7/0")
	f.Add("m/5326/3600/2147483647/1/2147483647/2147483648")
	f.Fuzz(func(t *testing.T, text string) {
		path, err := ParsePath(text)
		if err != nil {
			require.ErrorIs(t, err, ErrPath)
			return
		}
		again, err := ParsePath(path.String())
		require.NoError(t, err)
		require.Equal(t, path, again)
	})
}
