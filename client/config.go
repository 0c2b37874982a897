package client

import (
	"context"
	"log/slog"
	"time"
)

// Config configures a [Client]. Only Servers is required.
type Config struct {
	// Servers are base URLs of some members, such as https://node-1:8443; the client
	// learns the others from them. http is accepted for loopback only.
	Servers []string
	// Token is the bearer token. At most one of Token and TokenFile is set.
	Token Token
	// TokenFile contains the bearer token. It is read for every request, because
	// projected tokens are replaced while the process runs.
	TokenFile string
	// CAFile contains the PEM certificates of the members' CAs; the system's if empty. It is
	// read again when it changes.
	CAFile string
	// CA has these certificates themselves, and overrides CAFile.
	CA []byte
	// CertFile and KeyFile contain a client certificate, with intermediate ones, and its
	// private key, PEM. Connections are replaced when they change, because short-lived ones
	// expire. They need https Servers.
	CertFile, KeyFile string
	// DialTimeout bounds connecting, and the TLS handshake: 3 s each if zero.
	DialTimeout time.Duration
	// RequestTimeout bounds one request to one server, in addition to the time for which
	// the server may hold it: 10 s if zero. If a server does not answer for 2 s, the call
	// asks the others first, unless the request must not be repeated.
	RequestTimeout time.Duration
	// RetryFor bounds a call with all its attempts: 30 s if zero; if negative, only the
	// context does.
	RetryFor time.Duration
	// BackoffMin and BackoffMax bound the pause after all servers failed, which doubles
	// each time: 100 ms and 5 s if zero.
	BackoffMin, BackoffMax time.Duration
	// Logger logs retries and redirects; it may be nil.
	Logger *slog.Logger
	// Trouble receives the reason why a call takes longer: a server that does not answer
	// for 2 s, and, each time all servers failed, the error of each. Concurrent calls call
	// it concurrently. It may be nil.
	Trouble func(error)
	// Clock is the system's if nil.
	Clock Clock
	// UserAgent is "keysteward" if empty.
	UserAgent string
}

// Clock is replaced in tests.
type Clock interface {
	// Now returns the time.
	Now() time.Time
	// Sleep returns nil after d, or the context's error when that ends first.
	Sleep(ctx context.Context, d time.Duration) error
}

func (c Config) complete() Config {
	orElse := func(value *time.Duration, standard time.Duration) {
		if *value == 0 {
			*value = standard
		}
	}
	orElse(&c.DialTimeout, 3*time.Second)
	orElse(&c.RequestTimeout, 10*time.Second)
	orElse(&c.RetryFor, 30*time.Second)
	orElse(&c.BackoffMin, 100*time.Millisecond)
	orElse(&c.BackoffMax, 5*time.Second)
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
