package signer

import (
	"context"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/keysteward/keysteward/node/failpoint"
)

// ClockPath is the HTTP path at which members read each other's wall clocks. The time is in the response's Date header.
// Members that run an older version or have no signer answer with 404, but that response has a Date header too.
const ClockPath = "/peer/v1/clock"

func serveClock(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Date", failpoint.Now().UTC().Format(http.TimeFormat))
}

// readClocks returns a reading for each of the other voters, or nil if this node is not in a cluster yet.
func (s *Signer) readClocks(ctx context.Context) []reading {
	status := s.node.Status()
	if len(status.Peers) == 0 {
		return nil
	}
	readings := make([]reading, 0, len(status.Peers))
	var asked sync.WaitGroup
	for _, peer := range status.Peers {
		if peer.Voter && peer.ID != status.NodeID {
			readings = append(readings, reading{voter: peer.ID})
			r := &readings[len(readings)-1]
			asked.Go(func() { r.showed, r.at = readClock(ctx, s.leader.http, peer.Raft) })
		}
	}
	asked.Wait()
	return readings
}

// readClock returns a member's wall clock time, and the local time of that reading. It returns zero times if the request fails
// or takes more than a second, which would make the reading too inexact.
func readClock(ctx context.Context, client *http.Client, address string) (showed, at time.Time) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+ClockPath, http.NoBody)
	if err != nil {
		return time.Time{}, time.Time{}
	}
	began := time.Now()
	response, err := client.Do(request)
	if err != nil {
		return time.Time{}, time.Time{}
	}
	took := time.Since(began)
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, response.Body) // The connection is reused only after its body has been read.
	showed, err = http.ParseTime(response.Header.Get("Date"))
	if err != nil || took > time.Second {
		return time.Time{}, time.Time{}
	}
	return showed.Add(time.Second / 2), began.Add(took / 2) // The header is rounded down to a second.
}
