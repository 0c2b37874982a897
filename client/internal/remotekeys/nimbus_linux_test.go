package remotekeys

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/timetest"
)

// lockAsNimbus locks a key's file. The lock belongs to the open file, because a process does not
// see its own ordinary locks.
func lockAsNimbus(t *testing.T, dir string, key validator.PublicKey) {
	t.Helper()
	file, err := os.OpenFile(filepath.Join(dir, nimbusPath(key)), os.O_RDWR, 0)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, file.Close()) })
	require.NoError(t, unix.FcntlFlock(file.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}))
}

func TestOnlyARunningNimbusGetsTimeToImport(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		keys := []validator.PublicKey{key(1), key(2), key(3)}
		await := func(wantLacking int, wantWait time.Duration, why string) {
			t.Helper()
			began := time.Now()
			lacking, err := AwaitNimbus(t.Context(), dir, keys)
			require.NoError(t, err, why)
			require.Equal(t, wantLacking, lacking, why)
			require.WithinDuration(t, began.Add(wantWait), time.Now(), importPoll, why)
		}
		await(0, 0, "the folder is empty")
		require.NoError(t, Write(dir, keystore.Nimbus, signer, keys[:1]))
		await(0, 0, "Nimbus is stopped")

		lockAsNimbus(t, dir, keys[0])
		require.NoError(t, Write(dir, keystore.Nimbus, signer, keys[:1]))
		await(2, importTimeout, "no proxy imports the keys")
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		_, err := AwaitNimbus(canceled, dir, keys)
		require.ErrorIs(t, err, context.Canceled)

		const pause = importTimeout - time.Second
		put(t, dir, nimbusPath(keys[2]), "")
		time.AfterFunc(pause, func() { put(t, dir, nimbusPath(keys[1]), importedByNimbus(keys[1], signer)) })
		time.AfterFunc(2*pause, func() { put(t, dir, nimbusPath(keys[2]), importedByNimbus(keys[2], signer)) })
		await(0, 2*pause, "a slow proxy imports the keys")
	})
}
