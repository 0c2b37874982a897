package signerproxy

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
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

// askInTurn wraps [Proxy.ask] for the validator client's requests. While the cluster is overloaded,
// attestations first wait for a place in the congestion window.
func (p *Proxy) askInTurn(ctx context.Context, r *http.Request, body []byte, m requestSummary) (*answer, error) {
	if m.kind != attestationType {
		return p.ask(ctx, r, body, m)
	}
	release, err := p.window.admit(ctx)
	if err != nil {
		return nil, err
	}
	a, err := p.ask(ctx, r, body, m)
	release(err == nil && a.status == http.StatusOK)
	return a, err
}

// ask repeats a request until a node answers or ctx ends.
func (p *Proxy) ask(ctx context.Context, r *http.Request, body []byte, m requestSummary) (*answer, error) {
	pauses := sleep.Backoff(firstPause, maxPause)
	for {
		a, err := p.askAll(ctx, r, body, m)
		if err == nil {
			// Do not repeat the request after a gateway's error answer. A node's failure answer is
			// not retried here either.
			return a, gatewayError(r, a)
		}
		if sleep.For(ctx, pauses.NextBackOff()) != nil {
			return nil, err
		}
	}
}

// switchTo makes later requests begin with node n.
func (p *Proxy) switchTo(n int64, failures error) {
	p.current.Store(n)
	if p.announced.Swap(n) != n {
		p.cfg.Logger.Info("using another signer", "signer", p.nodes[n].Host, "failures", failures)
	}
}

func (p *Proxy) attempt(
	ctx context.Context, n int64, r *http.Request, body []byte, m requestSummary,
) (a *answer, err error) {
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
	// Honor Close only for the proxy's own requests, which have no RequestURI. A validator client's
	// "Connection: close" concerns only its connection to the proxy.
	request.Close = r.Close && r.RequestURI == ""
	// Offer to repeat the request only if there are several addresses. A single address may be a
	// load balancer, which would send each repeat to another member.
	if deadline, limited := ctx.Deadline(); limited && len(p.nodes) > 1 {
		request.Header.Set(wire.SignerRepeatHeader, strconv.FormatInt(time.Until(deadline).Milliseconds(), 10))
	}
	if err := p.authenticate(request); err != nil {
		return nil, err
	}
	response, err := p.transport.RoundTrip(request)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", node.Host, err)
	}
	defer func() { _ = response.Body.Close() }()
	p.recordCluster(slices.Index(p.nodes, node), response.Header.Get(wire.ClusterHeader))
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

// authenticate adds the Authorization header. The token file is read at the first request, so it
// need not exist at startup. It is read again when it changes, because Kubernetes rotates the
// token.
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
