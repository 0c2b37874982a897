package schedule

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/backup"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestBackupAheadOfTheStateIsReportedAndKept(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		m := newMemory()
		store := func(history string, age time.Duration) string {
			name := (&backup.Manifest{ClusterID: "c1", History: history, MadeAt: time.Now().Add(-age), Index: 1000}).Name()
			m.set(func() { m.files[name] = []byte("content") })
			return name
		}
		aheadAfterADay := func() string {
			s, stop := run(t, Config{Store: m, Every: time.Hour, Keep: 1}, "c1")
			defer stop()
			wait(24 * time.Hour)
			return s.Status().Ahead
		}
		store("0a0b0c0d", time.Minute)
		store("", -time.Second)
		require.Empty(t, aheadAfterADay(), "the backups are of another history, and of a later leader")
		ahead := store("", time.Minute)
		require.Equal(t, ahead, aheadAfterADay())
		require.Contains(t, m.names("c1"), ahead)
	})
}
