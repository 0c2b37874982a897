package keystore

import (
	"bytes"
	"crypto/rand"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMessagesShareOneDerivation(t *testing.T) {
	t.Parallel()
	password := testPassword(t, "password")
	writer := NewMessages(password, rand.Reader)
	defer writer.Zero()
	reader := NewMessages(password, nil)
	defer reader.Zero()
	vectors := map[string]bool{}
	for _, text := range []string{"one", "two", "two"} {
		store, err := writer.Encrypt([]byte(text))
		require.NoError(t, err)
		require.Equal(t, 262144, store.Crypto.KDF.Params.C)
		vectors[store.Crypto.Cipher.Params.IV] = true
		back, err := reader.Decrypt(store)
		require.NoError(t, err)
		require.Equal(t, text, string(back))
	}
	require.Len(t, vectors, 3)
	require.Len(t, reader.derived.all, 1)

	other, err := EncryptMessage([]byte("of another run"), password, rand.Reader)
	require.NoError(t, err)
	_, err = reader.Decrypt(other)
	require.NoError(t, err)
	require.Len(t, reader.derived.all, 2, "each run has its own salt")
}

func TestMessagesNeverShareACounter(t *testing.T) {
	t.Parallel()
	const saltLength, blockLength = 32, 16
	vectorAndID := func(counter byte) io.Reader {
		drawn := make([]byte, 2*blockLength)
		drawn[blockLength-1] = counter
		return bytes.NewReader(drawn)
	}
	salt := bytes.NewReader(make([]byte, saltLength))
	m := NewMessages(testPassword(t, "password"), io.MultiReader(salt, vectorAndID(0), vectorAndID(10), vectorAndID(9)))
	defer m.Zero()
	_, err := m.Encrypt(make([]byte, 9*blockLength+1))
	require.NoError(t, err)
	_, err = m.Encrypt([]byte("just after the first"))
	require.NoError(t, err)
	_, err = m.Encrypt([]byte("in its end"))
	require.ErrorIs(t, err, errCounterOverlap)
}
