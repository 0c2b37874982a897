package keystore

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestEncryptAllKeepsTheOrder(t *testing.T) {
	t.Parallel()
	keys := testKeys(t, 20)
	options := cheapOptions()
	options.Password = testPassword(t, "password")
	options.Workers = 4
	var reports []int
	options.Progress = func(done int) { reports = append(reports, done) }
	keystores, err := EncryptAll(t.Context(), keys, options)
	require.NoError(t, err)
	require.Len(t, reports, 20)
	for i, keystore := range keystores {
		require.Equal(t, i+1, reports[i])
		require.Equal(t, keys[i].Path, keystore.Path)
		secret, err := Decrypt(keystore, options.Password)
		require.NoError(t, err)
		require.Equal(t, keys[i].Secret.Bytes(), secret.Bytes())
	}
}

func TestKeystoresOfOneCallShareOnlyTheSalt(t *testing.T) {
	t.Parallel()
	options := Options{Password: testPassword(t, "password")}
	distinct := map[string]bool{}
	for range 2 {
		keystores, err := EncryptAll(t.Context(), testKeys(t, 5), options)
		require.NoError(t, err)
		kdf := keystores[0].Crypto.KDF
		require.Equal(t, 262144, kdf.Params.C)
		distinct[kdf.Params.Salt] = true
		for _, keystore := range keystores {
			require.Equal(t, kdf, keystore.Crypto.KDF)
			distinct[keystore.Crypto.Cipher.Params.IV] = true
			distinct[keystore.UUID] = true
		}
	}
	require.Len(t, distinct, 2*(1+5+5), "each call has a salt, and each keystore has an IV and a UUID")
}

func TestEncryptAllRefusesOverlappingCounters(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		first, last string
		want        error
	}{
		"equal":           {"07", "07", errCounterOverlap},
		"one above":       {"07", "08", errCounterOverlap},
		"one below":       {"08", "07", errCounterOverlap},
		"with a carry":    {"ffffffffffffffff", "010000000000000000", errCounterOverlap},
		"wrapping around": {strings.Repeat("ff", 16), "00", errCounterOverlap},
		"two apart":       {"07", "09", nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// The source gives the salt, and then an IV and a UUID for each key.
			random := bytes.NewBufferString(strings.Repeat("00", 32))
			for i, iv := range []string{c.first, "5555", c.last} {
				fmt.Fprintf(random, "%032s%032d", iv, i)
			}
			options := cheapOptions()
			options.Password = testPassword(t, "password")
			options.Rand = hex.NewDecoder(random)
			_, err := EncryptAll(t.Context(), testKeys(t, 3), options)
			require.ErrorIs(t, err, c.want)
		})
	}
}

func TestEncryptAllStops(t *testing.T) {
	t.Parallel()
	keys := testKeys(t, 20)
	password := testPassword(t, "password")

	t.Run("when the context ends", func(t *testing.T) {
		t.Parallel()
		ctx, cancel := context.WithCancel(t.Context())
		options := cheapOptions()
		options.Password = password
		options.Workers = 1
		last := 0
		options.Progress = func(done int) {
			last = done
			if done == 3 {
				cancel()
			}
		}
		_, err := EncryptAll(ctx, keys, options)
		require.ErrorIs(t, err, context.Canceled)
		require.Equal(t, 3, last)
	})
	t.Run("at the first error", func(t *testing.T) {
		t.Parallel()
		options := cheapOptions()
		bad := cheap
		bad.C = -1
		options.params = &bad
		options.Password = password
		_, err := EncryptAll(t.Context(), keys, options)
		require.ErrorIs(t, err, ErrKeystore)
	})
	t.Run("without randomness", func(t *testing.T) {
		t.Parallel()
		options := cheapOptions()
		options.Password = password
		options.Rand = bytes.NewReader(make([]byte, 100))
		_, err := EncryptAll(t.Context(), keys, options)
		require.Error(t, err)
	})
	t.Run("without a password", func(t *testing.T) {
		t.Parallel()
		_, err := EncryptAll(t.Context(), keys, cheapOptions())
		require.ErrorIs(t, err, ErrEmptyPassword)
	})
}

func TestParallelReturnsTheFirstError(t *testing.T) {
	t.Parallel()
	options, err := Options{Workers: 2}.withDefaults()
	require.NoError(t, err)
	first := errors.New("first")
	ran := make([]bool, 100)
	err = parallel(t.Context(), 100, options, func(i int) error {
		ran[i] = true
		if i == 5 {
			return first
		}
		return nil
	})
	require.ErrorIs(t, err, first)
}

func TestEncryptionOptionsHaveDefaults(t *testing.T) {
	t.Parallel()
	options, err := Options{}.withDefaults()
	require.NoError(t, err)
	require.Equal(t, PBKDF2, options.KDF)
	require.Equal(t, 262144, options.params.C)
	options, err = Options{KDF: Scrypt}.withDefaults()
	require.NoError(t, err)
	require.LessOrEqual(t, options.Workers, maxScryptWorkers)
	_, err = Options{KDF: "argon2"}.withDefaults()
	require.ErrorContains(t, err, "pbkdf2, scrypt")
}
