package link

import (
	"context"
	"errors"
	"io"
	"syscall"
	"time"
)

// The port of a process that is ending can outlive its connections for a moment.
const (
	probes    = 3
	probeTime = 10 * time.Millisecond
)

// RaftEnded receives a value after a connection on which another member sent Raft's requests has ended.
func (k *Link) RaftEnded() <-chan struct{} { return k.raftEnded }

// Refuses reports whether a member's port refuses connections. One that is closed before anything was sent counts too: that is
// how a proxy in front of the port refuses. Silence proves nothing.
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
