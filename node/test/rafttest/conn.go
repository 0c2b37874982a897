package rafttest

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// conn is one end of a connection in memory. Unlike with [net.Pipe], a write does not wait for the
// reader.
type conn struct {
	address net.Addr
	peer    *conn
	// changed is shared by both ends. Its lock guards the fields below.
	changed *sync.Cond

	received      bytes.Buffer
	closed        bool
	readDeadline  time.Time
	writeDeadline time.Time
}

func connect(from, to net.Addr) (client, server *conn) {
	changed := sync.NewCond(new(sync.Mutex))
	client = &conn{address: from, changed: changed}
	server = &conn{address: to, changed: changed, peer: client}
	client.peer = server
	return client, server
}

func (c *conn) Read(p []byte) (int, error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	for {
		switch {
		case c.closed:
			return 0, opError("read", net.ErrClosed)
		case expired(c.readDeadline):
			return 0, opError("read", os.ErrDeadlineExceeded)
		case c.received.Len() > 0:
			return c.received.Read(p)
		case c.peer.closed:
			return 0, io.EOF
		}
		c.awaitChange()
	}
}

// awaitChange returns at the read deadline at the latest.
func (c *conn) awaitChange() {
	if !c.readDeadline.IsZero() {
		timer := time.AfterFunc(time.Until(c.readDeadline), func() { c.change(func() {}) })
		defer timer.Stop()
	}
	c.changed.Wait()
}

func (c *conn) Write(p []byte) (n int, err error) {
	c.change(func() {
		switch {
		case c.closed:
			err = opError("write", net.ErrClosed)
		case expired(c.writeDeadline):
			err = opError("write", os.ErrDeadlineExceeded)
		case c.peer.closed:
			err = opError("write", os.NewSyscallError("write", syscall.EPIPE))
		default:
			n, err = c.peer.received.Write(p)
		}
	})
	return n, err
}

func (c *conn) Close() error {
	c.change(func() { c.closed = true })
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	_ = c.SetReadDeadline(t)
	return c.SetWriteDeadline(t)
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.change(func() { c.readDeadline = t })
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.change(func() { c.writeDeadline = t })
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return c.address }
func (c *conn) RemoteAddr() net.Addr { return c.peer.address }

func (c *conn) change(do func()) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	do()
	c.changed.Broadcast()
}

func expired(deadline time.Time) bool { return !deadline.IsZero() && !time.Now().Before(deadline) }
