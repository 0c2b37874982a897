package signerproxy

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/reload"
	"github.com/keysteward/keysteward/node/sleep"
)

// The proxy forwards only these headers to the node and back to the validator client.
var (
	requestHeaders  = []string{"Accept", "Content-Type", "User-Agent", "X-Request-Id"}
	responseHeaders = []string{"Content-Type", "WWW-Authenticate", "Retry-After"}
)

// answer is a response whose body has been read completely.
type answer struct {
	status int
	header http.Header
	body   []byte
}

// newPost builds a POST request with a JSON body, for requests that originate in the proxy itself.
func newPost(ctx context.Context, path string, content any) (r *http.Request, body []byte, err error) {
	body, err = json.Marshal(content)
	if err != nil {
		return nil, nil, err
	}
	r, err = http.NewRequestWithContext(ctx, http.MethodPost, path, nil)
	if err != nil {
		return nil, nil, err
	}
	r.Header.Set("Content-Type", "application/json")
	return r, body, nil
}

// askInTurn is ask for the validator client's requests, whose attestations wait while the cluster is overloaded.
func (p *Proxy) askInTurn(ctx context.Context, r *http.Request, body []byte, m summary) (*answer, error) {
	if m.kind != attestationType {
		return p.ask(ctx, r, body, m)
	}
	leave, err := p.window.admit(ctx)
	if err != nil {
		return nil, err
	}
	a, err := p.ask(ctx, r, body, m)
	leave(err == nil && a.status == http.StatusOK)
	return a, err
}

// ask repeats a request until a node answers or ctx ends.
func (p *Proxy) ask(ctx context.Context, r *http.Request, body []byte, m summary) (*answer, error) {
	pauses := sleep.Backoff{First: firstPause, Max: maxPause}
	for {
		a, err := p.askAll(ctx, r, body, m)
		if err == nil {
			return a, nil
		}
		if sleep.For(ctx, pauses.Next()) != nil {
			return nil, err
		}
	}
}

// outcome is the result of asking one node.
type outcome struct {
	node   int64
	answer *answer
	err    error
}

// askAll asks each node at most once, and returns the first answer with a status below 500. It begins with the current node,
// and goes on to the next when one fails. After tryTime it asks all remaining nodes at once. It keeps waiting for the earlier
// ones too, because it cannot tell a node that hangs from one that waits for an election. Under overload, an attestation
// stays with its node for longer: see [window.patienceWith].
//
// If all answers are server errors, askAll returns the last one. If no node answered at all, it returns the errors of those
// that it asked.
func (p *Proxy) askAll(ctx context.Context, r *http.Request, body []byte, m summary) (*answer, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	first := p.current.Load()
	count := int64(len(p.nodes))
	outcomes := make(chan outcome, count)
	var asked int64
	askUpTo := func(limit int64) {
		for ; asked < min(limit, count); asked++ {
			n := (first + asked) % count
			go func() {
				a, err := p.attempt(ctx, n, r, body, m)
				outcomes <- outcome{n, a, err}
			}()
		}
	}
	askUpTo(1)
	slow := time.NewTimer(p.tryTime)
	defer slow.Stop()
	var failed *answer
	var failures error
	for finished := int64(0); finished < asked; {
		var o outcome
		select {
		case <-slow.C:
			if wait := p.window.patienceWith(first); m.kind == attestationType && wait > 0 {
				slow.Reset(wait)
			} else {
				askUpTo(count)
			}
			continue
		case o = <-outcomes:
			finished++
		}
		switch {
		case o.err != nil:
			failures = errors.Join(failures, o.err)
			if ctx.Err() != nil {
				continue // The request has ended. The next node would still get it as part of a batch.
			}
			// Send new requests to the next node from now on, even though it has not answered yet. Otherwise they would all try
			// the failed node first, for as long as an election takes.
			p.current.CompareAndSwap(o.node, (o.node+1)%count)
		case o.answer.status >= http.StatusInternalServerError:
			failed = o.answer
			p.cfg.Logger.Debug("signer failed", "signer", p.nodes[o.node].Host, "status", failed.status, "answer", string(failed.body))
		default:
			if o.node != first {
				p.switchTo(o.node, failures)
			}
			return o.answer, nil
		}
		askUpTo(asked + 1)
	}
	if failed != nil {
		return failed, nil
	}
	return nil, failures
}

// switchTo makes later requests begin with node n.
func (p *Proxy) switchTo(n int64, failures error) {
	p.current.Store(n)
	if p.announced.Swap(n) != n {
		p.cfg.Logger.Info("using another signer", "signer", p.nodes[n].Host, "failures", failures)
	}
}

func (p *Proxy) attempt(ctx context.Context, n int64, r *http.Request, body []byte, m summary) (a *answer, err error) {
	if p.mayBatch.Load() && fitsBatch(r, body, m) {
		a, err = p.batchers[n].ask(ctx, r, body, m)
	} else {
		a, err = p.askNode(ctx, p.nodes[n], r, body)
	}
	if err == nil && a.status == http.StatusOK && m.kind == attestationType {
		p.window.signedBy(n)
	}
	return a, err
}

func (p *Proxy) askNode(ctx context.Context, node *url.URL, r *http.Request, body []byte) (*answer, error) {
	target := node.JoinPath(r.URL.EscapedPath())
	target.RawQuery = r.URL.RawQuery
	//nolint:gosec // to a configured node, and only paths of the routes
	request, err := http.NewRequestWithContext(ctx, r.Method, target.String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	for _, name := range requestHeaders {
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
	if r.Method == http.MethodPost {
		p.mayBatch.Store(response.Header.Get(wire.SignerBatchHeader) != "")
	}
	text, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: read the answer: %w", node.Host, err)
	case len(text) > maxAnswer:
		return nil, fmt.Errorf("%s: the answer has more than %d bytes", node.Host, maxAnswer)
	}
	return &answer{status: response.StatusCode, header: response.Header, body: text}, nil
}

// authenticate adds the Authorization header. The token file is read at the first request, so it need not exist at startup.
// It is read again when it changes, because Kubernetes rotates the token.
func (p *Proxy) authenticate(r *http.Request) (err error) {
	header := p.authorization.Load()
	if header == nil {
		header, err = reload.Watch("token", p.cfg.Logger, p.cfg.authorization)
		if err != nil {
			return err
		}
		p.authorization.Store(header)
	}
	if value := header.Current(); value != "" {
		r.Header.Set("Authorization", value)
	}
	return nil
}

func (c Config) authorization(files *reload.Files) (_ string, err error) {
	var token client.Token
	files.Add(c.Client.TokenFile)
	if c.Client.TokenFile != "" {
		token, err = client.ReadToken(c.Client.TokenFile)
		if err != nil {
			return "", err
		}
	}
	r := http.Request{Header: http.Header{}}
	switch {
	case c.PodUID != "" && c.Pod != "":
		r.SetBasicAuth(c.Namespace+"/"+c.Pod+"/"+c.PodUID, string(token))
	case c.PodUID != "":
		r.SetBasicAuth(c.PodUID, string(token))
	case token != "":
		r.Header.Set("Authorization", "Bearer "+string(token))
	}
	return r.Header.Get("Authorization"), nil
}
