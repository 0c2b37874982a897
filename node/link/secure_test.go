package link

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/pki"
	"github.com/keysteward/keysteward/node/pki/pkitest"
	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/test/porttest"
)

// certified creates certificates of a member.
func certified(t *testing.T, ca *pkitest.Authority, hosts []string, changes ...pkitest.Change) *pki.Source {
	t.Helper()
	s, err := pki.Open(pki.Config{Port: "raft", Files: ca.Write(t, t.TempDir(), hosts, changes...)})
	require.NoError(t, err)
	return s
}

// secured returns a link with a certificate for 127.0.0.1, which is also its founders' address.
func secured(t *testing.T, ca *pkitest.Authority) (*Link, *logtest.Log) {
	t.Helper()
	j := &logtest.Log{}
	k, err := ListenTLS(t.Context(), "127.0.0.1:0", "", Security{
		Certificates: certified(t, ca, []string{"127.0.0.1"}),
		Founders:     []string{"n1.example:8300", "127.0.0.1:8300"},
		Logger:       logTo(j),
	})
	require.NoError(t, err)
	t.Cleanup(func() { _ = k.Close() })
	return k, j
}

// rejectionError returns the error of a client that the server rejects.
func rejectionError(t *testing.T, k *Link, config *tls.Config) error {
	t.Helper()
	raw, err := new(net.Dialer).DialContext(t.Context(), "tcp", k.listener.Addr().String())
	require.NoError(t, err)
	c := tls.Client(raw, config)
	defer c.Close()
	require.NoError(t, c.SetDeadline(time.Now().Add(patience)))
	if err := c.HandshakeContext(t.Context()); err != nil {
		return err
	}
	_, _ = c.Write([]byte{protocolPeer})
	_, err = c.Read(make([]byte, 1))
	require.Error(t, err)
	return err
}

func TestMembersAuthenticateEachOther(t *testing.T) {
	t.Parallel()
	ca := pkitest.NewAuthority(t, "Raft CA")
	a, _ := secured(t, ca)
	b, _ := secured(t, ca)
	c, err := a.Dial(t.Context(), b.Advertised())
	require.NoError(t, err)
	defer c.Close()
	in, err := b.PeerListener().Accept()
	require.NoError(t, err)
	_, err = c.Write([]byte("x"))
	require.NoError(t, err)
	one := make([]byte, 1)
	_, err = io.ReadFull(in, one)
	require.NoError(t, err)
	require.Equal(t, "x", string(one))
	state := c.(*linkConn).Conn.(*tls.Conn).ConnectionState()
	require.EqualValues(t, tls.VersionTLS13, state.Version)
	require.Equal(t, alpnPeer, state.NegotiatedProtocol)

	require.NoError(t, VerifyPeer(in, "127.0.0.1:99"))
	require.ErrorIs(t, VerifyPeer(in, "n1.example:99"), ErrNotMember, "its certificate is for another host")
	require.ErrorIs(t, VerifyPeer(in, "nonsense"), ErrNotMember)
	require.ErrorIs(t, VerifyPeer(&net.TCPConn{}, "127.0.0.1:99"), ErrNotMember)
}

// Servers reject these clients.
func TestInvalidHandshakesAreRefused(t *testing.T) {
	t.Parallel()
	ca := pkitest.NewAuthority(t, "Raft CA")
	apiCA := pkitest.NewAuthority(t, "API CA")
	member := []string{"n1.example"}
	with := func(pair tls.Certificate) *tls.Config {
		return &tls.Config{
			Certificates: []tls.Certificate{pair},
			RootCAs:      ca.Pool(),
			ServerName:   "127.0.0.1",
			NextProtos:   []string{alpnPeer},
			MinVersion:   tls.VersionTLS12,
		}
	}
	good := with(ca.Pair(t, member))
	old := good.Clone()
	silent := good.Clone()
	foreign := good.Clone()
	none := good.Clone()
	old.MaxVersion = tls.VersionTLS12
	silent.NextProtos = nil
	foreign.NextProtos = []string{"h2", "http/1.1"}
	none.Certificates = nil
	raftAsPeer := good.Clone()
	raftAsPeer.NextProtos = []string{alpnRaft}
	intermediate := pkitest.NewAuthority(t, "Raft CA") // same name, another key
	for name, c := range map[string]struct {
		config *tls.Config
		says   string
	}{
		"certificate of the API's CA": {
			with(apiCA.Pair(t, member, pkitest.Named("n1"))),
			"issued by CN=API CA, cannot be verified with the members' certificate authorities",
		},
		"authority of the same name": {
			with(intermediate.Pair(t, member)), "cannot be verified with the members' certificate authorities",
		},
		"host of no member": {
			with(ca.Pair(t, []string{"n9.example"})),
			"is valid for n9.example, but the members are at n1.example:8300, 127.0.0.1:8300",
		},
		"no host":       {with(ca.Pair(t, nil)), "is valid for no host"},
		"expired":       {with(ca.Pair(t, member, pkitest.Expired)), "expired"},
		"not valid yet": {with(ca.Pair(t, member, pkitest.Early)), "not yet valid"},
		"for servers only": {
			with(ca.Pair(t, member, pkitest.Uses(x509.ExtKeyUsageServerAuth))), "incompatible key usage",
		},
		"TLS 1.2":                   {old, "unsupported versions"},
		"no certificate":            {none, "didn't provide a certificate"},
		"no protocol":               {silent, "none of the member protocols"},
		"a protocol of the API":     {foreign, "unsupported application protocols"},
		"hello of another protocol": {raftAsPeer, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k, j := secured(t, ca)
			require.Error(t, rejectionError(t, k, c.config))
			if c.says != "" {
				eventually(t, "the log says why", func() bool { return j.Has(c.says) })
				require.True(t, j.Has("member connection rejected"))
				require.Equal(t, 1, testutil.CollectAndCount(k))
			}
		})
	}
	t.Run("plain", func(t *testing.T) {
		t.Parallel()
		k, j := secured(t, ca)
		closed(t, dialWith(t, k, "P\x00\x00\x00\x00\x00"))
		eventually(t, "the log says why", func() bool { return j.Has("does not look like a TLS handshake") })
	})
	t.Run("nothing wrong", func(t *testing.T) {
		// proves that the other cases fail for their own reason
		t.Parallel()
		k, _ := secured(t, ca)
		c, err := (&tls.Dialer{Config: good}).DialContext(t.Context(), "tcp", k.listener.Addr().String())
		require.NoError(t, err)
		defer c.Close()
		_, err = c.Write([]byte{protocolPeer})
		require.NoError(t, err)
		_, err = k.PeerListener().Accept()
		require.NoError(t, err)
	})
}

