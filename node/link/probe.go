package link

import (
	"context"
	"errors"
	"io"
	"syscall"
	"time"
)

// probes is how many times [Link.Refuses] connects, and probeTime is how long it waits for each
// connection to be closed. One attempt is not enough, because the port of an exiting process can
// stay open briefly after its connections have closed.
const (
	probes    = 3
	probeTime = 10 * time.Millisecond
)

// Refuses reports whether a member's port refuses connections. A connection that the other side
// closes at once counts as refused, because a proxy in front of a closed port behaves that way. A
// timeout does not count, because the member may still be running.
func (k *Link) Refuses(ctx context.Context, address string) bool {
	for range probes {
		conn, err := k.Dialer(ctx, address)
		if err != nil {
			return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET)
		}
		_ = conn.SetReadDeadline(time.Now().Add(probeTime))
		_, err = conn.Read(make([]byte, 1))
		_ = conn.Close()
		if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
			return true
		}
	}
	return false
}
