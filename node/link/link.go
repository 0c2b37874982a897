package link

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/node/redial"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// helloTimeout bounds the TLS handshake and the hello, which is the first message on a
	// connection and selects its protocol. It also bounds the wait until that protocol's listener
	// accepts the connection.
	helloTimeout = 5 * time.Second
	// dialTimeout bounds name resolution and connecting. It is short because a restarted pod has a
	// new IP address, and packets to the old address may be dropped silently.
	dialTimeout = 2 * time.Second
	// AckTimeout is how long sent data may stay unacknowledged before the connection is
	// closed. The next dial resolves the name again.
	AckTimeout = 2 * time.Second
	// maxPending limits the incoming connections that are still being set up, and so have not
	// reached a protocol's listener. At the limit, each new connection evicts the oldest pending
	// one. So clients that connect and send nothing cannot lock members out.
	maxPending = 128
	// maxAccepted is the maximum number of open incoming connections. Each member needs about ten.
	maxAccepted = 1024
)

// Link is the network port on which a node talks to the other members, for Raft and the peer
// protocol. The other members address it by an advertised host name, because pods change their IP
// address.
type Link struct {
	// Dialer opens TCP connections. Tests replace it before the link is used.
	Dialer func(ctx context.Context, address string) (net.Conn, error)

	listener net.Listener
	auth     *memberAuth // auth is nil without TLS.
	address  raft.ServerAddress
	process  string
	raft     *protocolListener
	peer     *protocolListener
	terms    *protocolListener

	// ctx ends when the link is closed.
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu   sync.Mutex
	open map[*linkConn]struct{}
	// isolated is true once the link accepts and opens no more connections.
	isolated bool
	// accepted is the number of open incoming connections.
	accepted int
	// pending lists the incoming connections that were not passed to a protocol yet, oldest first.
	pending []*linkConn
}

var errNotLoopback = errors.New("members need TLS to authenticate each other: configure TLS, or use a loopback address")

// Listen opens the port without TLS, which is allowed on loopback addresses only. advertise is the
// host:port at which other members reach this one. If it is empty, the listening address is used.
func Listen(ctx context.Context, address, advertise string) (*Link, error) {
	return open(ctx, address, advertise, nil)
}

// ListenTLS opens the port for members, which authenticate each other with certificates.
func ListenTLS(ctx context.Context, address, advertise string, security Security) (*Link, error) {
	return open(ctx, address, advertise, &security)
}

func open(ctx context.Context, address, advertise string, security *Security) (*Link, error) {
	// Accepted connections inherit the timeout and the keep-alive settings from the listener.
	lc := net.ListenConfig{Control: tcpUserTimeout(AckTimeout), KeepAliveConfig: keepAlive()}
	l, err := lc.Listen(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("listen for members: %w", err)
	}
	return Serve(l, advertise, security)
}

// Serve is like [ListenTLS], or like [Listen] if security is nil, for a port that is already open.
// The link closes l.
func Serve(l net.Listener, advertise string, security *Security) (*Link, error) {
	if a, ok := l.Addr().(*net.TCPAddr); security == nil && (!ok || !a.IP.IsLoopback()) {
		_ = l.Close()
		return nil, fmt.Errorf("listen for members on %s: %w", l.Addr(), errNotLoopback)
	}
	k := &Link{listener: l, address: raft.ServerAddress(advertise), open: make(map[*linkConn]struct{})}
	k.process = rand.Text()
	if security != nil {
		k.auth = newMemberAuth(*security)
	}
	if advertise == "" {
		k.address = raft.ServerAddress(l.Addr().String())
	}
	from := localAddr(l.Addr())
	d := redial.New(net.Dialer{
		LocalAddr:       from,
		Timeout:         dialTimeout,
		Control:         tcpUserTimeout(AckTimeout),
		KeepAliveConfig: keepAlive(),
	})
	k.Dialer = func(ctx context.Context, address string) (net.Conn, error) {
		return d.DialContext(ctx, "tcp", address)
	}
	k.raft = newProtocolListener(k)
	k.peer = newProtocolListener(k)
	k.terms = newProtocolListener(k)
	k.ctx, k.cancel = context.WithCancel(context.Background())
	k.running.Go(k.accept)
	return k, nil
}

// keepAlive returns settings that detect a dead idle connection within seconds.
func keepAlive() net.KeepAliveConfig {
	return net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 3}
}

