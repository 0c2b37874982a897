package rafttest

import (
	"net"
	"sync"
)

// Gate delays incoming data while it is shut, and drops outgoing data while swallows is set (see
// [Gate.Set]).
type Gate struct {
	mu       sync.Mutex
	open     *sync.Cond
	shut     bool
	swallows bool
	held     int // delayed reads that have data
}

// NewGate returns an open gate.
func NewGate() *Gate {
	g := &Gate{}
	g.open = sync.NewCond(&g.mu)
	return g
}

// Set changes what the gate does.
func (g *Gate) Set(shut, swallows bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.shut = shut
	g.swallows = swallows
	g.open.Broadcast()
}

// Holds returns how many reads wait at the gate.
func (g *Gate) Holds() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.held
}

type gatedConn struct {
	net.Conn

	gate *Gate
}

// Read implements net.Conn.
func (c *gatedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.gate.mu.Lock()
	defer c.gate.mu.Unlock()
	c.gate.held++
	for c.gate.shut && n > 0 {
		c.gate.open.Wait()
	}
	c.gate.held--
	return n, err
}

// Write implements net.Conn.
func (c *gatedConn) Write(p []byte) (int, error) {
	c.gate.mu.Lock()
	swallows := c.gate.swallows
	c.gate.mu.Unlock()
	if swallows {
		return len(p), nil
	}
	return c.Conn.Write(p)
}
