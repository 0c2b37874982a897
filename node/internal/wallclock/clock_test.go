package wallclock

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/timetest"
)

// down is the offset of a voter that does not answer.
const down = time.Duration(-1)

// wallClocks has the offsets of all voters' wall clocks from the true time. The first one is this
// node's.
type wallClocks struct {
	mu      sync.Mutex
	offsets []time.Duration
}

func (w *wallClocks) set(offsets []time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.offsets = offsets
}

func (w *wallClocks) own() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Now().Add(w.offsets[0])
}

func (w *wallClocks) others(context.Context) []reading {
	w.mu.Lock()
	defer w.mu.Unlock()
	list := make([]reading, len(w.offsets)-1)
	for i, offset := range w.offsets[1:] {
		list[i].voter = strconv.Itoa(i)
		if offset != down {
			list[i].at = time.Now()
			list[i].voterTime = time.Now().Add(offset)
		}
	}
	return list
}

func TestSlotsFollowTheClocksOfTheMajority(t *testing.T) {
	t.Parallel()
	const hour = time.Hour
	type offsets = []time.Duration
	for name, c := range map[string]struct {
		start, then offsets
		after, want time.Duration
		wrong       bool
	}{
		"own jump, before the next reading": {offsets{0, 0, 0}, offsets{hour, 0, 0}, 0, 0, true},
		"own jump ahead":                    {offsets{0, 0, 0}, offsets{hour, 0, 0}, hour, 0, true},
		"own jump back":                     {offsets{0, 0, 0}, offsets{-hour, 0, 0}, hour, 0, true},
		"jump of another":                   {offsets{0, 0, 0}, offsets{0, -hour, 0}, hour, 0, false},
		"jump while a voter is down":        {offsets{0, 0, 0}, offsets{0, -hour, down}, hour, 0, false},
		"start with a wrong clock":          {offsets{-hour, 0, 0}, offsets{-hour, 0, 0}, 0, 0, true},
		"start ahead while a voter is down": {offsets{hour, 0, down}, offsets{hour, 0, down}, hour, 0, true},
		"own correction":                    {offsets{hour, 0, 0}, offsets{0, 0, 0}, 0, 0, false},
		"correction of all":                 {offsets{-hour, -hour, -hour}, offsets{0, 0, 0}, time.Second, 0, false},
		"jump of a single node":             {offsets{0}, offsets{hour}, acceptJumpAfter / 2, 0, true},
		"correction of a single node":       {offsets{-hour}, offsets{0}, acceptJumpAfter, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			timetest.Run(t, func(t *testing.T) {
				walls := &wallClocks{offsets: c.start}
				clock := newClock(walls.own, walls.others, slog.New(slog.DiscardHandler))
				go clock.Run(t.Context())
				require.NoError(t, clock.Await(t.Context()))
				walls.set(c.then)
				<-time.After(c.after)
				synctest.Wait()
				require.Equal(t, c.want, time.Until(clock.Now()))
				require.Equal(t, c.wrong, clock.Check() != nil)
			})
		})
	}
}

func TestClockIsNotTrustedBeforeAMajorityIsRead(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		walls := &wallClocks{offsets: []time.Duration{time.Hour, down, down}}
		clock := newClock(walls.own, walls.others, slog.New(slog.DiscardHandler))
		go clock.Run(t.Context())
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.ErrorIs(t, clock.Await(ctx), errNotCompared)
	})
}

func TestClockOfAnOlderMemberIsRead(t *testing.T) {
	t.Parallel()
	older := httptest.NewServer(http.NotFoundHandler())
	defer older.Close()
	require.Eventually(t, func() bool {
		r := readClock(t.Context(), older.Client(), older.Listener.Addr().String())
		return !r.at.IsZero() && clocksAgree(r.voterTime, r.at)
	}, time.Minute, time.Millisecond)
}