// localAddr returns the source address for outgoing connections, or nil to let the system choose.
// If the listener is bound to a specific address other than localhost, connections use that
// address, so that a proxy between members can tell the members apart.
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

// Isolate closes all connections and allows no new ones, for good. The port stays open until Close.
func (k *Link) Isolate() {
	k.mu.Lock()
	k.isolated = true
	conns := make([]*linkConn, 0, len(k.open))
	for c := range k.open {
		conns = append(conns, c)
	}
	k.mu.Unlock()
	for _, c := range conns {
		_ = c.Close()
	}
}

// Close closes the port and all connections, and waits for its goroutines.
func (k *Link) Close() error {
	k.mu.Lock()
	first := k.ctx.Err() == nil
	k.cancel()
	k.isolated = true
	k.mu.Unlock()
	var err error
	if first {
		err = k.listener.Close()
	}
	k.Isolate()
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
		// The process has probably run out of file descriptors, so wait before the next attempt.
		if sleep.For(k.ctx, 50*time.Millisecond) != nil {
			return
		}
	}
}

// register starts tracking an incoming connection. If the link is isolated or has too many
// connections, register closes the connection and returns nil.
func (k *Link) register(conn net.Conn) *linkConn {
	c := &linkConn{Conn: conn, raw: conn, link: k, incoming: true}
	if k.auth != nil {
		// The handshake happens later, in receiveHello.
		c.Conn = tls.Server(conn, k.auth.config.Load())
	}
	k.mu.Lock()
	if k.isolated || k.accepted >= maxAccepted {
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

// dispatch reads a connection's hello, and passes the connection to the listener of the protocol
// that the hello selects.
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

// receiveHello completes the TLS handshake, if any, and reads the connection's first message, the
// hello. It returns the requested protocol, and the ID of the node that the client wants to reach,
// if the hello has one.
func (k *Link) receiveHello(c *linkConn) (protocol byte, target string, err error) {
	secured, ok := c.Conn.(*tls.Conn)
	if ok {
		if err := secured.HandshakeContext(k.ctx); err != nil {
			// Port probes close the connection without sending anything, and are not logged.
			if k.ctx.Err() == nil && !errors.Is(err, io.EOF) {
				k.auth.logRejected(c.raw.RemoteAddr(), err)
			}
			return 0, "", fmt.Errorf("handshake: %w", err)
		}
	}
	protocol, target, err = readHello(c)
	if err != nil {
		return 0, "", err
	}
	if ok && secured.ConnectionState().NegotiatedProtocol != alpnOf(protocol) {
		return 0, "", fmt.Errorf(
			"%w: protocol %q differs from the protocol negotiated by TLS (ALPN)",
			errHello,
			protocol,
		)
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
	if k.auth != nil {
		config, err := k.auth.clientConfig(address, protocol)
		if err != nil {
			_ = conn.Close()
			return nil, err
		}
		c.Conn = tls.Client(conn, config)
	}
	k.mu.Lock()
	closed := k.isolated
	if !closed {
		k.open[c] = struct{}{}
	}
	k.mu.Unlock()
	if closed {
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
	// Conn is the TLS connection, or the same as raw if the link has no TLS.
	net.Conn
	// raw is the underlying TCP connection.
	raw      net.Conn
	link     *Link
	incoming bool
	// target is the ID of the node that the client wants to reach.
	target string
}

// errDropped says that a listener has ended a connection that was already established. A member
// does that if it rejects the client's certificate, which TLS 1.3 checks only after the client has
// finished its handshake.
var errDropped = errors.New("the member dropped the connection")

// sendHello completes the TLS handshake, if any, and sends hello, the first message, which selects
// the connection's protocol.
func (c *linkConn) sendHello(ctx context.Context, hello []byte) error {
	if secured, ok := c.Conn.(*tls.Conn); ok {
		ctx, cancel := context.WithTimeout(ctx, helloTimeout)
		defer cancel()
		if err := secured.HandshakeContext(ctx); err != nil {
			return err
		}
	}
	if _, err := c.Write(hello); err != nil {
		return fmt.Errorf("%w: %w", errDropped, err)
	}
	return nil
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
	if k.auth != nil {
		k.auth.count.Describe(ch)
	}
}

// Collect implements prometheus.Collector.
func (k *Link) Collect(ch chan<- prometheus.Metric) {
	if k.auth != nil {
		k.auth.count.Collect(ch)
	}
}
