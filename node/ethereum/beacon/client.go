package beacon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync/atomic"

	"github.com/keysteward/keysteward/node/outside"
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
	cfg     Config
	service *outside.Service
	// url is the scheme and the host, for use in errors.
	url string
	// host is used in logs.
	host string
	// lacksBlindedBlocks is set once the beacon node has turned out not to serve blinded blocks (blocks without transactions).
	// Later requests then ask for full blocks right away.
	lacksBlindedBlocks atomic.Bool
}

func newClient(cfg Config) (*client, error) {
	service, err := cfg.Services.At(cfg.URL)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	own := *cfg.HTTP
	// Redirects could lead to another server than the configured one.
	own.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	cfg.HTTP = &own
	return &client{cfg: cfg, service: service, url: service.Name, host: service.Host}, nil
}

// errBusy means that the beacon node has asked for a pause.
var errBusy = errors.New("it is busy")

// isRefusal reports whether the beacon node answered, but with another status than 200.
func isRefusal(err error) bool { return errors.As(err, new(*outside.Refusal)) }

// hasStatus reports whether the beacon node answered with one of the statuses.
func hasStatus(err error, statuses ...int) bool {
	refused, is := errors.AsType[*outside.Refusal](err)
	return is && slices.Contains(statuses, refused.Status)
}

// isUnsupported reports whether the beacon node does not provide the requested resource.
func isUnsupported(err error) bool {
	return hasStatus(err, http.StatusBadRequest, http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotImplemented)
}

// rejectsKeys reports whether a request with fewer keys can succeed after this error.
func rejectsKeys(err error) bool {
	return hasStatus(err, http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusRequestURITooLong,
		http.StatusUnprocessableEntity, http.StatusInternalServerError)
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
	answered := false
	err := c.service.Call(ctx, c.cfg.HTTP, outside.Request{Method: method, Path: path, Body: body}, func(a outside.Answer) error {
		answered = true
		return read(a.Body)
	})
	if err == nil || answered {
		return err
	}
	advice := outside.Advice(err, "--beacon-api")
	if refusal, ok := errors.AsType[*outside.Refusal](err); ok && refusal.Pause > 0 {
		// The refusal says nothing about this request, and may be that of an earlier one. It is not wrapped, so that no caller
		// concludes from its status that a block is missing or an endpoint is unsupported.
		return fmt.Errorf("%w: %s: %s", errBusy, err.Error(), advice)
	}
	if isRefusal(err) && !hasStatus(err, http.StatusUnauthorized, http.StatusForbidden) {
		return err
	}
	return fmt.Errorf("%w: %s", err, advice)
}
