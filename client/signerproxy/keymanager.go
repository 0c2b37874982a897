package signerproxy

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/keysteward/keysteward/client"
)

const (
	remoteKeysPath = "/eth/v1/remotekeys"
	// changeTime bounds each request to the keymanager API. It is long because some clients write a file for each added key.
	changeTime = time.Minute
)

// keymanager calls the standard keymanager API of a validator client.
type keymanager struct {
	url, signer *url.URL
	// tokenFile is read for each request, because most clients write a token when they start.
	tokenFile string
	transport *http.Transport
}

type remoteKey struct {
	Pubkey string `json:"pubkey"`
	URL    string `json:"url"`
}

func newKeymanager(cfg ShareConfig) (*keymanager, error) {
	k := &keymanager{tokenFile: cfg.KeymanagerTokenFile, transport: &http.Transport{}}
	var err error
	k.url, err = httpURL("keymanager", cfg.KeymanagerURL)
	if err != nil {
		return nil, err
	}
	k.signer, err = httpURL("signer", cfg.SignerURL)
	return k, err
}

func httpURL(what, text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, fmt.Errorf("%w: %s URL %q: expected http://HOST:PORT or https://HOST:PORT", client.ErrRequest, what, text)
	}
	return u, nil
}

// list returns the signer URL of each remote key, by public key. It ignores the field readonly, which Prysm sets for all keys.
func (k *keymanager) list(ctx context.Context) (map[string]string, error) {
	var answer struct{ Data []remoteKey }
	if err := k.call(ctx, http.MethodGet, remoteKeysPath, nil, &answer); err != nil {
		return nil, err
	}
	signers := make(map[string]string, len(answer.Data))
	for _, key := range answer.Data {
		signers[strings.ToLower(key.Pubkey)] = key.URL
	}
	return signers, nil
}

// isProxy reports whether a signer URL points to this proxy. It compares only the host and the port, because Prysm reports
// the URL from its command line instead of the URL with which the key was added.
func (k *keymanager) isProxy(signer string) bool {
	u, err := url.Parse(signer)
	if err != nil || u.Port() != k.signer.Port() {
		return false
	}
	loopback := func(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }
	return strings.EqualFold(u.Hostname(), k.signer.Hostname()) || loopback(u.Hostname()) && loopback(k.signer.Hostname())
}

func (k *keymanager) add(ctx context.Context, keys []string) error {
	list := make([]remoteKey, len(keys))
	for i, key := range keys {
		list[i] = remoteKey{key, k.signer.String()}
	}
	// The status "duplicate" counts as a failure. The loader adds only keys that the client does not list as remote keys, so a
	// duplicate is a key that the client has in another form, such as a local keystore.
	return k.change(ctx, http.MethodPost, map[string]any{"remote_keys": list}, keys, "imported")
}

func (k *keymanager) remove(ctx context.Context, keys []string) error {
	return k.change(ctx, http.MethodDelete, map[string]any{"pubkeys": keys}, keys, "deleted")
}

func (k *keymanager) change(ctx context.Context, method string, body any, keys []string, success string) error {
	var answer struct {
		Data []struct{ Status, Message string }
	}
	if err := k.call(ctx, method, remoteKeysPath, body, &answer); err != nil {
		return err
	}
	if len(answer.Data) != len(keys) {
		return fmt.Errorf("%s %s: the client answered for %d of %d keys", method, remoteKeysPath, len(answer.Data), len(keys))
	}
	for i, result := range answer.Data {
		if !strings.EqualFold(result.Status, success) {
			return fmt.Errorf("key %s was not %s: the client answered %.20q: %.300s", keys[i], success, result.Status, result.Message)
		}
	}
	return nil
}

func (k *keymanager) setFeeRecipient(ctx context.Context, key, address string) error {
	return k.call(ctx, http.MethodPost, "/eth/v1/validator/"+key+"/feerecipient", map[string]string{"ethaddress": address}, nil)
}

func (k *keymanager) setGasLimit(ctx context.Context, key string, limit int64) error {
	body := map[string]string{"gas_limit": strconv.FormatInt(limit, 10)}
	return k.call(ctx, http.MethodPost, "/eth/v1/validator/"+key+"/gas_limit", body, nil)
}

func (k *keymanager) call(ctx context.Context, method, path string, body, answer any) error {
	token, err := client.ReadToken(k.tokenFile)
	if err != nil {
		return fmt.Errorf("read the keymanager token, which most clients write when they start: %w", err)
	}
	var content []byte
	if body != nil {
		content, err = json.Marshal(body)
		if err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, changeTime)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, k.url.JoinPath(path).String(), bytes.NewReader(content))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+string(token))
	request.Header.Set("Accept", "application/json")
	if body != nil {
		request.Header.Set("Content-Type", "application/json")
	}
	response, err := k.transport.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("the client's keymanager API at %s does not answer: %w", k.url.Host, err)
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(io.LimitReader(response.Body, 2*maxAnswer))
	switch status := response.StatusCode; {
	case err != nil:
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		return fmt.Errorf("the client refuses the keymanager token in %s with status %d: name the client's own token file", k.tokenFile, status)
	case status >= http.StatusMultipleChoices:
		err = fmt.Errorf("the client answered %d: %.300s", status, reasonIn(text))
	case answer != nil:
		err = json.Unmarshal(text, answer)
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", method, path, err)
	}
	return nil
}