// Clients reject these servers.
func TestUntrustedServersAreRefused(t *testing.T) {
	t.Parallel()
	ca := pkitest.NewAuthority(t, "Raft CA")
	here := []string{"127.0.0.1"}
	for name, c := range map[string]struct {
		pair   tls.Certificate
		max    uint16
		protos []string
		says   string
	}{
		"API's CA":      {pkitest.NewAuthority(t, "API CA").Pair(t, here), 0, []string{alpnPeer}, "unknown authority"},
		"other name":    {ca.Pair(t, []string{"n1.example", "127.0.0.2"}), 0, []string{alpnPeer}, "not 127.0.0.1"},
		"expired":       {ca.Pair(t, here, pkitest.Expired), 0, []string{alpnPeer}, "expired"},
		"not valid yet": {ca.Pair(t, here, pkitest.Early), 0, []string{alpnPeer}, "not yet valid"},
		"client only": {
			ca.Pair(t, here, pkitest.Uses(x509.ExtKeyUsageClientAuth)), 0, []string{alpnPeer}, "incompatible key usage",
		},
		"TLS 1.2":        {ca.Pair(t, here), tls.VersionTLS12, []string{alpnPeer}, "protocol version"},
		"other protocol": {ca.Pair(t, here), 0, []string{"h2"}, "no application protocol"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{
				Certificates: []tls.Certificate{c.pair},
				MaxVersion:   c.max,
				NextProtos:   c.protos,
				ClientAuth:   tls.RequireAnyClientCert,
			})
			require.NoError(t, err)
			done := make(chan struct{})
			go func() {
				defer close(done)
				if in, err := l.Accept(); err == nil {
					//nolint:usetesting // outlives the test for a moment
					_ = in.(*tls.Conn).HandshakeContext(context.Background())
					_ = in.Close()
				}
			}()
			k, _ := secured(t, ca)
			_, err = k.Dial(t.Context(), l.Addr().String())
			require.ErrorContains(t, err, c.says)
			k.mu.Lock()
			require.Empty(t, k.open, "it was closed")
			k.mu.Unlock()
			require.NoError(t, l.Close())
			<-done
		})
	}
	k, _ := secured(t, ca)
	dead, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0") // never answers
	require.NoError(t, err)
	t.Cleanup(func() { _ = dead.Close() })
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	t.Cleanup(cancel)
	_, err = k.Dial(ctx, dead.Addr().String())
	require.ErrorIs(t, err, context.DeadlineExceeded)
}

// Connections that never finish their handshake do not block members.
func TestUnfinishedHandshakesBlockNoMember(t *testing.T) {
	t.Parallel()
	ca := pkitest.NewAuthority(t, "Raft CA")
	k, j := secured(t, ca)
	var silent []net.Conn
	for range 2 * maxPending {
		silent = append(silent, dialWith(t, k, "\x16\x03\x01"))
	}
	closed(t, silent[0])
	c, err := k.Dial(t.Context(), k.Advertised())
	require.NoError(t, err)
	defer c.Close()
	_, err = k.PeerListener().Accept()
	require.NoError(t, err)
	began := time.Now()
	require.NoError(t, k.Close())
	require.Less(t, time.Since(began), helloTimeout/2, "Close waits for handshakes")
	require.False(t, j.Has("rejected"), "an empty connection is not logged")
}

