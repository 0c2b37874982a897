package duties

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"time"
)

// tryTimeout is how long a client waits for one node before it asks the next.
const tryTimeout = 3 * time.Second

// Client asks for signatures as one pod. It may be used concurrently.
type Client struct {
	urls           []string
	user, password string
	http           *http.Client
	// last is the index of the node that was asked most recently. The next request goes to that
	// node first.
	last atomic.Int32
}

// New returns a client of the signers at these URLs. The user is NAMESPACE/POD/UID, the password an
// access token. tlsConfig is nil for plain HTTP.
func New(urls []string, user, password string, tlsConfig *tls.Config) *Client {
	return &Client{urls: urls, user: user, password: password, http: &http.Client{
		Transport: &http.Transport{TLSClientConfig: tlsConfig, MaxIdleConnsPerHost: 1 << 10},
		// A signer never redirects, and no other server may get the token.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// Close closes idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Refused is the error for a signer's answer that contains no signature.
type Refused struct {
	Status  int
	Message string
}

func (r *Refused) Error() string { return fmt.Sprintf("%d: %s", r.Status, r.Message) }

// Sign returns the signature of a message in hexadecimal digits. If a node is unavailable, Sign
// asks the next one. It does not ask another node after a [*Refused] error with a status below 500.
func (c *Client) Sign(ctx context.Context, pubkey string, message []byte) (signature string, err error) {
	signature, node, err := c.SignAt(ctx, int(c.last.Load()), pubkey, message)
	c.last.Store(int32(node)) //nolint:gosec // there are few nodes
	return signature, err
}

// SignAt returns the signature of a message. It asks the nodes in turn, starting at the index
// first, until one signs or refuses. It also returns the index of the node that it asked last.
func (c *Client) SignAt(
	ctx context.Context, first int, pubkey string, message []byte,
) (signature string, node int, err error) {
	for i := range c.urls {
		node = (first + i) % len(c.urls)
		var final bool
		signature, final, err = c.try(ctx, c.urls[node], pubkey, message)
		if final {
			break
		}
	}
	return signature, node, err
}

func (c *Client) try(
	ctx context.Context, url, pubkey string, message []byte,
) (signature string, final bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	status, body, err := c.do(ctx, http.MethodPost, url+"/api/v1/eth2/sign/"+pubkey, message)
	if err != nil {
		return "", false, err
	}
	if status != http.StatusOK {
		refused := Refused{Status: status, Message: string(body)}
		// If the body is not JSON, its text remains the message.
		_ = json.Unmarshal(body, &refused)
		return "", status < http.StatusInternalServerError, &refused
	}
	var answer struct{ Signature string }
	if err := json.Unmarshal(body, &answer); err != nil {
		return "", true, fmt.Errorf("signature for %s: %w", pubkey, err)
	}
	return answer.Signature, true, nil
}

// PublicKeys returns the keys that the pod can use.
func (c *Client) PublicKeys(ctx context.Context) (keys []string, err error) {
	for _, url := range c.urls {
		var status int
		var body []byte
		status, body, err = c.do(ctx, http.MethodGet, url+"/api/v1/eth2/publicKeys", nil)
		if err != nil {
			continue
		}
		if status != http.StatusOK {
			return nil, &Refused{Status: status, Message: string(body)}
		}
		if err := json.Unmarshal(body, &keys); err != nil {
			return nil, fmt.Errorf("public keys: %w", err)
		}
		return keys, nil
	}
	return nil, err
}

func (c *Client) do(ctx context.Context, method, url string, body []byte) (status int, answer []byte, err error) {
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return 0, nil, fmt.Errorf("ask the signer: %w", err)
	}
	req.SetBasicAuth(c.user, c.password)
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Accept", "application/json")
	resp, err := c.http.Do(req)
	if err != nil {
		return 0, nil, fmt.Errorf("ask the signer: %w", err)
	}
	defer resp.Body.Close()
	answer, err = io.ReadAll(resp.Body)
	if err != nil {
		return 0, nil, fmt.Errorf("ask the signer: %w", err)
	}
	return resp.StatusCode, answer, nil
}
