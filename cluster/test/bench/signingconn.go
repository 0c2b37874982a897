package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"
)

// maxIdle is how long an unused connection is kept, as in Go's HTTP client. A proxy closes it after
// three minutes.
const maxIdle = 90 * time.Second

var (
	errSignature = errors.New("no signature")
	// errUnavailable is the answer of a signer that is overloaded or has no leader. It does not
	// mean that the signer refuses the message.
	errUnavailable = fmt.Errorf("%w for now", errSignature)
)

// signerConn asks for one signature after the other. It needs less processor time than an
// http.Client, since clients run on the signer's cores here.
type signerConn struct {
	net.Conn

	in        *bufio.Reader
	request   []byte
	idleSince time.Time
}

func dialSigner(ctx context.Context, address string) (*signerConn, error) {
	var d net.Dialer
	c, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("connect to a signer: %w", err)
	}
	return &signerConn{Conn: c, in: bufio.NewReader(c)}, nil
}

func (c *signerConn) sign(d duty) error {
	c.request = fmt.Appendf(c.request[:0],
		"POST /api/v1/eth2/sign/%s HTTP/1.1\r\nHost: signer\r\nContent-Type: application/json\r\n"+
			"Accept: application/json\r\nContent-Length: %d\r\n\r\n%s", d.pubkey, len(d.message), d.message)
	if _, err := c.Write(c.request); err != nil {
		return fmt.Errorf("ask the signer: %w", err)
	}
	resp, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return fmt.Errorf("ask the signer: %w", err)
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode == http.StatusOK {
		return err
	}
	if resp.StatusCode >= http.StatusInternalServerError {
		return fmt.Errorf("%w: %s: %s", errUnavailable, resp.Status, answer)
	}
	return fmt.Errorf("%w: %s: %s", errSignature, resp.Status, answer)
}

// signerConns keeps connections open between requests, as validator clients do.
type signerConns struct {
	// fixedAddress, if set, receives the requests of all keys in place of their proxies.
	fixedAddress string

	mu   sync.Mutex
	idle map[string][]*signerConn
}

// take returns the connection that was used last, or nil if all have been idle for too long.
func (p *signerConns) take(address string) *signerConn {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, c := range slices.Backward(p.idle[address]) {
		p.idle[address] = p.idle[address][:i]
		if time.Since(c.idleSince) < maxIdle {
			return c
		}
		_ = c.Close()
	}
	return nil
}

func (p *signerConns) sign(ctx context.Context, d duty) (err error) {
	address := cmp.Or(p.fixedAddress, d.proxy)
	c := p.take(address)
	if c == nil {
		c, err = dialSigner(ctx, address)
		if err != nil {
			return err
		}
	}
	err = c.sign(d)
	if err != nil && !errors.Is(err, errSignature) {
		return errors.Join(err, c.Close())
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.idle == nil {
		p.idle = map[string][]*signerConn{}
	}
	c.idleSince = time.Now()
	p.idle[address] = append(p.idle[address], c)
	return err
}

// closeIdle closes the connections that are not in use.
func (p *signerConns) closeIdle() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, list := range p.idle {
		for _, c := range list {
			_ = c.Close()
		}
	}
	p.idle = nil
}
