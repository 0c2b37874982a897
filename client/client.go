package client

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/keysteward/keysteward/node/reload"
	"github.com/keysteward/keysteward/node/textfile"
)

// Client calls the API of one cluster. It is safe for concurrent use. Close it.
type Client struct {
	config  Config
	servers []*url.URL // configured ones
	// transport, unlike an http.Client, follows no redirects and keeps no cookies.
	transport   Transport
	silentAfter time.Duration // silentAfter, except in tests

	mu      sync.Mutex
	members []*url.URL      // from an answer of a configured server
	leader  *url.URL        // that answered last; nil after a failure
	cluster string          // its ID, once known
	fences  map[podID]int64 // highest fencing token seen
}

type podID struct{ namespace, pod, uid string }

// New checks a configuration and returns a client. It sends nothing. Errors about servers
// and tokens wrap ErrServer and ErrToken.
func New(config Config) (*Client, error) {
	c := &Client{config: config.complete(), silentAfter: silentAfter, fences: map[podID]int64{}}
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
	// CloseIdleConnections is that of [http.Transport].
	CloseIdleConnections()
}

// Open checks a configuration and returns its servers with a transport, for requests that [Client] does not know. It
// sends nothing. When CAFile, CertFile or KeyFile change, the transport makes new connections with them.
func (c Config) Open() (servers []*url.URL, _ Transport, err error) {
	transport, err := reload.NewTransport("CA and client certificate", c.Logger, func(files *reload.Files) (reload.Transport, error) {
		files.Add(c.CAFile, c.CertFile, c.KeyFile)
		_, transport, err := c.Connect()
		return transport, err
	})
	if err == nil {
		servers, err = c.parseServers()
	}
	return servers, transport, err
}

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

// Connect is [Config.Open] for a short use: the transport keeps the CAs and connections that it has.
func (c Config) Connect() ([]*url.URL, *http.Transport, error) {
	c = c.complete()
	servers, err := c.parseServers()
	if err != nil {
		return nil, nil, err
	}
	if c.Token != "" && c.TokenFile != "" {
		return nil, nil, fmt.Errorf("%w: both a token and a token file are given", ErrToken)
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

// newTransport uses no proxy, which would learn where keys come from.
func newTransport(config Config) (*http.Transport, error) {
	roots, err := readRoots(config.CAFile, config.CA)
	if err != nil {
		return nil, err
	}
	secure := &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: roots}
	if config.CertFile != "" {
		secure.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			pair, err := readCertificate(config.CertFile, config.KeyFile)
			return &pair, err
		}
	}
	dialer := &net.Dialer{Timeout: config.DialTimeout, KeepAlive: 15 * time.Second}
	return &http.Transport{
		DialContext:         dialer.DialContext,
		TLSClientConfig:     secure,
		TLSHandshakeTimeout: config.DialTimeout,
		ForceAttemptHTTP2:   true,
		// Detects a dead server while it holds a request.
		HTTP2:                  &http.HTTP2Config{SendPingTimeout: 5 * time.Second, PingTimeout: 5 * time.Second},
		MaxIdleConnsPerHost:    64,
		ExpectContinueTimeout:  5 * time.Second,
		IdleConnTimeout:        time.Minute,
		MaxResponseHeaderBytes: 64 << 10,
	}, nil
}

// readRoots returns nil, which means the system's roots, without a file or text.
func readRoots(file string, text []byte) (*x509.CertPool, error) {
	if len(text) > 0 {
		roots := x509.NewCertPool()
		if !roots.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("%w: its CA is not a certificate in PEM", ErrServer)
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
