package rafttest

import (
	"context"
	"errors"
	"net"
	"sync"
)

// Wires are the connections between links; each direction can be cut.
type Wires struct {
	mu    sync.Mutex
	cut   map[[2]string]bool
	conns map[[2]string][]net.Conn
	gates map[[2]string]*Gate
	hook  func(from, to string) error // fails a connection; may be nil
}

// NewWires returns wires of which none is cut.
func NewWires() *Wires {
	return &Wires{cut: map[[2]string]bool{}, conns: map[[2]string][]net.Conn{}, gates: map[[2]string]*Gate{}}
}

// OnDial sets a function that is called for each new connection, and can make it fail.
func (w *Wires) OnDial(hook func(from, to string) error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.hook = hook
}

// ErrCut is the error of a connection over a wire that is cut.
var ErrCut = errors.New("wire is cut")

// Dialer returns the dialer for the link at this address.
func (w *Wires) Dialer(from string) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, to string) (net.Conn, error) {
		c, err := Dial(ctx, to)
		if err != nil {
			return nil, err
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		direction := [2]string{from, to}
		if w.cut[direction] {
			_ = c.Close()
			return nil, ErrCut
		}
		if w.hook != nil {
			if err := w.hook(from, to); err != nil {
				return nil, errors.Join(err, c.Close())
			}
		}
		w.conns[direction] = append(w.conns[direction], c)
		if gate := w.gates[direction]; gate != nil {
			return &gatedConn{Conn: c, gate: gate}, nil
		}
		return c, nil
	}
}

// Set disconnects or reconnects one direction.
func (w *Wires) Set(from, to string, cut bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	direction := [2]string{from, to}
	w.cut[direction] = cut
	if cut {
		for _, c := range w.conns[direction] {
			_ = c.Close()
		}
		delete(w.conns, direction)
	}
}

// AddGate routes the connections of one direction through a gate. It closes that direction's
// existing connections.
func (w *Wires) AddGate(from, to string, g *Gate) {
	w.mu.Lock()
	w.gates[[2]string{from, to}] = g
	w.mu.Unlock()
	w.Set(from, to, true)
	w.Set(from, to, false)
}
