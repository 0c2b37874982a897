package seal

import (
	"context"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestKeyFileThatHangsIsUnavailable(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "kek")
		answer := make(chan struct{})
		var reads atomic.Int64
		read := func(string) ([]byte, error) {
			reads.Add(1)
			<-answer
			return []byte("key"), nil
		}
		for range 2 {
			_, err := readWithTimeout(t.Context(), path, read)
			require.ErrorIs(t, err, ErrKEK)
			require.ErrorContains(t, err, "did not answer within 10s")
		}
		require.EqualValues(t, 1, reads.Load())

		for _, scheme := range []func(string) (KEK, error){newFile, newPassphrase} {
			kek, err := scheme(path)
			require.NoError(t, err)
			session, end := context.WithTimeout(t.Context(), time.Second)
			require.ErrorIs(t, kek.Check(session), context.DeadlineExceeded, "a leadership session can end")
			end()
		}

		close(answer)
		text, err := readWithTimeout(t.Context(), path, read)
		require.NoError(t, err)
		require.Equal(t, "key", string(text))
	})
}