// Many rejected connections cause only a few log messages.
func TestRejectedConnectionsAreLoggedRarely(t *testing.T) {
	t.Parallel()
	k, j := secured(t, pkitest.NewAuthority(t, "Raft CA"))
	for range 30 {
		closed(t, dialWith(t, k, "GET / HTTP/1.1\r\n\r\n"))
	}
	eventually(t, "all are counted", func() bool {
		return testutil.ToFloat64(k.auth.count.WithLabelValues("handshake")) == 30
	})
	require.Less(t, len(j.String())/len("member connection rejected"), 60)
}

func TestListenTLSBeyondLoopback(t *testing.T) {
	t.Parallel()
	k, err := ListenTLS(t.Context(), "0.0.0.0:0", "n1.example:8300",
		Security{Certificates: certified(t, pkitest.NewAuthority(t, "Raft CA"), []string{"n1.example"})})
	require.NoError(t, err)
	require.Equal(t, "n1.example:8300", k.Advertised())
	_, err = k.Dial(t.Context(), "nonsense")
	require.Error(t, err)
	require.NoError(t, k.Close())
}

// BenchmarkRoundTrip measures a round trip between members with and without TLS.
func BenchmarkRoundTrip(b *testing.B) {
	for name, secure := range map[string]bool{"plain": false, "tls": true} {
		b.Run(name, func(b *testing.B) {
			ca := pkitest.NewAuthority(b, "Raft CA")
			open := func() *Link {
				if !secure {
					k, err := Listen(b.Context(), "127.0.0.1:0", "")
					require.NoError(b, err)
					return k
				}
				s, err := pki.Open(pki.Config{Files: ca.Write(b, b.TempDir(), []string{"127.0.0.1"})})
				require.NoError(b, err)
				k, err := ListenTLS(b.Context(), "127.0.0.1:0",
					"", Security{Certificates: s, Founders: []string{"127.0.0.1:1"}})
				require.NoError(b, err)
				return k
			}
			from := open()
			to := open()
			defer from.Close()
			defer to.Close()
			c, err := from.Dial(b.Context(), to.Advertised())
			require.NoError(b, err)
			in, err := to.PeerListener().Accept()
			require.NoError(b, err)
			go func() { _, _ = io.Copy(in, in) }()
			message := make([]byte, 256)
			for b.Loop() {
				if _, err := c.Write(message); err != nil {
					b.Fatal(err)
				}
				if _, err := io.ReadFull(c, message); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// The Raft port accepts hosts of possible members, besides founders and members.
func TestPossibleMembersAreAccepted(t *testing.T) {
	t.Parallel()
	ca := pkitest.NewAuthority(t, "Raft CA")
	j := &logtest.Log{}
	k, err := ListenTLS(t.Context(), "127.0.0.1:0", "", Security{
		Certificates: certified(t, ca, []string{"127.0.0.1"}), Founders: []string{"127.0.0.1:1"}, Logger: logTo(j),
		AllowHost: func(host string) bool { return host == "n9.example" },
	})
	require.NoError(t, err)
	t.Cleanup(func() { _ = k.Close() })
	for host, in := range map[string]bool{"n9.example": true, "n8.example": false} {
		from, err := ListenTLS(t.Context(), "127.0.0.1:0", "", Security{Certificates: certified(t, ca, []string{host})})
		require.NoError(t, err)
		c, err := from.Dial(t.Context(), k.Advertised())
		require.NoError(t, err, "the answer comes later")
		if in {
			accepted, err := k.PeerListener().Accept()
			require.NoError(t, err)
			require.NoError(t, accepted.Close())
		} else {
			eventually(t, "it is refused", func() bool { return j.Has("is valid for n8.example, but the members") })
		}
		_ = c.Close()
		require.NoError(t, from.Close())
	}
}

func TestProbeFindsAClosedPortAndIsNoRejectedConnection(t *testing.T) {
	t.Parallel()
	open := func() *Link {
		k, err := ListenTLS(t.Context(), porttest.Reserve(t).String(), "",
			Security{Certificates: certified(t, pkitest.NewAuthority(t, "Raft CA"), []string{"127.0.0.1"})})
		require.NoError(t, err)
		t.Cleanup(func() { _ = k.Close() })
		return k
	}
	follower := open()
	leader := open()
	require.False(t, follower.Refuses(t.Context(), leader.Advertised()))
	// A later connection shows that the probes were accepted. They have ended when it alone is
	// pending.
	later := dialWith(t, leader, "")
	awaitPending(t, leader, later)
	eventually(t, "the probes have ended", func() bool {
		leader.mu.Lock()
		defer leader.mu.Unlock()
		return len(leader.pending) <= 1
	})
	require.Zero(t, testutil.CollectAndCount(leader))
	require.NoError(t, leader.Close())
	require.True(t, follower.Refuses(t.Context(), leader.Advertised()))
}
