package schedule

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/backup"
	"github.com/keysteward/keysteward/node/test/timetest"
)

// wait advances the fake time, and waits until all goroutines are idle.
func wait(d time.Duration) {
	timer := time.NewTimer(d)
	<-timer.C
	synctest.Wait()
}

func TestBackupsAreMadeAndKept(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		m := newMemory()
		registry := prometheus.NewRegistry()
		s, stop := run(t, Config{Store: m, Every: time.Hour, Keep: 3, Metrics: registry}, "c1")
		defer stop()
		wait(time.Second)
		require.Len(t, m.names("c1"), 1, "the first one at once")
		first := m.names("c1")[0]
		for i := range 5 {
			wait(time.Hour)
			require.Len(t, m.names("c1"), min(i+2, 3))
		}
		require.NotContains(t, m.names("c1"), first)
		st := s.Status()
		require.Equal(t, m.names("c1")[0], st.Last.Name)
		require.Positive(t, st.Last.Bytes)
		require.InDelta(t, time.Hour.Seconds(), st.Next.Sub(st.Last.MadeAt).Seconds(), 2)
		require.InDelta(t, float64(st.Last.MadeAt.Unix()), testutil.ToFloat64(s.metrics.last), 0)
		require.InDelta(t, float64(st.Last.Bytes), testutil.ToFloat64(s.metrics.size), 0)
	})
}

// A new leader continues the schedule of the previous one.
func TestNewLeaderContinuesTheSchedule(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		m := newMemory()
		_, stop := run(t, Config{Store: m, Every: time.Hour}, "c1")
		wait(time.Second)
		stop()
		wait(10 * time.Minute)
		s, stop := run(t, Config{Store: m, Every: time.Hour}, "c1")
		defer stop()
		wait(time.Second)
		require.Len(t, m.names("c1"), 1, "it is not due yet")
		require.Equal(t, m.names("c1")[0], s.Status().Last.Name)
		wait(49 * time.Minute)
		require.Len(t, m.names("c1"), 1)
		wait(2 * time.Minute)
		require.Len(t, m.names("c1"), 2)
	})
}

// Only backups of this cluster are counted and removed.
func TestOtherFilesAreKept(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		m := newMemory()
		other := made(t, "c2", time.Now()).Manifest.Name()
		m.files[other] = []byte{1}
		m.files["notes.txt"] = []byte{2}
		m.files["keysteward-c1-x"] = []byte{3}
		_, stop := run(t, Config{Store: m, Every: time.Hour, Keep: 1}, "c1")
		defer stop()
		wait(5*time.Hour + time.Second)
		require.Len(t, m.names("c1"), 1)
		for _, name := range []string{other, "notes.txt", "keysteward-c1-x"} {
			require.Contains(t, m.files, name)
		}
	})
}

// A cluster that was restored for a test has the original's ID. Neither cluster counts or removes
// the other's backups.
func TestRestoredClusterInTheSameStore(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		m := newMemory()
		genuine := made(t, "c1", time.Now()).Manifest
		rehearsal := genuine
		rehearsal.MadeAt = time.Now().Add(time.Minute).UTC()
		rehearsal.History = backup.HistoryOf("some restore")
		m.files[genuine.Name()] = []byte{1}
		m.files[rehearsal.Name()] = []byte{2}
		require.Equal(t, []string{rehearsal.Name()}, m.names(backup.Lineage("c1", rehearsal.History)))
		wait(30 * time.Minute)
		s, stop := run(t, Config{Store: m, Every: 20 * time.Minute, Keep: 1}, "c1")
		defer stop()
		wait(time.Second)
		require.Contains(t, m.names("c1"), s.Status().Last.Name)
		require.NotContains(t, m.files, genuine.Name(), "its own is removed")
		require.Contains(t, m.files, rehearsal.Name(), "the rehearsal's is left alone")
	})
}

// The restored cluster does not remove the original's backups.
func TestRestoredClusterRemovesOnlyItsOwn(t *testing.T) {
	t.Parallel()
	rehearsed := restoredFrom(t, stateOf(t, "c1"), "some restore")
	timetest.Run(t, func(t *testing.T) {
		m := newMemory()
		genuine := made(t, "c1", time.Now()).Manifest
		m.files[genuine.Name()] = []byte{1}
		wait(30 * time.Minute)
		s, stop := runOn(t, Config{Store: m, Every: 20 * time.Minute, Keep: 1}, rehearsed)
		defer stop()
		wait(time.Hour)
		require.Contains(t, m.files, genuine.Name(), "the real cluster's is left alone")
		require.Equal(t, []string{s.Status().Last.Name},
			m.names(backup.Lineage("c1", backup.HistoryOf("some restore"))))
	})
}

