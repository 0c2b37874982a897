package beacon

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"
)

// maxResponse is the maximum size of a response, in bytes. A response with 500 validators has about 300,000 bytes.
const maxResponse = 8 << 20

// These are state IDs of the Beacon API.
const (
	stateHead      = "head"
	stateFinalized = "finalized"
)

// client is a connection to one beacon node. The user, path and query of the configured URL can hold credentials, so errors
// and logs use only the fields url and host.
type client struct {
	cfg Config
	// url is the scheme and the host, for use in errors.
	url string
	// host is used in logs.
	host string
	// lacksBlindedBlocks is set once the beacon node has turned out not to serve blinded blocks (blocks without transactions).
	// Later requests then ask for full blocks right away.
	lacksBlindedBlocks atomic.Bool
}

func newClient(cfg Config) (*client, error) {
	u, err := url.Parse(cfg.URL)
	if err != nil {
		return nil, fmt.Errorf("%w: invalid URL", ErrConfig)
	}
	own := *cfg.HTTP
	// Redirects could lead to another server than the configured one.
	own.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	cfg.HTTP = &own
	return &client{cfg: cfg, url: u.Scheme + "://" + u.Host, host: u.Host}, nil
}

// statusError is a response with another status than 200.
type statusError struct {
	status  int
	message string
}

// Error implements error.
func (e *statusError) Error() string {
	return fmt.Sprintf("HTTP status %d: %s", e.status, e.message)
}

// isRefusal reports whether the beacon node answered, but with another status than 200.
func isRefusal(err error) bool { return errors.As(err, new(*statusError)) }

// hasStatus reports whether the beacon node answered with one of the statuses.
func hasStatus(err error, statuses ...int) bool {
	refused, is := errors.AsType[*statusError](err)
	return is && slices.Contains(statuses, refused.status)
}

// isUnsupported reports whether the beacon node does not provide the requested resource.
func isUnsupported(err error) bool {
	return hasStatus(err, http.StatusBadRequest, http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotImplemented)
}

// rejectsKeys reports whether a request with fewer keys can succeed after this error.
func rejectsKeys(err error) bool {
	e := (*statusError)(nil)
	if !errors.As(err, &e) {
		return false
	}
	switch e.status {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusRequestURITooLong,
		http.StatusUnprocessableEntity, http.StatusInternalServerError:
		return true
	}
	return false
}

// validators reads validators by public key or index. The response may omit requested validators, and may contain others.
func (c *client) validators(ctx context.Context, state string, ids []string) (validatorsAnswer, error) {
	body, err := json.Marshal(struct {
		IDs []string `json:"ids"`
	}{ids})
	if err != nil {
		return validatorsAnswer{}, fmt.Errorf("encode %d public keys: %w", len(ids), err)
	}
	return ask[validatorsAnswer](ctx, c, http.MethodPost, "/eth/v1/beacon/states/"+state+"/validators", body)
}

// ask sends a request and decodes the response.
func ask[T any](ctx context.Context, c *client, method, path string, body []byte) (T, error) {
	var answer T
	data, err := c.send(ctx, method, path, body)
	if err == nil {
		err = json.Unmarshal(data, &answer)
	}
	if err != nil {
		return answer, fmt.Errorf("request %s to beacon node %s failed: %w", path, c.url, err)
	}
	return answer, nil
}

func (c *client) send(ctx context.Context, method, path string, body []byte) (data []byte, err error) {
	err = c.stream(ctx, method, path, body, func(response io.Reader) (err error) {
		data, err = io.ReadAll(io.LimitReader(response, maxResponse+1))
		if err != nil {
			return fmt.Errorf("response interrupted: %w", err)
		}
		if len(data) > maxResponse {
			return fmt.Errorf("response longer than %d bytes", maxResponse)
		}
		return nil
	})
	return data, err
}

// stream sends a request and passes a response with status 200 to read.
func (c *client) stream(ctx context.Context, method, path string, body []byte, read func(io.Reader) error) error {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, c.cfg.URL+path, bytes.NewReader(body))
	if err != nil {
		return withoutURL(err)
	}
	request.Header.Set("Accept", "application/json")
	if body != nil {
		request.Header.Set("Content-Type", "application/json")
	}
	response, err := c.cfg.HTTP.Do(request)
	if err != nil {
		return fmt.Errorf("%w: check that it is running and that --beacon-api is correct", withoutURL(err))
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		// A read error is ignored, because the status is the error to report.
		data, _ := io.ReadAll(io.LimitReader(response.Body, maxResponse))
		return &statusError{status: response.StatusCode, message: message(data)}
	}
	return read(response.Body)
}

// message returns the error message of a response, shortened for the log.
func message(data []byte) string {
	var response struct {
		Message string `json:"message"`
	}
	if json.Unmarshal(data, &response) != nil || response.Message == "" {
		return "no message"
	}
	const limit = 200
	return fmt.Sprintf("%.*q", limit, response.Message)
}

// withoutURL removes the URL, which can hold credentials, from an error of net/http.
func withoutURL(err error) error {
	if u := (*url.Error)(nil); errors.As(err, &u) {
		return u.Err
	}
	return err
}
