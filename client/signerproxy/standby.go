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
	// keepAliveEvery is the time between two keep-alive requests to a node. It is shorter than the
	// idle timeout of a connection.
	keepAliveEvery = 45 * time.Second
	// checkEvery is the time between two checks for closed connections.
	checkEvery = time.Second
	warmNodes  = 2
)

// keepWarm keeps authenticated connections open to the current node and to the next one, until the
// context ends. Without the second connection, the failure of a node would make all of its pods
// wait at the same time for a TLS handshake and for Kubernetes to review their tokens.
func (p *Proxy) keepWarm(ctx context.Context) {
	keepAlives := make([]keepAlive, len(p.nodes))
	for pause := time.Duration(0); sleep.For(ctx, pause) == nil; pause = checkEvery {
		order := p.clusters.order(p.current.Load())
		for _, n := range order[:min(warmNodes, len(order))] {
			if !keepAlives[n].isFresh() {
				keepAlives[n] = p.sendKeepAlive(ctx, n)
			}
		}
	}
}

// keepAlive records a keep-alive request to a node: when the node answered, and on which
// connection.
type keepAlive struct {
	at   time.Time
	conn net.Conn
}

// isFresh reports whether the keep-alive request is recent and its connection is still open. It
// detects a closed connection by setting a deadline, which fails on such a connection.
func (g keepAlive) isFresh() bool {
	return time.Since(g.at) < keepAliveEvery && g.conn.SetReadDeadline(time.Time{}) == nil
}

// sendKeepAlive sends an authenticated upcheck request to node n. It ignores errors. If a signing
// request fails for the same reason, that failure is logged.
func (p *Proxy) sendKeepAlive(ctx context.Context, n int64) (g keepAlive) {
	ctx, cancel := context.WithTimeout(ctx, p.tryTime)
	defer cancel()
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(got httptrace.GotConnInfo) { g.conn = got.Conn },
	})
	if r, err := http.NewRequestWithContext(ctx, http.MethodGet, "/upcheck?"+wire.SignerGreeting, nil); err == nil {
		if _, err := p.askNode(ctx, p.nodes[n], r, nil); err == nil {
			g.at = time.Now()
		}
	}
	return g
}
