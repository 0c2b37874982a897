package client

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keysteward/keysteward/node/outside"
	"github.com/keysteward/keysteward/node/redial"
	"github.com/keysteward/keysteward/node/reload"
	"github.com/keysteward/keysteward/node/textfile"
)

// Client calls the API of one cluster. It is safe for concurrent use. Call Close when it is no
// longer needed.
type Client struct {
	config Config
	// servers are the base URLs from the configuration.
	servers []*url.URL
	// transport sends the requests. It is called without an http.Client, so that no redirect is
	// followed automatically and no cookie is kept.
	transport Transport
	// silentAfter is how long the client waits for a server before it tries the next one. Only
	// tests change it.
	silentAfter time.Duration
	// endsNextConnection is set by leaveConnection, and cleared by the next request to that server.
	endsNextConnection atomic.Bool

	mu sync.Mutex
	// members are the base URLs of the members that a configured server has listed.
	members []*url.URL
	// leader is the server that gave the last successful answer. It is nil after a failure.
	leader *url.URL
	// askLast has the origins that have not answered since they were silent, the latest one last.
	askLast []string
	// silences lacks the origins that have neither answered nor been silent.
	silences map[string]silenceStreak
	// forwardUntil is when the client stops asking followers to forward its requests.
	forwardUntil time.Time
	// clusterID is the cluster's ID, once it is known.
	clusterID string
	// clusterByOrigin maps each server's origin to the cluster ID in its last answer. ownClusterID
	// is the ID of the cluster whose servers are asked first.
	clusterByOrigin map[string]string
	ownClusterID    string
	// sharedRefusal is the last refusal on which several servers agreed, and that no server
	// contradicted.
	sharedRefusal   refusalClass
	sharedRefusalAt time.Time
	// fences holds the highest fencing token that the client has seen for each pod.
	fences map[podID]int64
}

type podID struct{ namespace, pod, uid string }

// New checks a configuration and returns a client. It sends nothing. Errors about servers
// and tokens wrap ErrServer and ErrToken.
func New(config Config) (*Client, error) {
	c := &Client{
		config:          config.withDefaults(),
		silentAfter:     silentAfter,
		fences:          map[podID]int64{},
		clusterByOrigin: map[string]string{},
		silences:        map[string]silenceStreak{},
	}
	var err error
	c.servers, c.transport, err = c.config.Open()
	if err != nil {
		return nil, err
	}
	return c, nil
}

// Transport sends requests to the servers. It adds no token.
type Transport interface {
	http.RoundTripper
	// CloseIdleConnections works like the method of [http.Transport].
	CloseIdleConnections()
}

// Open checks a configuration and returns its servers and a transport. Use it for requests that
// [Client] has no method for. Open sends nothing. When CAFile, CertFile or KeyFile changes on disk,
// the transport reloads the files and makes new connections.
func (c Config) Open() (servers []*url.URL, _ Transport, err error) {
	connect := func(files *reload.Files) (reload.Transport, error) {
		files.Add(c.CAFile, c.CertFile, c.KeyFile)
		return c.connectWithBypass()
	}
	transport, err := reload.NewTransport("CA and client certificate", c.Logger, connect)
	if err == nil {
		servers, err = c.parseServers()
	}
	if err != nil || c.WrapTransport == nil {
		return servers, transport, err
	}
	wrapper := c.WrapTransport(transport)
	if wrapper == nil {
		return nil, nil, errors.New("the function WrapTransport returned nil: return a transport that calls next")
	}
	return servers, wrappedTransport{wrapper, transport}, nil
}

// wrappedTransport closes the connections of the inner transport, because few wrappers pass that
// call on.
type wrappedTransport struct {
	http.RoundTripper

	inner Transport
}

func (w wrappedTransport) CloseIdleConnections() { w.inner.CloseIdleConnections() }

