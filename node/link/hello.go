package link

import (
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
)

// The first byte of a connection selects one of these protocols.
const (
	protocolRaft byte = 'R'
	protocolPeer byte = 'P'
	protocolTerm byte = 'T'
)

// maxTarget is the maximum length of a node ID in bytes.
const maxTarget = 255

var errHello = errors.New("invalid hello")

// encodeHello returns the first bytes of a connection. The first byte selects the protocol. Except
// in the peer protocol, it is followed by the length of the recipient's node ID and by that ID.
//
// Raft requests do not name their recipient. Without the ID, a node that lost its disk and
// restarted under a new ID would answer requests for its old ID. Because its log is empty, its vote
// could elect a leader that lacks committed entries.
func encodeHello(protocol byte, target string) ([]byte, error) {
	if protocol == protocolPeer {
		return []byte{protocol}, nil
	}
	if target == "" || len(target) > maxTarget {
		return nil, fmt.Errorf("%w: node ID of %d bytes", errHello, len(target))
	}
	return append([]byte{protocol, byte(len(target))}, target...), nil //nolint:gosec // at most maxTarget
}

func readHello(r io.Reader) (protocol byte, target string, err error) {
	b := make([]byte, 1, 1+maxTarget)
	if _, err := io.ReadFull(r, b); err != nil {
		return 0, "", fmt.Errorf("%w: %w", errHello, err)
	}
	protocol = b[0]
	switch protocol {
	case protocolPeer:
		return protocol, "", nil
	case protocolRaft, protocolTerm:
	default:
		return 0, "", fmt.Errorf("%w: protocol %q", errHello, protocol)
	}
	if _, err := io.ReadFull(r, b); err != nil || b[0] == 0 {
		return 0, "", fmt.Errorf("%w: no node ID", errHello)
	}
	b = b[:b[0]]
	if _, err := io.ReadFull(r, b); err != nil {
		return 0, "", fmt.Errorf("%w: %w", errHello, err)
	}
	return protocol, string(b), nil
}

// PeerListener accepts connections of the peer protocol. Closing it leaves the link open.
func (k *Link) PeerListener() net.Listener { return k.peer }

// protocolListener accepts the connections of one protocol.
type protocolListener struct {
	link   *Link
	conns  chan *linkConn
	closed chan struct{}
	once   sync.Once
}

func newProtocolListener(k *Link) *protocolListener {
	return &protocolListener{link: k, conns: make(chan *linkConn), closed: make(chan struct{})}
}

func (a *protocolListener) next() (*linkConn, error) {
	select {
	case c := <-a.conns:
		return c, nil
	case <-a.closed:
	case <-a.link.ctx.Done():
	}
	return nil, net.ErrClosed
}

// Accept implements net.Listener.
func (a *protocolListener) Accept() (net.Conn, error) {
	c, err := a.next()
	if err != nil {
		return nil, err
	}
	return c, nil
}

// Close implements net.Listener; the link itself stays open.
func (a *protocolListener) Close() error {
	a.once.Do(func() { close(a.closed) })
	return nil
}

// Addr implements net.Listener.
func (a *protocolListener) Addr() net.Addr { return advertisedAddr(a.link.address) }

// advertisedAddr is a net.Addr that holds the address at which other members reach this node. It
// can contain a host name.
type advertisedAddr string

// Network implements net.Addr.
func (advertisedAddr) Network() string { return "tcp" }

// String implements net.Addr.
func (a advertisedAddr) String() string { return string(a) }
