package client

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"golang.org/x/net/proxy"
)

const (
	// proxyHeadStart is how long only the proxy is tried. It is shorter than silentAfter, so a
	// hanging proxy does not make a request fail.
	proxyHeadStart = time.Second
	// proxySteps counts the steps of a connection through a proxy: TCP, the tunnel and TLS. The
	// connection's timeout is proxySteps times DialTimeout.
	proxySteps     = 3
	maxProxyAnswer = 64 << 10
)

var proxyPorts = map[string]string{"http": "80", "https": "443", "socks5": "1080", "socks5h": "1080"}

type dialFunc func(ctx context.Context, network, address string) (net.Conn, error)

func (d dialFunc) Dial(network, address string) (net.Conn, error) {
	return d(context.Background(), network, address)
}

func (d dialFunc) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return d(ctx, network, address)
}

// proxyDialer opens TLS connections through [Config.Proxy], or directly if that fails. The
// handshake is part of each attempt, because a proxy can accept a tunnel that leads nowhere, or
// answer with a certificate of its own.
type proxyDialer struct {
	config    Config
	dial      dialFunc
	transport *http.Transport
}

type dialResult struct {
	conn net.Conn
	err  error
}

func (d proxyDialer) dialTLS(ctx context.Context, _, address string) (net.Conn, error) {
	via, err := d.config.Proxy(&url.URL{Scheme: "https", Host: address})
	if err != nil || via == nil {
		return d.connect(ctx, nil, address)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var proxied, direct dialResult
	proxyDone := d.connectInBackground(ctx, via, address)
	var directDone <-chan dialResult
	headStart := time.NewTimer(proxyHeadStart)
	defer headStart.Stop()
	for proxied.err == nil || direct.err == nil {
		select {
		case proxied = <-proxyDone:
		case direct = <-directDone:
		case <-headStart.C:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if conn := cmp.Or(proxied.conn, direct.conn); conn != nil {
			return conn, nil
		}
		if directDone == nil {
			directDone = d.connectInBackground(ctx, nil, address)
		}
	}
	// Wrap the proxy's error only if it is a certificate error, which says something about the
	// server. The proxy's other errors must not affect the decision to retry.
	if _, ok := errors.AsType[*tls.CertificateVerificationError](proxied.err); ok {
		return nil, fmt.Errorf(
			"connect through the proxy %s: %w; connect directly: %w",
			via.Host,
			proxied.err,
			direct.err,
		)
	}
	return nil, fmt.Errorf(
		"connect through the proxy %s: %s; connect directly: %w",
		via.Host,
		proxied.err.Error(),
		direct.err,
	)
}

// connectInBackground connects in the background. If the context ends before the caller has
// received the connection, it closes the connection.
func (d proxyDialer) connectInBackground(ctx context.Context, via *url.URL, address string) <-chan dialResult {
	done := make(chan dialResult)
	go func() {
		conn, err := d.connect(ctx, via, address)
		select {
		case done <- dialResult{conn, err}:
		case <-ctx.Done():
			if err == nil {
				_ = conn.Close()
			}
		}
	}()
	return done
}

// connect connects directly if via is nil.
func (d proxyDialer) connect(ctx context.Context, via *url.URL, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, proxySteps*d.config.DialTimeout)
	defer cancel()
	conn, err := d.open(ctx, via, address)
	if err != nil {
		return nil, err
	}
	settings := d.transport.TLSClientConfig.Clone()
	settings.ServerName, _, _ = net.SplitHostPort(address)
	secure := tls.Client(conn, settings)
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return secure, nil
}

func (d proxyDialer) open(ctx context.Context, via *url.URL, address string) (net.Conn, error) {
	if via == nil {
		return d.dial(ctx, "tcp", address)
	}
	if proxyPorts[via.Scheme] == "" {
		return nil, fmt.Errorf("unknown scheme %q: expected http, https or socks5", via.Scheme)
	}
	if via.Scheme != "http" && via.Scheme != "https" {
		return d.openSOCKS(ctx, via, address)
	}
	conn, err := d.dial(ctx, "tcp", net.JoinHostPort(via.Hostname(), cmp.Or(via.Port(), proxyPorts[via.Scheme])))
	if err != nil {
		return nil, err
	}
	if via.Scheme == "https" {
		conn = tls.Client(conn, &tls.Config{ServerName: via.Hostname(), MinVersion: tls.VersionTLS12})
	}
	if err := requestTunnel(ctx, conn, via, address); err != nil {
		_ = conn.Close()
		return nil, cmp.Or(ctx.Err(), err)
	}
	return conn, nil
}

func (d proxyDialer) openSOCKS(ctx context.Context, via *url.URL, address string) (net.Conn, error) {
	socks, err := proxy.FromURL(via, d.dial)
	if err != nil {
		return nil, err
	}
	withContext, ok := socks.(proxy.ContextDialer)
	if !ok {
		return nil, errors.New("the SOCKS dialer does not support timeouts")
	}
	return withContext.DialContext(ctx, "tcp", address)
}

func requestTunnel(ctx context.Context, conn net.Conn, via *url.URL, address string) error {
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	request := &http.Request{
		Method: http.MethodConnect,
		URL:    &url.URL{Opaque: address},
		Host:   address,
		Header: http.Header{},
	}
	if via.User != nil {
		password, _ := via.User.Password()
		request.Header.Set("Proxy-Authorization",
			"Basic "+base64.StdEncoding.EncodeToString([]byte(via.User.Username()+":"+password)))
	}
	if err := request.Write(conn); err != nil {
		return err
	}
	// The buffered reader cannot consume bytes of the tunnel, because a TLS server sends nothing
	// before its client does.
	//nolint:bodyclose // it is the tunnel
	answer, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxProxyAnswer)), request)
	if err != nil {
		return err
	}
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d %s", answer.StatusCode, http.StatusText(answer.StatusCode))
	}
	return nil
}

