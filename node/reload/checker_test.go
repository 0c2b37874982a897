package reload

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/timetest"
)

//nolint:paralleltest // All concerns the whole process
func TestValueStaysUsableWhileItsFileBlocks(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(path, []byte("old"), 0o600))
	v, err := Watch("token", nil, func(files *Files) (string, error) {
		files.Add(path)
		text, err := os.ReadFile(path)
		return string(text), err
	})
	require.NoError(t, err)
	// Opening a named pipe blocks until it has a writer.
	require.NoError(t, os.Remove(path))
	require.NoError(t, syscall.Mkfifo(path, 0o600))
	All()
	for range 2 {
		require.Eventually(t, func() bool { return v.Current() == "old" }, time.Minute, time.Millisecond)
	}
	require.NoError(t, os.WriteFile(path, []byte("new"), 0o600))
	require.Eventually(t, func() bool { return v.Current() == "new" }, time.Minute, time.Millisecond)
}

//nolint:paralleltest // Hanging concerns the whole process
func TestHangingCheckIsAwaitedOnceAndReported(t *testing.T) {
	timetest.Run(t, func(t *testing.T) {
		log := new(strings.Builder)
		answer := make(chan struct{})
		checks := 0
		c := &Checker{
			What: "token", Log: slog.New(slog.NewTextHandler(log, nil)),
			Due: func() bool { return true }, Check: func() { checks++; <-answer },
		}
		began := time.Now()
		for range 10 {
			c.Refresh()
		}
		require.Equal(t, checkWait, time.Since(began))
		require.Zero(t, Hanging())
		<-time.After(hangsAfter)
		require.EqualValues(t, 1, Hanging())
		close(answer)
		synctest.Wait()
		require.Zero(t, Hanging())
		require.Equal(t, 1, checks)
		require.Regexp(t, `(?s)does not answer.*what=token.*answers again`, log.String())
	})
}
