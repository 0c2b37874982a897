package signerproxy

import (
	"context"
	"net"
	"net/http"
	"net/http/httptrace"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// greetEvery is shorter than the time for which an unused connection is kept.
	greetEvery = 45 * time.Second
	// checkEvery is the time until a lost connection is replaced.
	checkEvery = time.Second
)

// standBy keeps a connection to the node in use and to the next one, and shows them the token, until the context ends. Otherwise
// the death of a node would make all of its pods wait at once, for a TLS handshake and for Kubernetes to review their tokens.
func (p *Proxy) standBy(ctx context.Context) {
	greetings := make([]greeting, len(p.nodes))
	for pause := time.Duration(0); sleep.For(ctx, pause) == nil; pause = checkEvery {
		current := p.current.Load()
		for i := range int64(2) {
			if n := (current + i) % int64(len(p.nodes)); !greetings[n].holds() {
				greetings[n] = p.greet(ctx, n)
			}
		}
	}
}

// greeting is an answered request, and the connection that it took.
type greeting struct {
	at   time.Time
	conn net.Conn
}

// holds reports whether the greeting is recent and its connection is open. Setting a deadline fails on a closed connection.
func (g greeting) holds() bool {
	return time.Since(g.at) < greetEvery && g.conn.SetReadDeadline(time.Time{}) == nil
}

// greet ignores errors. Signing requests that fail for the same reason log them.
func (p *Proxy) greet(ctx context.Context, n int64) (g greeting) {
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) { g.conn = got.Conn }})
	if r, err := http.NewRequestWithContext(ctx, http.MethodGet, "/upcheck?"+wire.SignerGreeting, nil); err == nil {
		if _, err := p.attempt(ctx, n, r, nil, false); err == nil {
			g.at = time.Now()
		}
	}
	return g
}
