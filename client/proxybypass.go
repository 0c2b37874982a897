package client

import (
	"net/http"
	"strings"
)

// proxyBypass repeats a request directly if a proxy that inspects TLS may have answered it in the server's place.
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
	case answer.StatusCode == http.StatusUnauthorized && hasCertificate: // It cannot pass such a proxy.
		return true
	case answer.StatusCode == http.StatusTemporaryRedirect:
		return false
	case answer.StatusCode < http.StatusMultipleChoices:
		return strings.HasPrefix(media, "text/html")
	}
	return !strings.HasPrefix(media, "application/problem+json")
}
