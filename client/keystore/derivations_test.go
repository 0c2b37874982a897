package keystore

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOpenerDerivesOnceForEachRunThatWroteKeystores(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	keys := testKeys(t, 12)
	mustWrite(t, dir, Teku, keys[:6])
	mustWrite(t, dir, Teku, keys)
	found, _ := search(t, dir)
	require.Len(t, found, 12)

	var opener Opener
	for batch := range slices.Chunk(found, 4) {
		opened, err := opener.OpenAll(t.Context(), batch, Password{}, Options{Workers: 4})
		require.NoError(t, err)
		for i, one := range opened {
			require.NoError(t, one.Err)
			require.Equal(t, batch[i].PublicKey, one.Keys[0].PublicKey)
		}
	}
	kept := slices.Collect(maps.Values(opener.derivations.all))
	require.Len(t, kept, 2)

	// Only a repeated derivation could open a keystore after the kept keys were changed.
	for _, entry := range kept {
		entry.key[derivedLength-1]++
	}
	opened, err := opener.OpenAll(t.Context(), found[:1], Password{}, Options{})
	require.NoError(t, err)
	require.ErrorIs(t, opened[0].Err, ErrPassword)

	opener.Zero()
	require.Empty(t, opener.derivations.all)
	for _, entry := range kept {
		require.Equal(t, make([]byte, derivedLength), entry.key)
	}
}

func TestDerivationsDistinguishEveryInput(t *testing.T) {
	t.Parallel()
	var derived derivations
	for name, change := range map[string]func(*kdfModule){
		"nothing":  func(*kdfModule) {},
		"function": func(m *kdfModule) { m.Function = PBKDF2 },
		"salt":     func(m *kdfModule) { m.Params.Salt = "01" },
		"cost":     func(m *kdfModule) { m.Params.N = 4 },
	} {
		kdf := kdfModule{
			Function: Scrypt,
			Params:   kdfParams{DKLen: derivedLength, C: 1, PRF: pseudorandom, N: 2, R: 1, P: 1, Salt: "00"},
		}
		change(&kdf)
		for _, password := range []string{"one", "another", "one"} {
			want, err := kdf.derive([]byte(password))
			require.NoError(t, err)
			got, err := derived.derive(kdf, []byte(password))
			require.NoError(t, err)
			require.Equal(t, want, got, "%s changed, password %s", name, password)
			clear(got)
		}
	}
}
