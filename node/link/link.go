package link

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// helloTimeout bounds the hello, and the wait for its protocol to accept the
	// connection.
	helloTimeout = 5 * time.Second
	// dialTimeout bounds name resolution and connecting: a restarted pod has another IP
	// address, and packets to the old one may be dropped.
	dialTimeout = 2 * time.Second
	// AckTimeout is how long sent data may stay unacknowledged before the connection is
	// closed. The next dial resolves the name again.
	AckTimeout = 2 * time.Second
	// maxPending connections may be before their hello; a new one closes the oldest, so
	// that idle connections do not block members.
	maxPending = 128
	// maxAccepted bounds open connections; a member needs about ten.
	maxAccepted = 1024
)

// Link is the port between members, for Raft and the peer protocol. Its address is the
// advertised host name, since pods change their IP address.
type Link struct {
	// Dialer opens TCP connections. Tests replace it before the link is used.
	Dialer func(ctx context.Context, address string) (net.Conn, error)

	listener net.Listener
	guard    *memberAuth // nil without TLS
	address  raft.ServerAddress
	raft     *protocolListener
	peer     *protocolListener
	terms    *protocolListener

	raftEnded chan struct{}

	ctx     context.Context // ends with the link and everything it dials
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu       sync.Mutex
	open     map[*linkConn]struct{}
	accepted int         // number of open incoming connections
	pending  []*linkConn // accepted, before their hello, oldest first
}

var errNotLoopback = errors.New("members authenticate each other with TLS: without TLS, use a loopback address")

// Listen opens the port without TLS, which is allowed on loopback addresses only. advertise
// is host:port; empty means the address itself.
func Listen(ctx context.Context, address, advertise string) (*Link, error) {
	return open(ctx, address, advertise, nil)
}

// ListenTLS opens the port for members, which authenticate each other with certificates.
func ListenTLS(ctx context.Context, address, advertise string, security Security) (*Link, error) {
	return open(ctx, address, advertise, newGuard(security))
}

func open(ctx context.Context, address, advertise string, g *memberAuth) (*Link, error) {
	lc := net.ListenConfig{Control: tcpUserTimeout(AckTimeout), KeepAliveConfig: keepAlive()} // connections inherit it
	l, err := lc.Listen(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("listen for members: %w", err)
	}
	if a, ok := l.Addr().(*net.TCPAddr); g == nil && (!ok || !a.IP.IsLoopback()) {
		_ = l.Close()
		return nil, fmt.Errorf("listen for members on %s: %w", l.Addr(), errNotLoopback)
	}
	k := &Link{listener: l, guard: g, address: raft.ServerAddress(advertise), open: make(map[*linkConn]struct{})}
	if advertise == "" {
		k.address = raft.ServerAddress(l.Addr().String())
	}
	from := localAddr(l.Addr())
	k.Dialer = func(ctx context.Context, address string) (net.Conn, error) {
		d := net.Dialer{LocalAddr: from, Timeout: dialTimeout, Control: tcpUserTimeout(AckTimeout), KeepAliveConfig: keepAlive()}
		return d.DialContext(ctx, "tcp", address)
	}
	k.raft = newAccepted(k)
	k.peer = newAccepted(k)
	k.terms = newAccepted(k)
	k.raftEnded = make(chan struct{}, 1)
	k.ctx, k.cancel = context.WithCancel(context.Background())
	k.running.Go(k.accept)
	return k, nil
}

// keepAlive detects dead idle connections within seconds.
func keepAlive() net.KeepAliveConfig {
	return net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 3}
}

// localAddr returns the address that outgoing connections use: the host of the listener if
// it has one of its own, so that proxies between members can tell them apart, otherwise
// nil.
func localAddr(listening net.Addr) net.Addr {
	a, ok := listening.(*net.TCPAddr)
	if !ok || a.IP.IsUnspecified() || a.IP.Equal(net.IPv6loopback) || a.IP.Equal(net.IPv4(127, 0, 0, 1)) {
		return nil
	}
	return &net.TCPAddr{IP: a.IP, Zone: a.Zone}
}

// Addr returns the address on which the link listens.
func (k *Link) Addr() net.Addr { return k.listener.Addr() }

// Advertised returns the address at which other members reach this one.
func (k *Link) Advertised() string { return string(k.address) }

// Close closes the port and all connections, and waits for its goroutines.
func (k *Link) Close() error {
	k.mu.Lock()
	first := k.ctx.Err() == nil
	k.cancel()
	conns := make([]*linkConn, 0, len(k.open))
	for c := range k.open {
		conns = append(conns, c)
	}
	k.mu.Unlock()
	var err error
	if first {
		err = k.listener.Close()
	}
	for _, c := range conns {
		_ = c.Close()
	}
	k.running.Wait()
	if err != nil {
		return fmt.Errorf("close member port: %w", err)
	}
	return nil
}

func (k *Link) accept() {
	for {
		conn, err := k.listener.Accept()
		if err == nil {
			if c := k.register(conn); c != nil {
				k.running.Go(func() { k.dispatch(c) })
			}
			continue
		}
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if sleep.For(k.ctx, 50*time.Millisecond) != nil { // probably out of file descriptors
			return
		}
	}
}