// A backup with a time in the future, from a wrong clock, does not stop new backups and does not
// cause their removal.
func TestBackupWithAFutureTime(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		m := newMemory()
		future := made(t, "c1", time.Now().Add(1000*time.Hour)).Manifest.Name()
		m.files[future] = []byte{1}
		s, stop := run(t, Config{Store: m, Every: time.Hour, Keep: 1}, "c1")
		defer stop()
		for range 4 {
			wait(time.Hour)
			require.Contains(t, m.files, s.Status().Last.Name)
			require.NotEqual(t, future, s.Status().Last.Name)
			require.LessOrEqual(t, len(m.names("c1")), 2)
		}
	})
}

func TestFailedBackupsAreReported(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		trouble func(m *memory, v *testSealer)
		reason  string
	}{
		"no folder": {func(m *memory, _ *testSealer) { m.onList = func() error { return ErrMissing } }, ReasonMissing},
		"no room": {func(m *memory, _ *testSealer) {
			m.onPut = func() error { return fmt.Errorf("%w: x", ErrFull) }
		}, ReasonFull},
		"away":  {func(m *memory, _ *testSealer) { m.onPut = func() error { return ErrAway } }, ReasonAway},
		"other": {func(m *memory, _ *testSealer) { m.onPut = func() error { return errTest } }, ReasonOther},
		"cut off": {
			func(m *memory, _ *testSealer) { m.spoil = func(b []byte) []byte { return b[:len(b)-9] } }, ReasonUnlike,
		},
		"altered": {func(m *memory, _ *testSealer) {
			m.spoil = func(b []byte) []byte { b[len(b)/2] ^= 1; return b }
		}, ReasonUnlike},
		"empty": {func(m *memory, _ *testSealer) { m.spoil = func([]byte) []byte { return nil } }, ReasonUnlike},
		"altered for good": {func(m *memory, _ *testSealer) {
			m.spoil = func(b []byte) []byte { b[len(b)/2] ^= 1; return b }
			// so it stays, but must not count as a backup
			m.onRemove = func() error { return ErrDenied }
		}, ReasonDenied},
		"sealed": {func(_ *memory, v *testSealer) { v.err = node.ErrSealed }, ReasonSealed},
		"no keyring": {
			func(_ *memory, v *testSealer) { v.err = fmt.Errorf("%w: none yet", node.ErrSealed) }, ReasonSealed,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			timetest.Run(t, func(t *testing.T) {
				m := newMemory()
				v := &testSealer{}
				old := made(t, "c1", time.Now().Add(-3*time.Hour))
				m.files[old.Manifest.Name()] = []byte("old")
				c.trouble(m, v)
				s, stop := run(t, Config{Store: m, Every: time.Hour, Keep: 1, Create: maker(v).Prepare}, "c1")
				defer stop()
				wait(20 * time.Second)
				st := s.Status()
				require.Equal(t, 1, st.Failures)
				require.Equal(t, c.reason, st.Code)
				require.NotEmpty(t, st.Detail)
				require.Contains(t, m.files, old.Manifest.Name(), "nothing is removed for a backup that failed")
				require.InDelta(t, 1, testutil.ToFloat64(s.metrics.failures.WithLabelValues(c.reason)), 0)
				m.set(func() {
					m.onList = nil
					m.onPut = nil
					m.spoil = nil
					m.onRemove = nil
				})
				v.set(nil)
				wait(time.Minute)
				st = s.Status()
				require.Zero(t, st.Failures)
				require.Empty(t, st.Code)
				require.Positive(t, st.Last.Bytes)
				_, _, err := backup.Verify(bytes.NewReader(m.files[st.Last.Name]), nil)
				require.NoError(t, err, "what counts is whole")
			})
		})
	}
}

// If leadership ends during the verification of a backup, the file is removed: the next leader
// would count it as the newest backup.
func TestUnverifiedBackupIsRemoved(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		m := newMemory()
		s, err := New(Config{Store: m, Every: time.Hour, Create: maker(&testSealer{}).Prepare})
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		m.onPut = func() error { cancel(); return nil }
		_, err = s.backUpIfDue(ctx, stateOf(t, "c1"), sessionStart{})
		require.ErrorIs(t, err, context.Canceled)
		require.Empty(t, m.files)
	})
}

