package redial

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// nameServer answers every question for an IPv4 address with 127.0.0.1, over connections in memory.
type nameServer struct {
	// code is the response code (RFC 1035).
	code atomic.Uint32
	// hang is locked while the server accepts questions and does not answer.
	hang sync.RWMutex
}

const (
	serverFailure = 2
	noSuchName    = 3
)

func (s *nameServer) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	go s.serve(server)
	return client, nil
}

func (s *nameServer) serve(conn net.Conn) {
	defer conn.Close()
	var length uint16
	if binary.Read(conn, binary.BigEndian, &length) != nil {
		return
	}
	m := make([]byte, length)
	if _, err := io.ReadFull(conn, m); err != nil {
		return
	}
	s.hang.RLock()
	defer s.hang.RUnlock()
	end := 12
	for m[end] != 0 {
		end += int(m[end]) + 1
	}
	m = m[:end+5] // The answer repeats the header and the question.
	copy(m[2:], []byte{0x85, 0x80 | byte(s.code.Load()), 0, 1, 0, 0, 0, 0, 0, 0})
	if m[end+2] == 1 && s.code.Load() == 0 {
		m[7] = 1
		m = slices.Concat(m, []byte{0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, 1})
	}
	_, _ = conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(m))), m...))
}

// reached returns a name server, and a function that connects to a name which was already reached
// once.
func reached(t *testing.T) (dns *nameServer, connect func() error) {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	_, port, err := net.SplitHostPort(listener.Addr().String())
	require.NoError(t, err)
	dns = new(nameServer)
	d := New(net.Dialer{Timeout: time.Minute, Resolver: &net.Resolver{PreferGo: true, Dial: dns.dial}})
	connect = func() error {
		conn, err := d.DialContext(t.Context(), "tcp", "node.test.:"+port)
		if err != nil {
			return err
		}
		return conn.Close()
	}
	require.NoError(t, connect())
	return dns, connect
}

func TestLastAddressIsUsed(t *testing.T) {
	t.Parallel()
	t.Run("while DNS hangs", func(t *testing.T) {
		t.Parallel()
		dns, connect := reached(t)
		dns.hang.Lock()
		defer dns.hang.Unlock()
		require.NoError(t, connect())
		require.NoError(t, connect())
		require.GreaterOrEqual(t, Fallbacks(), uint64(2))
	})

	t.Run("while DNS fails", func(t *testing.T) {
		t.Parallel()
		dns, connect := reached(t)
		dns.code.Store(serverFailure)
		require.NoError(t, connect())
	})
}

func TestLateAnswerThatTheNameIsDeletedTakesEffect(t *testing.T) {
	t.Parallel()
	dns, connect := reached(t)
	dns.hang.Lock()
	dns.code.Store(noSuchName)
	require.NoError(t, connect())
	dns.hang.Unlock()
	require.Eventually(t, func() bool { return connect() != nil }, time.Minute, 10*time.Millisecond)
	dns.code.Store(serverFailure)
	require.Error(t, connect(), "the address is forgotten")
}

func TestLookupThatOutlivesItsAttemptServesTheNext(t *testing.T) {
	t.Parallel()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	_, port, err := net.SplitHostPort(listener.Addr().String())
	require.NoError(t, err)
	dns := new(nameServer)
	d := New(net.Dialer{Resolver: &net.Resolver{PreferGo: true, Dial: dns.dial}})

	dns.hang.Lock()
	short, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	_, err = d.DialContext(short, "tcp", "node.test.:"+port)
	require.ErrorContains(t, err, "dial tcp: lookup node.test.: DNS has not answered yet")
	first, _ := d.startLookup("node.test.")
	dns.hang.Unlock()
	<-first.done

	dns.hang.Lock()
	defer dns.hang.Unlock()
	conn, err := d.DialContext(t.Context(), "tcp", "node.test.:"+port)
	require.NoError(t, err)
	require.NoError(t, conn.Close())
}

func TestEveryAddressOfANameIsTried(t *testing.T) {
	t.Parallel()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	open := netip.MustParseAddrPort(listener.Addr().String())
	unusable := netip.IPv6Loopback()
	d := New(net.Dialer{LocalAddr: &net.TCPAddr{IP: open.Addr().AsSlice()}})
	got := d.connect(t.Context(), "tcp", []netip.Addr{unusable, open.Addr()}, strconv.Itoa(int(open.Port())))
	require.NoError(t, got.err)
	require.Equal(t, open.Addr(), got.to)
	require.NoError(t, got.conn.Close())
}
