package link

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/test/porttest"
)

func listen(t *testing.T) *Link {
	t.Helper()
	k, err := Listen(t.Context(), porttest.Reserve(t).String(), "")
	require.NoError(t, err)
	t.Cleanup(func() { _ = k.Close() })
	return k
}

// dialWith opens a connection that sends only this text.
func dialWith(t *testing.T, k *Link, hello string) net.Conn {
	t.Helper()
	c, err := new(net.Dialer).DialContext(t.Context(), "tcp", k.listener.Addr().String())
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	_, err = c.Write([]byte(hello))
	require.NoError(t, err)
	return c
}

// closed waits until the other side has closed the connection.
func closed(t *testing.T, c net.Conn) {
	t.Helper()
	require.NoError(t, c.SetReadDeadline(time.Now().Add(patience)))
	_, err := c.Read(make([]byte, 1))
	require.Error(t, err)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "still open")
}

// Connections come from the member's own address.
func TestSourceAddress(t *testing.T) {
	t.Parallel()
	for listening, want := range map[string]string{
		"127.0.0.1:1": "", "[::1]:1": "", "0.0.0.0:1": "", "[::]:1": "",
		"127.0.0.3:1": "127.0.0.3:0", "192.0.2.7:1": "192.0.2.7:0",
	} {
		address := localAddr(net.TCPAddrFromAddrPort(netip.MustParseAddrPort(listening)))
		if want == "" {
			require.Nil(t, address, listening)
			continue
		}
		require.Equal(t, want, address.String(), listening)
	}
	from, err := Listen(t.Context(), "127.0.0.3:0", "")
	require.NoError(t, err)
	t.Cleanup(func() { _ = from.Close() })
	to := listen(t)
	_, err = from.Dial(t.Context(), to.Advertised())
	require.NoError(t, err)
	c, err := to.PeerListener().Accept()
	require.NoError(t, err)
	require.Equal(t, "127.0.0.3", c.RemoteAddr().(*net.TCPAddr).IP.String())
}

func TestListenAddress(t *testing.T) {
	t.Parallel()
	k, err := Listen(t.Context(), "127.0.0.1:0", "n1.members.example:8300")
	require.NoError(t, err)
	require.Equal(t, "n1.members.example:8300", k.Advertised())
	require.Equal(t, "n1.members.example:8300", k.PeerListener().Addr().String())
	require.Equal(t, "tcp", k.PeerListener().Addr().Network())
	taken := k.listener.Addr().String()
	_, err = Listen(t.Context(), taken, "")
	require.Error(t, err)
	require.NoError(t, k.Close())
	require.NoError(t, k.Close(), "closing again")

	_, err = Listen(t.Context(), "0.0.0.0:0", "")
	require.ErrorIs(t, err, errNotLoopback)
}

func TestProtocolsAreSorted(t *testing.T) {
	t.Parallel()
	k := listen(t)
	dialWith(t, k, "R\x05n1-ab.")
	c, err := (&streamLayer{protocolListener: k.raft, nodeID: "n1-ab"}).Accept()
	require.NoError(t, err)
	rest := make([]byte, 1)
	_, err = io.ReadFull(c, rest)
	require.NoError(t, err)
	require.Equal(t, ".", string(rest), "what follows the hello belongs to the protocol")

	peer, err := k.Dial(t.Context(), k.Advertised())
	require.NoError(t, err)
	defer peer.Close()
	c, err = k.PeerListener().Accept()
	require.NoError(t, err)
	_, err = peer.Write([]byte("x"))
	require.NoError(t, err)
	_, err = io.ReadFull(c, rest)
	require.NoError(t, err)
	require.Equal(t, "x", string(rest))
}

func TestGarbageIsClosed(t *testing.T) {
	t.Parallel()
	k := listen(t)
	for name, hello := range map[string]string{
		"http": "GET / HTTP/1.1\r\n\r\n", "tls": "\x16\x03\x01", "zero": "\x00", "no target": "R\x00",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			closed(t, dialWith(t, k, hello))
		})
	}
}

// A connection for another node is rejected, and does not block the next one for this node.
func TestConnectionForAnotherNodeIsRejected(t *testing.T) {
	t.Parallel()
	k := listen(t)
	j := &logtest.Log{}
	s := &streamLayer{protocolListener: k.raft, nodeID: "n1-new", log: logTo(j)}
	wrong := dialWith(t, k, "R\x06n1-old")
	right := make(chan net.Conn, 1)
	var running sync.WaitGroup
	running.Go(func() {
		c, err := s.Accept()
		assert.NoError(t, err)
		right <- c
	})
	closed(t, wrong)
	dialWith(t, k, "R\x06n1-new")
	running.Wait()
	require.NotNil(t, <-right)
	require.True(t, j.Has("n1-old"))
}

func FuzzHello(f *testing.F) {
	for _, s := range []string{"", "P", "R", "R\x00", "R\x03abc", "R\xffabc", "X"} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		protocol, target, err := readHello(bytes.NewReader(b))
		if err != nil {
			require.ErrorIs(t, err, errHello)
			return
		}
		again, err := encodeHello(protocol, target)
		require.NoError(t, err)
		require.True(t, bytes.HasPrefix(b, again))
	})
}

