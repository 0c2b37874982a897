package client

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"time"
)

// Config configures a [Client]. Only Servers is required.
type Config struct {
	// Servers are the base URLs of some members, such as https://node-1:8200. The client learns the
	// other members from them. Plain http is accepted for loopback addresses only.
	Servers []string
	// Token is the bearer token. At most one of Token, TokenFile and TokenFunc is set.
	Token Token
	// TokenFile is the path of a file with the bearer token. The file is read for every request,
	// because Kubernetes replaces projected tokens while the process runs.
	TokenFile string
	// TokenFunc returns the bearer token. It is called for every request, also concurrently, so it
	// should cache the token. Its context ends after RequestTimeout at the latest. An error ends the
	// call, whose error then wraps both it and ErrToken.
	TokenFunc func(ctx context.Context) (Token, error)
	// CAFile is the path of a file with the PEM certificates of the members' CAs. The file is read
	// again when it changes. By default, the system's CAs are used.
	CAFile string
	// CA contains the PEM certificates of the members' CAs directly. It overrides CAFile.
	CA []byte
	// CertFile contains a client certificate with its intermediate certificates, and KeyFile its
	// private key, both in PEM. The client replaces its connections when the files change, because
	// short-lived certificates expire. A client certificate requires that all Servers use https.
	CertFile, KeyFile string
	// Certificate and Key contain a client certificate and its private key directly, in PEM. They
	// override CertFile and KeyFile.
	Certificate, Key []byte
	// Dial opens the connections to the servers, for example through a tunnel. TLS runs over the
	// connection that it returns. If Dial is nil, the client connects directly over TCP.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Proxy returns the HTTP or SOCKS proxy for an https server, or nil for none. If the proxy
	// fails, needs more than a second, or sends its own answer instead of the server's, the client
	// also connects directly. By default the client uses no proxy, and ignores the proxy settings
	// of the environment.
	Proxy func(server *url.URL) (*url.URL, error)
	// WrapTransport wraps the client's transport, for example to trace or count requests. It is
	// called once. The wrapper sees every attempt, with its token. It must pass the request and its
	// context on to next, and must neither repeat a request nor follow a redirect.
	WrapTransport func(next http.RoundTripper) http.RoundTripper
	// DialTimeout is the timeout for the TCP connection, and again for the TLS handshake. The
	// default is 3 s.
	DialTimeout time.Duration
	// RequestTimeout is the timeout of one request to one server. The default is 10 s. A
	// long-polling request gets its wait time in addition. If a request is safe to repeat, the
	// client first gives each server only 2 s to answer, and allows the full timeout on later
	// attempts. Later calls ask a server that was silent last.
	RequestTimeout time.Duration
	// RetryFor bounds a call with all its attempts. The default is 30 s. If it is negative, only
	// the context ends the call.
	RetryFor time.Duration
	// WaitTimeout acts like a context deadline on each wait of the client. A wait is one request
	// with all its attempts, or the wait for a cloud or a kubeconfig. WaitTimeout limits neither a
	// series of requests nor a transfer that is making progress. 0 means no limit.
	WaitTimeout time.Duration
	// BackoffMin and BackoffMax bound the pause after all servers have failed. The pause doubles
	// each time. The defaults are 100 ms and 5 s.
	BackoffMin, BackoffMax time.Duration
	// Logger logs retries and redirects; it may be nil.
	Logger *slog.Logger
	// Trouble is an optional callback that receives the reasons why a call is delayed. It is called
	// when a server does not answer for 2 s. It also gets the joined errors after each round of
	// attempts in which all servers failed. [Client.Follow] also reports a server that it leaves
	// because it is silent or has no leader. Trouble must be safe for concurrent use if calls run
	// concurrently.
	Trouble func(error)
	// Clock defaults to the system clock.
	Clock Clock
	// UserAgent defaults to "keysteward".
	UserAgent string
}

// Clock is the client's source of time, which tests can replace.
type Clock interface {
	// Now returns the time.
	Now() time.Time
	// Sleep returns nil after d, or the context's error if the context ends first.
	Sleep(ctx context.Context, d time.Duration) error
}

func (c Config) withDefaults() Config {
	setDefault := func(value *time.Duration, standard time.Duration) {
		if *value == 0 {
			*value = standard
		}
	}
	setDefault(&c.DialTimeout, 3*time.Second)
	setDefault(&c.RequestTimeout, 10*time.Second)
	setDefault(&c.RetryFor, 30*time.Second)
	setDefault(&c.BackoffMin, 100*time.Millisecond)
	setDefault(&c.BackoffMax, 5*time.Second)
	c.BackoffMax = max(c.BackoffMax, c.BackoffMin)
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Clock == nil {
		c.Clock = systemClock{}
	}
	if c.UserAgent == "" {
		c.UserAgent = "keysteward"
	}
	return c
}

type systemClock struct{}

func (systemClock) Now() time.Time { return time.Now() }

func (systemClock) Sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return ctx.Err()
	case <-ctx.Done():
		return ctx.Err()
	}
}
