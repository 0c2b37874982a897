package signerproxy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/sleep"
)

// Headers that pass in each direction.
var (
	passedOn   = []string{"Accept", "Content-Type", "User-Agent", "X-Request-Id"}
	passedBack = []string{"Content-Type", "WWW-Authenticate", "Retry-After"}
)

// answer is a complete response.
type answer struct {
	status int
	header http.Header
	body   []byte
}

// ask repeats a request until a node answers or ctx ends.
func (p *Proxy) ask(ctx context.Context, r *http.Request, body []byte) (*answer, error) {
	for pause := firstPause; ; pause = min(2*pause, maxPause) {
		a, err := p.askAll(ctx, r, body)
		if err == nil {
			return a, nil
		}
		if sleep.For(ctx, pause) != nil {
			return nil, err
		}
	}
}

// askAll returns the first answer below 500, beginning with the node that answered last, or else
// the last answer. The error has that of each node.
func (p *Proxy) askAll(ctx context.Context, r *http.Request, body []byte) (*answer, error) {
	first := p.current.Load()
	var failed *answer
	var failures error
	for i := range int64(len(p.nodes)) {
		n := (first + i) % int64(len(p.nodes))
		a, err := p.askNode(ctx, p.nodes[n], r, body)
		switch {
		case err != nil:
			failures = errors.Join(failures, err)
		case a.status >= http.StatusInternalServerError:
			failed = a
			p.cfg.Logger.Debug("signer failed", "signer", p.nodes[n].Host, "status", a.status, "answer", string(a.body))
		default:
			if i > 0 && p.current.CompareAndSwap(first, n) {
				p.cfg.Logger.Info("using another signer", "signer", p.nodes[n].Host, "failures", failures)
			}
			return a, nil
		}
	}
	if failed != nil {
		return failed, nil
	}
	return nil, failures
}

func (p *Proxy) askNode(ctx context.Context, node *url.URL, r *http.Request, body []byte) (*answer, error) {
	if len(p.nodes) > 1 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, p.tryTime)
		defer cancel()
	}
	target := node.JoinPath(r.URL.EscapedPath())
	target.RawQuery = r.URL.RawQuery
	//nolint:gosec // to a configured node, and only paths of the routes
	request, err := http.NewRequestWithContext(ctx, r.Method, target.String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	for _, name := range passedOn {
		if values := r.Header.Values(name); len(values) > 0 {
			request.Header[name] = values
		}
	}
	if err := p.authenticate(request); err != nil {
		return nil, err
	}
	response, err := p.transport.RoundTrip(request)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", node.Host, err)
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: read the answer: %w", node.Host, err)
	case len(text) > maxAnswer:
		return nil, fmt.Errorf("%s: the answer has more than %d bytes", node.Host, maxAnswer)
	}
	return &answer{status: response.StatusCode, header: response.Header, body: text}, nil
}

// authenticate adds the token, which is read each time because Kubernetes replaces it.
func (p *Proxy) authenticate(r *http.Request) error {
	var token client.Token
	if p.cfg.Client.TokenFile != "" {
		var err error
		if token, err = client.ReadToken(p.cfg.Client.TokenFile); err != nil {
			return err
		}
	}
	switch {
	case p.cfg.PodUID != "" && p.cfg.Pod != "":
		r.SetBasicAuth(p.cfg.Namespace+"/"+p.cfg.Pod+"/"+p.cfg.PodUID, string(token))
	case p.cfg.PodUID != "":
		r.SetBasicAuth(p.cfg.PodUID, string(token))
	case token != "":
		r.Header.Set("Authorization", "Bearer "+string(token))
	}
	return nil
}
