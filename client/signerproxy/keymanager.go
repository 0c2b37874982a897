package signerproxy

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/client"
)

const (
	remoteKeysPath = "/eth/v1/remotekeys"
	// keymanagerTimeout bounds each request to the keymanager API. It is long because some clients
	// write a file for each added key.
	keymanagerTimeout = time.Minute
)

// keymanager is the standard keymanager API of a validator client. If the client answers with an
// error status, the methods return a *statusError.
type keymanager interface {
	// list returns the client's remote keys in any order, in lower case. Neither the caller nor the
	// implementation may change the returned slice.
	list(ctx context.Context) ([]remoteKey, error)
	// listKeystores returns the keys that the client lists as keystores, in lower case. Lighthouse
	// includes its remote keys.
	listKeystores(ctx context.Context) ([]string, error)
	// add and remove fail unless they succeed for every key.
	add(ctx context.Context, keys []string) error
	remove(ctx context.Context, keys []string) error
	// getSetting returns the value that the client uses for the key, which can be the client's
	// default.
	getSetting(ctx context.Context, key string, s setting) (string, error)
	setSetting(ctx context.Context, key string, s setting, value string) error
	// deleteSetting makes the client use its default.
	deleteSetting(ctx context.Context, key string, s setting) error
	// schedule returns the client's own schedule of forks. The request is not part of the standard
	// API.
	schedule(ctx context.Context) (forkEpochs, error)
}

// statusError is a client's answer with an error status.
type statusError struct {
	status int
	reason string
}

func (e *statusError) Error() string {
	return fmt.Sprintf("the client answered %d: %.300s", e.status, e.reason)
}

// statusOf returns the status of a statusError, and 0 for any other error.
func statusOf(err error) int {
	if answer, is := errors.AsType[*statusError](err); is {
		return answer.status
	}
	return 0
}

// httpKeymanager implements keymanager.
type httpKeymanager struct {
	url    *url.URL
	signer string
	// tokenFile is read for each request, because most clients write a token when they start.
	tokenFile string
	transport *http.Transport
}

type remoteKey struct {
	Pubkey string `json:"pubkey"`
	URL    string `json:"url"`
}

func newKeymanager(cfg ShareConfig) (*httpKeymanager, error) {
	api, err := httpURL("keymanager", cfg.KeymanagerURL)
	if err != nil {
		return nil, err
	}
	k := &httpKeymanager{
		url:       api,
		signer:    cfg.SignerURL,
		tokenFile: cfg.KeymanagerTokenFile,
		transport: &http.Transport{},
	}
	if cfg.KeymanagerCAFile == "" {
		return k, nil
	}
	if api.Scheme != "https" {
		return nil, fmt.Errorf("%w: keymanager URL %q: expected https://HOST:PORT, because a CA file is given",
			client.ErrRequest, api)
	}
	k.transport.TLSClientConfig, err = trustOnly(cfg.KeymanagerCAFile, api.Hostname())
	return k, err
}

func httpURL(what, text string) (*url.URL, error) {
	u, err := url.Parse(text)
	isHTTP := err == nil && (u.Scheme == "http" || u.Scheme == "https")
	if !isHTTP || u.Host == "" {
		return nil, fmt.Errorf("%w: %s URL %q: expected http://HOST:PORT or https://HOST:PORT",
			client.ErrRequest, what, text)
	}
	return u, nil
}

// list returns all remote keys of the client. It ignores their "readonly" flag, because Prysm sets
// it for every key.
func (k *httpKeymanager) list(ctx context.Context) ([]remoteKey, error) {
	var answer struct{ Data []remoteKey }
	if err := k.call(ctx, http.MethodGet, remoteKeysPath, nil, &answer); err != nil {
		return nil, err
	}
	for i, key := range answer.Data {
		answer.Data[i].Pubkey = strings.ToLower(key.Pubkey)
	}
	return answer.Data, nil
}

func (k *httpKeymanager) add(ctx context.Context, keys []string) error {
	list := make([]remoteKey, len(keys))
	for i, key := range keys {
		list[i] = remoteKey{key, k.signer}
	}
	// The status "duplicate" counts as a failure. The keyLoader adds only keys that the client does
	// not list as remote keys, so a duplicate is a key that the client has in another form, such as
	// a local keystore or a file that it has not loaded.
	return k.change(ctx, http.MethodPost, map[string]any{"remote_keys": list}, keys, "imported")
}

func (k *httpKeymanager) remove(ctx context.Context, keys []string) error {
	// Nimbus answers "not_found" if the key's file is already deleted, but still unloads the key.
	return k.change(ctx, http.MethodDelete, map[string]any{"pubkeys": keys}, keys, "deleted", "not_found")
}

