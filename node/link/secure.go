package link

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/pki"
)

// These are the ALPN names (RFC 7301) of the protocols between members. A client that requests
// neither of them has connected to the wrong port.
const (
	alpnRaft = "keysteward-raft/1"
	alpnPeer = "keysteward-peer/1"
)

func alpnOf(protocol byte) string {
	if protocol != protocolPeer {
		return alpnRaft
	}
	return alpnPeer
}

// Security configures how members authenticate each other. They use mutual TLS 1.3. The
// certificates come from certificate authorities that issue certificates to members only.
type Security struct {
	// Certificates are this node's certificate and the members' certificate authorities.
	Certificates *pki.Source
	// Founders lists the host:port of the members that bootstrapped the cluster. They may connect
	// even if they are not in the Raft configuration, because a node that lost its disk is not a
	// member until it has joined again.
	Founders []string
	// AllowHost reports whether a host that is not a known member may connect. It may be nil. It is
	// needed because a node that was disconnected may not know yet that its new leader has become a
	// member.
	AllowHost func(host string) bool
	Logger    *slog.Logger
}

// ErrNotMember says that the other side of a connection is not authenticated as the
// expected member.
var ErrNotMember = errors.New("not authenticated as a member")

// memberAuth authenticates incoming and outgoing connections.
type memberAuth struct {
	Security
	config  atomic.Pointer[tls.Config] // config is used for incoming connections.
	refused *rate.Limiter
	count   *prometheus.CounterVec

	mu sync.Mutex
	// members returns the host:port of the current members. It is nil until Admit is called.
	members func() []string
}

func newMemberAuth(s Security) *memberAuth {
	if s.Logger == nil {
		s.Logger = slog.New(slog.DiscardHandler)
	}
	g := &memberAuth{Security: s, refused: rate.NewLimiter(rate.Every(10*time.Second), 6)}
	g.count = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "keysteward_member_connections_refused_total",
		Help: "Rejected connections on the member port, by reason: certificate, handshake.",
	}, []string{"reason"})
	g.config.Store(&tls.Config{
		MinVersion: tls.VersionTLS13,
		Time:       failpoint.Now,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return &g.Certificates.Current().Certificate, nil
		},
		// The client certificate is verified by verifyClient instead of crypto/tls, so that the log
		// can say which certificate was rejected. Session tickets are disabled, because a client
		// could use one to connect after its certificate authority was removed.
		ClientAuth:             tls.RequireAnyClientCert,
		VerifyConnection:       g.verifyClient,
		SessionTicketsDisabled: true,
		NextProtos:             []string{alpnRaft, alpnPeer},
	})
	return g
}

// verifyClient accepts a client certificate if it is valid, comes from one of the members'
// certificate authorities, and was issued for the host of a member.
func (g *memberAuth) verifyClient(s tls.ConnectionState) error {
	// Reject clients that use no ALPN, because crypto/tls lets them through.
	if s.NegotiatedProtocol == "" {
		return fmt.Errorf("%w: client requested none of the member protocols", ErrNotMember)
	}
	leaf := s.PeerCertificates[0]
	intermediates := x509.NewCertPool()
	for _, c := range s.PeerCertificates[1:] {
		intermediates.AddCert(c)
	}
	_, err := leaf.Verify(x509.VerifyOptions{
		Roots: g.Certificates.Current().Authorities, Intermediates: intermediates,
		CurrentTime: failpoint.Now(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	})
	if err != nil {
		return fmt.Errorf(
			"%w: certificate of %s, issued by %s, cannot be verified with the members' certificate authorities: %w",
			ErrNotMember, leaf.Subject, leaf.Issuer, err)
	}
	addresses := g.addresses()
	isCertified := func(address string) bool { return validFor(leaf, address) == nil }
	if !slices.ContainsFunc(addresses, isCertified) && !g.isAllowedHost(leaf) {
		return fmt.Errorf("%w: certificate of %s is valid for %s, but the members are at %s",
			ErrNotMember, leaf.Subject, strings.Join(certificateHosts(leaf), ", "), strings.Join(addresses, ", "))
	}
	return nil
}

// isAllowedHost reports whether AllowHost accepts one of the host names or IP addresses in a
// certificate.
func (g *memberAuth) isAllowedHost(leaf *x509.Certificate) bool {
	return g.AllowHost != nil && slices.ContainsFunc(certificateHosts(leaf), g.AllowHost)
}

// addresses returns the addresses of the current members and of the nodes that bootstrapped the
// cluster.
func (g *memberAuth) addresses() []string {
	g.mu.Lock()
	members := g.members
	g.mu.Unlock()
	list := slices.Clone(g.Founders)
	if members != nil {
		for _, a := range members() {
			if !slices.Contains(list, a) {
				list = append(list, a)
			}
		}
	}
	return list
}

// Admitted returns the addresses whose hosts may connect with TLS.
func (k *Link) Admitted() []string { return k.auth.addresses() }

// Admit allows the hosts of the current members to connect, in addition to the hosts in
// [Security.Founders]. The callback returns the host:port of each current member.
func (k *Link) Admit(members func() []string) {
	if g := k.auth; g != nil {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.members = members
	}
}

// clientConfig returns the configuration for outgoing connections: the server's certificate
// must be for the host in the address.
func (g *memberAuth) clientConfig(address string, protocol byte) (*tls.Config, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, fmt.Errorf("member address: %w", err)
	}
	m := g.Certificates.Current()
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		Time:       failpoint.Now,
		ServerName: host,
		RootCAs:    m.Authorities,
		NextProtos: []string{alpnOf(protocol)},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &m.Certificate, nil
		},
	}, nil
}

// logRejected counts and logs a rejected connection. Connections that only closed or timed out,
// such as the health checks of load balancers, are logged at debug level.
func (g *memberAuth) logRejected(remote net.Addr, err error) {
	why := "handshake"
	if errors.Is(err, ErrNotMember) {
		why = "certificate"
	}
	g.count.WithLabelValues(why).Inc()
	if errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || errors.Is(err, os.ErrDeadlineExceeded) ||
		errors.Is(err, syscall.ECONNRESET) {
		g.Logger.Debug("member connection failed", "from", remote, "reason", err)
		return
	}
	if g.refused.Allow() {
		g.Logger.Warn("member connection rejected", "from", remote, "reason", err)
	}
}

// validFor checks a certificate against the host of an address.
func validFor(leaf *x509.Certificate, address string) error {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return fmt.Errorf("member address: %w", err)
	}
	return leaf.VerifyHostname(host)
}

func certificateHosts(c *x509.Certificate) []string {
	list := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		list = append(list, ip.String())
	}
	if len(list) == 0 {
		return []string{"no host"}
	}
	return list
}

// VerifyPeer checks that a connection accepted by [Link.PeerListener] comes from the member
// at this address. Otherwise the error wraps [ErrNotMember]. Without TLS, on loopback, it
// accepts every connection.
func VerifyPeer(conn net.Conn, address string) error {
	c, ok := conn.(*linkConn)
	if !ok {
		return fmt.Errorf("%w: not a connection between members", ErrNotMember)
	}
	secured, ok := c.Conn.(*tls.Conn)
	if !ok {
		return nil
	}
	if err := validFor(secured.ConnectionState().PeerCertificates[0], address); err != nil {
		return fmt.Errorf("%w at %s: %w", ErrNotMember, address, err)
	}
	return nil
}
