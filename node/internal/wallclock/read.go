package wallclock

import (
	"context"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/node/failpoint"
)

// Path is the HTTP path at which members read each other's wall clocks. The time is in the
// response's Date header.
const Path = "/peer/v1/clock"

// confirmedHeader is present if the clock is confirmed. See [Clock].
const confirmedHeader = "X-Keysteward-Clock-Confirmed"

// New returns a clock that sends no requests before [Clock.Run]. The function voters returns the
// addresses of the other voters by their IDs, or nil if this node is not in a cluster yet.
func New(client *http.Client, voters func() map[string]string, log *slog.Logger) *Clock {
	read := func(ctx context.Context) []reading { return readClocks(ctx, client, voters()) }
	return newClock(failpoint.Now, read, log)
}

// ServeHTTP sends this node's wall clock to another member.
func (c *Clock) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Date", c.wall().UTC().Format(http.TimeFormat))
	// The clock can have jumped since the last comparison.
	if c.verdict.Load().confirmed && c.Outvoted() == nil {
		w.Header().Set(confirmedHeader, "1")
	}
}

func readClocks(ctx context.Context, client *http.Client, voters map[string]string) []reading {
	if voters == nil {
		return nil
	}
	readings := make([]reading, len(voters))
	var requests sync.WaitGroup
	for i, id := range slices.Collect(maps.Keys(voters)) {
		requests.Go(func() {
			readings[i] = readClock(ctx, client, voters[id])
			readings[i].voter = id
		})
	}
	requests.Wait()
	return readings
}

// readClock returns a member's wall clock time, and the local time of that reading. It returns zero
// times if the request fails or takes more than a second, which would make the reading too inexact.
func readClock(ctx context.Context, client *http.Client, address string) reading {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+Path, http.NoBody)
	if err != nil {
		return reading{}
	}
	began := time.Now()
	response, err := client.Do(request)
	if err != nil {
		return reading{}
	}
	took := time.Since(began)
	defer response.Body.Close()
	// The connection is reused only after its body has been read.
	_, _ = io.Copy(io.Discard, response.Body)
	showed, err := http.ParseTime(response.Header.Get("Date"))
	if err != nil || took > time.Second {
		return reading{}
	}
	// The header is rounded down to a second.
	return reading{
		voterTime: showed.Add(time.Second / 2),
		at:        began.Add(took / 2),
		confirmed: response.Header.Get(confirmedHeader) != "",
	}
}