func (c Config) parseServers() (servers []*url.URL, err error) {
	if len(c.Servers) == 0 {
		return nil, fmt.Errorf("%w: none given", ErrServer)
	}
	servers = make([]*url.URL, len(c.Servers))
	for i, text := range c.Servers {
		servers[i], err = parseServer(text)
		if err != nil {
			return nil, err
		}
	}
	return servers, nil
}

// Connect checks a configuration and returns its servers and a transport for short-lived use.
// Unlike the transport from [Config.Open], it does not reload its CAs or replace its connections
// when files change, and [Config.WrapTransport] is not applied to it.
func (c Config) Connect() ([]*url.URL, *http.Transport, error) {
	c = c.withDefaults()
	servers, err := c.parseServers()
	if err != nil {
		return nil, nil, err
	}
	if c.Token != "" && c.TokenFile != "" {
		return nil, nil, fmt.Errorf("%w: both a token and a token file are given", ErrToken)
	}
	if c.TokenFunc != nil && (c.Token != "" || c.TokenFile != "") {
		return nil, nil, fmt.Errorf("%w: TokenFunc is given together with Token or TokenFile: set only one", ErrToken)
	}
	if err := c.Token.check(); err != nil {
		return nil, nil, err
	}
	if err := c.checkCertificate(servers); err != nil {
		return nil, nil, err
	}
	transport, err := newTransport(c)
	return servers, transport, err
}

// Close closes idle connections. Running calls continue.
func (c *Client) Close() { c.transport.CloseIdleConnections() }

// newTransport returns a transport that ignores the environment's proxy, because a proxy would
// learn which servers hold the keys.
func newTransport(config Config) (*http.Transport, error) {
	roots, err := readRoots(config.CAFile, config.CA)
	if err != nil {
		return nil, err
	}
	tlsConfig := &tls.Config{MinVersion: tls.VersionTLS12, CipherSuites: outside.CipherSuites(), RootCAs: roots}
	if len(config.Certificate) > 0 {
		pair, err := tls.X509KeyPair(config.Certificate, config.Key)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrCertificate, err)
		}
		tlsConfig.Certificates = []tls.Certificate{pair}
	} else if config.CertFile != "" {
		tlsConfig.GetClientCertificate = config.certificateReader()
	}
	transport := &http.Transport{
		DialContext:         config.dialer(),
		TLSClientConfig:     tlsConfig,
		TLSHandshakeTimeout: config.DialTimeout,
		ForceAttemptHTTP2:   true,
		// HTTP/2 pings detect a server that fails while a request waits for its answer.
		HTTP2:                  &http.HTTP2Config{SendPingTimeout: 5 * time.Second, PingTimeout: 5 * time.Second},
		MaxIdleConnsPerHost:    64,
		ExpectContinueTimeout:  5 * time.Second,
		IdleConnTimeout:        time.Minute,
		MaxResponseHeaderBytes: 64 << 10,
	}
	if config.Proxy != nil {
		transport.DialTLSContext = proxyDialer{
			config:    config,
			dial:      transport.DialContext,
			transport: transport,
		}.dialTLS
	}
	return transport, nil
}

func (c Config) dialer() func(ctx context.Context, network, address string) (net.Conn, error) {
	if c.Dial == nil {
		return redial.New(net.Dialer{Timeout: c.DialTimeout, KeepAlive: 15 * time.Second}).DialContext
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, c.DialTimeout)
		defer cancel()
		return c.Dial(ctx, network, address)
	}
}

// readRoots returns the CAs in text, or else those in file. If both are empty, it returns nil,
// which selects the system's roots.
func readRoots(file string, text []byte) (*x509.CertPool, error) {
	if len(text) > 0 {
		roots := x509.NewCertPool()
		if !roots.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("%w: the CA that was given for it is not a PEM certificate", ErrServer)
		}
		return roots, nil
	}
	if file == "" {
		return nil, nil
	}
	roots, err := textfile.ReadAuthorities(file)
	if err != nil {
		return nil, fmt.Errorf("read CA file: %w", err)
	}
	return roots, nil
}