// proxyBypass repeats a request directly if a proxy that inspects TLS may have answered it in the
// server's place.
type proxyBypass struct {
	config          Config
	proxied, direct *http.Transport
}

func (c Config) connectWithBypass() (Transport, error) {
	_, proxied, err := c.Connect()
	if err != nil || c.Proxy == nil {
		return proxied, err
	}
	bypass := &proxyBypass{config: c, proxied: proxied}
	c.Proxy = nil
	_, bypass.direct, err = c.Connect()
	return bypass, err
}

func (b *proxyBypass) CloseIdleConnections() {
	b.proxied.CloseIdleConnections()
	b.direct.CloseIdleConnections()
}

func (b *proxyBypass) RoundTrip(request *http.Request) (*http.Response, error) {
	answer, err := b.proxied.RoundTrip(request)
	if err != nil || !b.mayBeFromProxy(request, answer) {
		return answer, err
	}
	direct := b.repeatDirectly(request)
	if direct == nil {
		return answer, nil
	}
	_ = answer.Body.Close()
	return direct, nil
}

// repeatDirectly returns nil if it gets no answer.
func (b *proxyBypass) repeatDirectly(request *http.Request) *http.Response {
	again := request.Clone(request.Context())
	if request.Body != nil && request.Body != http.NoBody {
		if request.GetBody == nil {
			return nil
		}
		body, err := request.GetBody()
		if err != nil {
			return nil
		}
		again.Body = body
	}
	answer, err := b.direct.RoundTrip(again)
	if err != nil {
		return nil
	}
	return answer
}

func (b *proxyBypass) mayBeFromProxy(request *http.Request, answer *http.Response) bool {
	if via, _ := b.config.Proxy(request.URL); via == nil || request.URL.Scheme != "https" {
		return false
	}
	media := answer.Header.Get("Content-Type")
	hasCertificate := b.config.CertFile != "" || len(b.config.Certificate) > 0
	switch {
	case answer.StatusCode == http.StatusUnauthorized && hasCertificate:
		// A client certificate cannot pass a proxy that inspects TLS.
		return true
	case answer.StatusCode == http.StatusTemporaryRedirect:
		return false
	case answer.StatusCode < http.StatusMultipleChoices:
		return strings.HasPrefix(media, "text/html")
	}
	return !strings.HasPrefix(media, "application/problem+json")
}
