package seal

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// FuzzDataKeys: decoded data keys include the current version, and are encoded to the same keys.
func FuzzDataKeys(f *testing.F) {
	good, err := dataKeys{1: newDataKey(), 2: newDataKey()}.encode(2)
	require.NoError(f, err)
	f.Add(good)
	f.Add(good[:len(good)-1])
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) > 4096 {
			return // each key uses separate locked pages
		}
		current, keys, err := decodeDataKeys(b)
		if err != nil {
			require.ErrorIs(t, err, ErrOpen)
			return
		}
		require.NotNil(t, keys[current])
		encoded, err := keys.encode(current)
		require.NoError(t, err)
		require.LessOrEqual(t, len(encoded), len(b))
		for _, key := range keys {
			key.destroy()
		}
	})
}

// FuzzParseKEK: any value of --seal is valid or causes an error that does not repeat it, because it
// can be the secret itself.
func FuzzParseKEK(f *testing.F) {
	for _, seed := range []string{
		"", "file:/a", "passphrase:/a", "tpm:/dev/tpmrm0", "tpm:unix:/a", "kms:unix:///a",
		"kms:n@unix:///@a", "correct horse battery staple", "file:", "kms:unix:///a?b",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, description string) {
		kek, err := ParseKEK(description)
		if err != nil {
			require.Nil(t, kek)
			require.ErrorIs(t, err, ErrKEK)
			if len(description) > 40 {
				require.NotContains(t, err.Error(), description)
			}
		}
	})
}

func FuzzPublicPart(f *testing.F) {
	good := tpmIdentity(basePoint())
	f.Add(good.ID, good.Public)
	f.Add("tpm:", []byte{})
	f.Fuzz(func(t *testing.T, id string, public []byte) {
		to := Identity{ID: id, Public: public}
		if point, err := tpmPointOf(to); err == nil {
			require.Equal(t, tpmIdentity(point), to)
		}
	})
}
