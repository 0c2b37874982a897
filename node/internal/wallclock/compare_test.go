package wallclock

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/timetest"
)

// voters read each other's clocks without a network. A voter's ID and address are its index.
type voters struct {
	offsets []time.Duration
	clocks  [3]*Clock
}

func (v *voters) RoundTrip(r *http.Request) (*http.Response, error) {
	i, err := strconv.Atoi(r.Host)
	if err != nil || v.offsets[i] == down {
		return nil, http.ErrServerClosed
	}
	answer := httptest.NewRecorder()
	v.clocks[i].ServeHTTP(answer, r)
	return answer.Result(), nil
}

func (v *voters) start(i int) {
	v.clocks[i] = newClock(func() time.Time { return time.Now().Add(v.offsets[i]) }, nil, slog.New(slog.DiscardHandler))
}

func (v *voters) compare(t *testing.T) {
	t.Helper()
	for i := range v.offsets {
		others := make(map[string]string)
		for j := range v.offsets {
			others[strconv.Itoa(j)] = strconv.Itoa(j)
		}
		delete(others, strconv.Itoa(i))
		v.clocks[i].compare(readClocks(t.Context(), &http.Client{Transport: v}, others))
	}
}

// Only the first voter's clock is ever wrong.
func TestRightClockIsNeverOutvoted(t *testing.T) {
	t.Parallel()
	const hour = time.Hour
	type offsets = []time.Duration
	for name, c := range map[string]struct {
		start, then offsets
		outvoted    bool
	}{
		"ahead of two":                 {offsets{hour, 0, 0}, offsets{hour, 0, 0}, true},
		"behind two":                   {offsets{0, 0, 0}, offsets{-hour, 0, 0}, true},
		"behind while a voter is down": {offsets{0, 0, 0}, offsets{-hour, 0, down}, true},
		"ahead of a confirmed clock":   {offsets{0, 0}, offsets{hour, 0}, true},
		"behind a confirmed clock":     {offsets{0, 0}, offsets{-hour, 0}, true},
		"ahead in a tie":               {offsets{hour, 0}, offsets{hour, 0}, false},
		"behind in a tie":              {offsets{-hour, 0}, offsets{-hour, 0}, false},
		"corrected, one of three":      {offsets{hour, 0, 0}, offsets{0, 0, 0}, false},
		"corrected, one of two":        {offsets{-hour, 0}, offsets{0, 0}, false},
		"corrected, single node":       {offsets{hour}, offsets{0}, false},
	} {
		for how, restarts := range map[string]bool{"jump": false, "restart": true} {
			t.Run(name+"/"+how, func(t *testing.T) {
				t.Parallel()
				timetest.Run(t, func(t *testing.T) {
					v := &voters{offsets: c.start}
					for i := range c.start {
						v.start(i)
					}
					v.compare(t)
					v.offsets = c.then
					if restarts {
						v.start(0)
					}
					for range 3 {
						v.compare(t)
						require.Equal(t, c.outvoted, v.clocks[0].Outvoted() != nil)
						if c.outvoted || c.then[0] == 0 {
							require.WithinDuration(t, time.Now(), v.clocks[0].Timestamp().Round(0), time.Second)
							require.Empty(t, v.clocks[0].Suspects())
						}
						if right := v.clocks[1]; right != nil {
							require.NoError(t, right.Outvoted())
							require.Equal(t, time.Now(), right.Timestamp())
							require.Equal(t, c.then[0], right.Suspects()["0"].Round(time.Minute))
						}
						<-time.After(acceptJumpAfter)
					}
				})
			})
		}
	}
}
