package porttest

import (
	"errors"
	"net"
	"os"
	"sync"
	"time"
)

// memoryConn repairs a race in bufconn: the timer of a deadline that has passed can fire after the
// deadline was removed. net/http does that between two requests, and would cancel the second.
type memoryConn struct {
	net.Conn

	mu           sync.Mutex
	readDeadline time.Time
}

// SetDeadline implements net.Conn.
func (c *memoryConn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline implements net.Conn.
func (c *memoryConn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readDeadline = t
	return c.Conn.SetReadDeadline(t)
}

// Read implements net.Conn.
func (c *memoryConn) Read(p []byte) (int, error) {
	for {
		n, err := c.Conn.Read(p)
		if !os.IsTimeout(err) || !c.undoEarlyTimeout() {
			return n, err
		}
	}
}

// undoEarlyTimeout sets the deadline again, unless it has passed.
func (c *memoryConn) undoEarlyTimeout() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	isEarly := c.readDeadline.IsZero() || time.Now().Before(c.readDeadline)
	return isEarly && c.Conn.SetReadDeadline(c.readDeadline) == nil
}