func TestHelloIsBounded(t *testing.T) {
	t.Parallel()
	for _, target := range []string{"", strings.Repeat("x", maxTarget+1)} {
		_, err := encodeHello(protocolRaft, target)
		require.ErrorIs(t, err, errHello)
	}
	b, err := encodeHello(protocolRaft, strings.Repeat("x", maxTarget))
	require.NoError(t, err)
	_, target, err := readHello(bytes.NewReader(b))
	require.NoError(t, err)
	require.Len(t, target, maxTarget)
}

// Idle connections do not delay Close or other connections, and their number is limited.
func TestIdleConnectionsBlockNothing(t *testing.T) {
	t.Parallel()
	k := listen(t)
	var silent []net.Conn
	for range 4 * maxPending {
		silent = append(silent, dialWith(t, k, ""))
	}
	k.mu.Lock()
	pending := len(k.pending)
	k.mu.Unlock()
	require.LessOrEqual(t, pending, maxPending)
	closed(t, silent[0]) // the oldest was closed

	c, err := k.Dial(t.Context(), k.Advertised())
	require.NoError(t, err)
	defer c.Close()
	_, err = k.PeerListener().Accept()
	require.NoError(t, err, "kept out by silent connections")

	began := time.Now()
	require.NoError(t, k.Close())
	require.Less(t, time.Since(began), helloTimeout/2, "Close waits for silent connections")
	closed(t, silent[len(silent)-1])
}

// The number of identified connections is limited too, also before Accept returns them.
func TestIdentifiedConnectionsAreLimited(t *testing.T) {
	t.Parallel()
	const surplus = 50
	k := listen(t)
	var conns []net.Conn
	for range maxPending + surplus {
		conns = append(conns, dialWith(t, k, "P"))
	}
	pending := awaitPending(t, k, conns[len(conns)-1])
	require.LessOrEqual(t, pending, maxPending)
	for _, oldest := range conns[:surplus] {
		closed(t, oldest)
	}
	began := time.Now()
	require.NoError(t, k.Close())
	require.Less(t, time.Since(began), helloTimeout/2)
}

// awaitPending waits until the link has accepted a connection, and thereby all earlier ones. It
// returns how many were pending at that moment.
func awaitPending(t *testing.T, k *Link, last net.Conn) (pending int) {
	t.Helper()
	eventually(t, "the last connection is accepted", func() bool {
		k.mu.Lock()
		defer k.mu.Unlock()
		pending = len(k.pending)
		return slices.ContainsFunc(k.pending, func(c *linkConn) bool {
			return c.raw.RemoteAddr().String() == last.LocalAddr().String()
		})
	})
	return pending
}

func TestOpenConnectionsAreLimited(t *testing.T) {
	t.Parallel()
	k := listen(t)
	k.mu.Lock()
	k.accepted = maxAccepted - 1 // as if that many were open
	k.mu.Unlock()
	dialWith(t, k, "P")
	_, err := k.PeerListener().Accept()
	require.NoError(t, err)

	// If nothing took the next connection, helloTimeout would close it, with or without the limit.
	next := make(chan error, 1)
	go func() {
		_, err := k.PeerListener().Accept()
		next <- err
	}()
	closed(t, dialWith(t, k, "P"))
	require.NoError(t, k.Close())
	require.ErrorIs(t, <-next, net.ErrClosed)
}

func TestClosedLink(t *testing.T) {
	t.Parallel()
	k := listen(t)
	other := listen(t)
	c, err := k.Dial(t.Context(), other.Advertised())
	require.NoError(t, err)
	incoming, err := other.PeerListener().Accept()
	require.NoError(t, err)
	require.NoError(t, other.Close())
	closed(t, c)
	_, err = incoming.Read(make([]byte, 1))
	require.Error(t, err, "in-flight connections are closed by force")
	_, err = other.PeerListener().Accept()
	require.ErrorIs(t, err, net.ErrClosed)
	_, err = k.Dial(t.Context(), other.Advertised())
	require.Error(t, err)
	require.NoError(t, k.Close())
	_, err = k.Dial(t.Context(), k.Advertised())
	require.Error(t, err)
	require.Empty(t, k.open)
}

// Closing one protocol's listener ends its Accept and leaves the other alone.
func TestListenerOfOneProtocol(t *testing.T) {
	t.Parallel()
	k := listen(t)
	l := k.PeerListener()
	var running sync.WaitGroup
	running.Go(func() {
		_, err := l.Accept()
		assert.ErrorIs(t, err, net.ErrClosed)
	})
	require.NoError(t, l.Close())
	running.Wait()
	closed(t, dialWith(t, k, "P"))
	dialWith(t, k, "R\x01a")
	_, err := k.raft.Accept()
	require.NoError(t, err)
}

// Connections without a peer are closed within seconds, not after TCP's 15 minutes.
func TestLostConnectionsAreClosedSoon(t *testing.T) {
	t.Parallel()
	k, err := Listen(t.Context(), "127.0.0.1:0", "")
	require.NoError(t, err)
	t.Cleanup(func() { _ = k.Close() })
	c, err := k.Dial(t.Context(), k.Advertised())
	require.NoError(t, err)
	accepted, err := k.PeerListener().Accept()
	require.NoError(t, err)
	for _, conn := range []net.Conn{c, accepted} {
		of, ok := conn.(*linkConn)
		require.True(t, ok)
		require.Equal(t, AckTimeout, userTimeout(t, of.raw))
	}
}