// register adds an incoming connection, or closes it and returns nil.
func (k *Link) register(conn net.Conn) *linkConn {
	c := &linkConn{Conn: conn, raw: conn, link: k, incoming: true}
	if k.guard != nil {
		c.Conn = tls.Server(conn, k.guard.config) // the handshake follows in receiveHello
	}
	k.mu.Lock()
	if k.ctx.Err() != nil || k.accepted >= maxAccepted {
		k.mu.Unlock()
		_ = conn.Close()
		return nil
	}
	k.open[c] = struct{}{}
	k.accepted++
	var oldest *linkConn
	k.pending = append(k.pending, c)
	if len(k.pending) > maxPending {
		oldest = k.pending[0]
		k.pending = k.pending[1:]
	}
	k.mu.Unlock()
	if oldest != nil {
		_ = oldest.Close()
	}
	return c
}

// dispatch passes a connection to the protocol in its hello.
func (k *Link) dispatch(c *linkConn) {
	defer k.dispatched(c)
	_ = c.SetDeadline(time.Now().Add(helloTimeout))
	protocol, target, err := k.receiveHello(c)
	if err != nil {
		_ = c.Close()
		return
	}
	_ = c.SetDeadline(time.Time{})
	c.target = target
	to := k.peer
	switch protocol {
	case protocolRaft:
		to = k.raft
	case protocolTerm:
		to = k.terms
	}
	select {
	case to.conns <- c:
		return
	case <-time.After(helloTimeout):
	case <-to.closed:
	case <-k.ctx.Done():
	}
	_ = c.Close()
}

// receiveHello completes the TLS handshake, if any, and reads the hello.
func (k *Link) receiveHello(c *linkConn) (protocol byte, target string, err error) {
	secured, ok := c.Conn.(*tls.Conn)
	if ok {
		if err := secured.HandshakeContext(k.ctx); err != nil {
			if k.ctx.Err() == nil && !errors.Is(err, io.EOF) { // probes send nothing
				k.guard.logRejected(c.raw.RemoteAddr(), err)
			}
			return 0, "", fmt.Errorf("handshake: %w", err)
		}
	}
	protocol, target, err = readHello(c)
	if err != nil {
		return 0, "", err
	}
	if ok && secured.ConnectionState().NegotiatedProtocol != alpnOf(protocol) {
		return 0, "", fmt.Errorf("%w: protocol %q under another name", errHello, protocol)
	}
	return protocol, target, nil
}

func (k *Link) dispatched(c *linkConn) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for i, p := range k.pending {
		if p == c {
			k.pending = append(k.pending[:i:i], k.pending[i+1:]...)
			return
		}
	}
}

// Dial connects to another member's peer protocol.
func (k *Link) Dial(ctx context.Context, address string) (net.Conn, error) {
	return k.dial(ctx, address, protocolPeer, "")
}

func (k *Link) dial(ctx context.Context, address string, protocol byte, target string) (net.Conn, error) {
	hello, err := encodeHello(protocol, target)
	if err != nil {
		return nil, err
	}
	conn, err := k.Dialer(ctx, address)
	if err != nil {
		return nil, fmt.Errorf("connect to member: %w", err)
	}
	c := &linkConn{Conn: conn, raw: conn, link: k}
	if k.guard != nil {
		config, err := k.guard.clientConfig(address, protocol)
		if err != nil {
			_ = conn.Close()
			return nil, err
		}
		c.Conn = tls.Client(conn, config)
	}
	k.mu.Lock()
	over := k.ctx.Err() != nil
	if !over {
		k.open[c] = struct{}{}
	}
	k.mu.Unlock()
	if over {
		_ = conn.Close()
		return nil, fmt.Errorf("connect to member: %w", net.ErrClosed)
	}
	if err := c.sendHello(ctx, hello); err != nil {
		_ = c.Close()
		return nil, fmt.Errorf("connect to member at %s: %w", address, err)
	}
	return c, nil
}

// linkConn is a connection that is closed with its link.
type linkConn struct {
	net.Conn          // with TLS, if any
	raw      net.Conn // without TLS
	link     *Link
	incoming bool
	target   string // ID of the node that the client wants to reach
}

// sendHello completes the TLS handshake, if any, and sends the hello.
func (c *linkConn) sendHello(ctx context.Context, hello []byte) error {
	if secured, ok := c.Conn.(*tls.Conn); ok {
		ctx, cancel := context.WithTimeout(ctx, helloTimeout)
		defer cancel()
		if err := secured.HandshakeContext(ctx); err != nil {
			return err
		}
	}
	_, err := c.Write(hello)
	return err
}

// Close implements net.Conn. It sends no TLS close_notify, which could block if the other
// side does not read.
func (c *linkConn) Close() error {
	c.link.mu.Lock()
	if _, ok := c.link.open[c]; ok {
		delete(c.link.open, c)
		if c.incoming {
			c.link.accepted--
		}
	}
	c.link.mu.Unlock()
	return c.raw.Close()
}

// Describe implements prometheus.Collector.
func (k *Link) Describe(ch chan<- *prometheus.Desc) {
	if k.guard != nil {
		k.guard.count.Describe(ch)
	}
}

// Collect implements prometheus.Collector.
func (k *Link) Collect(ch chan<- prometheus.Metric) {
	if k.guard != nil {
		k.guard.count.Collect(ch)
	}
}