// A new cluster without a keyring causes no error.
func TestEmptyClusterMakesNoBackup(t *testing.T) {
	t.Parallel()
	for name, content := range map[string]*fsmpb.Command{
		"key": fsmpb.NewCommand(&fsmpb.ImportKeys{
			Keys: []*fsmpb.ImportedKey{{Pubkey: make([]byte, fsm.PubkeyLength), Sealed: []byte{0, 0, 0, 1, 1}}},
		}),
		"pool": fsmpb.NewCommand(&fsmpb.PutPool{
			Name:     "p",
			Settings: &fsmpb.PoolSettings{External: true, WithdrawalAddress: make([]byte, 20), AmountGwei: 1},
		}),
	} {
		m := newMemory()
		s, err := New(Config{Store: m, Every: time.Hour, Create: maker(&testSealer{}).Prepare})
		require.NoError(t, err)
		state := fsmtest.New("c1")
		state.RaiseFeatureLevel()
		state.Must(fsmpb.NewCommand(&fsmpb.InstallKeyring{Sealed: []byte("keyring")}))
		_, err = s.backUpIfDue(t.Context(), state.View(), sessionStart{})
		require.NoError(t, err)
		require.Empty(t, m.names("c1"))
		require.InDelta(t, 1, testutil.ToFloat64(s.metrics.empty), 0)

		state.Must(content)
		_, err = s.backUpIfDue(t.Context(), state.View(), sessionStart{})
		require.NoError(t, err)
		require.Len(t, m.names("c1"), 1, name)
		require.Zero(t, testutil.ToFloat64(s.metrics.empty))
	}
}

func TestClusterWithoutKeyring(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		m := newMemory()
		s, err := New(Config{Store: m, Every: time.Hour, Create: maker(&testSealer{}).Prepare})
		require.NoError(t, err)
		due, err := s.backUpIfDue(t.Context(), fsm.New().View(), sessionStart{})
		require.NoError(t, err)
		require.Less(t, time.Until(due), time.Minute)
		require.Empty(t, m.files)
	})
}

// Pauses between retries grow up to half an hour.
func TestRetriesBackOff(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		m := newMemory()
		var tries atomic.Int64
		m.onPut = func() error { tries.Add(1); return ErrAway }
		s, stop := run(t, Config{Store: m, Every: 24 * time.Hour}, "c1")
		defer stop()
		wait(time.Minute)
		require.Equal(t, int64(2), tries.Load())
		wait(24 * time.Hour)
		require.InDelta(t, 54, tries.Load(), 3)
		require.Equal(t, int(tries.Load()), s.Status().Failures)
	})
}

// A failed removal of old backups is logged, but the new backup succeeds.
func TestFailedRemovalOfOldBackups(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		m := newMemory()
		m.onRemove = func() error { return ErrDenied }
		s, stop := run(t, Config{Store: m, Every: time.Hour, Keep: 1}, "c1")
		defer stop()
		wait(3*time.Hour + time.Second)
		require.Len(t, m.names("c1"), 4)
		require.Zero(t, s.Status().Failures)
		require.InDelta(t, 3, testutil.ToFloat64(s.metrics.failures.WithLabelValues(ReasonDenied)), 0)
	})
}

// A store that hangs and ignores its context does not prevent the end of a session.
func TestHangingStoreDoesNotBlockTheSession(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		m := newMemory()
		m.hang = make(chan struct{})
		s, err := New(Config{Store: m, Every: time.Hour, Create: maker(&testSealer{}).Prepare})
		require.NoError(t, err)
		view := stateOf(t, "c1")
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- s.Run(ctx) }()
		session, end := context.WithCancel(t.Context())
		led := make(chan error, 1)
		go func() { led <- s.announceSession(session, func() *fsm.View { return view }) }()
		wait(time.Second)
		end()
		synctest.Wait()
		require.ErrorIs(t, <-led, context.Canceled)
		again, end := context.WithCancel(t.Context())
		go func() { led <- s.announceSession(again, func() *fsm.View { return view }) }()
		wait(time.Second)
		close(m.hang)
		wait(time.Second)
		require.Len(t, m.names("c1"), 1, "and the next leadership works")
		end()
		cancel()
		require.NoError(t, <-ended)
		require.Error(t, <-led)
	})
}

func TestInvalidConfigIsRejected(t *testing.T) {
	t.Parallel()
	good := Config{Store: newMemory(), Every: MinEvery, Create: maker(&testSealer{}).Prepare}
	_, err := New(good)
	require.NoError(t, err)
	for name, spoil := range map[string]func(*Config){
		"no store": func(c *Config) { c.Store = nil }, "no maker": func(c *Config) { c.Create = nil },
		"too often": func(c *Config) { c.Every = MinEvery - 1 }, "keep": func(c *Config) { c.Keep = -1 },
	} {
		bad := good
		spoil(&bad)
		_, err := New(bad)
		require.ErrorIs(t, err, ErrConfig, name)
	}
}

func TestFailureReasonsAreClassified(t *testing.T) {
	t.Parallel()
	require.Equal(t, ReasonUnlike, reasonOf(fmt.Errorf("x: %w", backup.ErrTruncated)))
	require.Equal(t, ReasonOther, reasonOf(errors.New("x")))
	for _, code := range reasons {
		require.NotEmpty(t, code)
	}
}

func TestBackupAheadOfTheStateIsReportedAndKept(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		m := newMemory()
		store := func(history string, age time.Duration) string {
			name := (&backup.Manifest{
				ClusterID: "c1", History: history, MadeAt: time.Now().Add(-age), Index: 1000,
			}).Name()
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