const duplicateAdvice = "if the client has a keystore for this key, stop the client, because the key can be " +
	"slashed. If the client is Nimbus and its remote_keystore.json was written after Nimbus started, delete " +
	"that file or restart Nimbus"

func (k *httpKeymanager) change(
	ctx context.Context, method string, body any, keys []string, successes ...string,
) error {
	var answer struct {
		Data []struct{ Status, Message string }
	}
	if err := k.call(ctx, method, remoteKeysPath, body, &answer); err != nil {
		return err
	}
	if len(answer.Data) != len(keys) {
		return fmt.Errorf("%s %s: the client answered for %d of %d keys",
			method, remoteKeysPath, len(answer.Data), len(keys))
	}
	for i, result := range answer.Data {
		status := strings.ToLower(result.Status)
		if slices.Contains(successes, status) {
			continue
		}
		if status == "duplicate" {
			result.Message = duplicateAdvice
		}
		return fmt.Errorf("key %s was not %s: the client answered %.20q: %.300s",
			keys[i], successes[0], result.Status, result.Message)
	}
	return nil
}

func settingPath(key string, s setting) string {
	return "/eth/v1/validator/" + key + "/" + settingNames[s].route
}

var errNoValue = errors.New("the client's answer has no value")

// isNotJSON recognizes Prysm's answer to a route that it lacks: 200, with nothing or its web page.
func isNotJSON(err error) bool {
	_, is := errors.AsType[*json.SyntaxError](err)
	return is
}

func (k *httpKeymanager) getSetting(ctx context.Context, key string, s setting) (string, error) {
	var answer struct{ Data map[string]any }
	err := k.call(ctx, http.MethodGet, settingPath(key, s), nil, &answer)
	if err != nil && !isNotJSON(err) {
		return "", err
	}
	if s == builders && answer.Data != nil {
		text, err := json.Marshal(answer.Data)
		return string(text), err
	}
	value, found := answer.Data[settingNames[s].field].(string)
	if !found {
		return "", fmt.Errorf("GET %s: %w", settingPath(key, s), errNoValue)
	}
	return value, nil
}

func (k *httpKeymanager) setSetting(ctx context.Context, key string, s setting, value string) error {
	var body any = map[string]string{settingNames[s].field: value}
	if s == builders {
		body = json.RawMessage(value)
	}
	return k.call(ctx, http.MethodPost, settingPath(key, s), body, nil)
}

func (k *httpKeymanager) deleteSetting(ctx context.Context, key string, s setting) error {
	return k.call(ctx, http.MethodDelete, settingPath(key, s), nil, nil)
}

func (k *httpKeymanager) call(ctx context.Context, method, path string, body, answer any) error {
	token, err := ReadKeymanagerToken(k.tokenFile)
	if err != nil {
		return fmt.Errorf("read the keymanager token (most clients write it when they start): %w", err)
	}
	var content []byte
	if body != nil {
		content, err = json.Marshal(body)
		if err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, keymanagerTimeout)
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
	if untrusted, is := errors.AsType[*tls.CertificateVerificationError](err); is {
		return fmt.Errorf("the certificate of the client's keymanager API at %s is not trusted: %w: "+
			"give that certificate or its CA as --keymanager-ca-file", k.url.Host, untrusted.Err)
	}
	if err != nil {
		return fmt.Errorf("the client's keymanager API at %s does not answer: %w", k.url.Host, err)
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(io.LimitReader(response.Body, 2*maxAnswer))
	switch status := response.StatusCode; {
	case err != nil:
	case status >= http.StatusMultipleChoices:
		// Redact the token, because a client may quote it in its answer, and /readyz shows that
		// answer.
		reason := strings.Join(strings.Fields(parseReason(text)), " ")
		reason = strings.ReplaceAll(reason, string(token), token.String())
		err = &statusError{status, cmp.Or(reason, http.StatusText(status))}
		// Add the hint about the token only for remoteKeysPath. For a setting such as the fee
		// recipient, 401 and 403 can also mean that the client's own configuration file sets the
		// value.
		if path == remoteKeysPath && (status == http.StatusUnauthorized || status == http.StatusForbidden) {
			err = fmt.Errorf(
				"%w (if the client rejects the keymanager token in %s, "+
					"give the client's own token file as --keymanager-token-file)",
				err, k.tokenFile)
		}
	case answer != nil:
		err = json.Unmarshal(text, answer)
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", method, path, err)
	}
	return nil
}
