// Package beaconapi is the client for beacon nodes. A [Client] sends requests to one of them and
// checks its responses, and [Nodes] fails over between several. It knows nothing of the cluster's
// state.
package beaconapi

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

// MaxResponse is the maximum size of a response, in bytes. A response with 500 validators has about
// 300,000 bytes.
const MaxResponse = 8 << 20

// These are state IDs of the Beacon API.
const (
	StateHead      = "head"
	StateFinalized = "finalized"
)

// Client is a connection to one beacon node. The user, path and query of the configured URL can
// hold credentials, so errors and logs use only the fields Origin and Host.
type Client struct {
	Config  Config
	service *outside.Service
	// Origin is the scheme and the host, for use in errors.
	Origin string
	// Host is used in logs.
	Host string
	// lacksBlindedBlocks is set once the beacon node has turned out not to serve blinded blocks
	// (blocks without transactions). Later requests then ask for full blocks right away.
	lacksBlindedBlocks atomic.Bool
	// onNetwork is nil unless the last [Client.CheckNetwork] has succeeded.
	onNetwork atomic.Pointer[passedCheck]
}

// NewClient returns a client for cfg.URL without connecting. It needs no Network in cfg.
func NewClient(cfg Config) (*Client, error) {
	cfg = cfg.withDefaults()
	service, err := cfg.Services.At(cfg.URL)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	own := *cfg.HTTP
	// Redirects could lead away from the configured server.
	own.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	cfg.HTTP = &own
	return &Client{Config: cfg, service: service, Origin: service.Name, Host: service.Host}, nil
}

// ErrBusy means that the beacon node has asked for a pause.
var ErrBusy = errors.New("it is busy")

// IsRefusal reports whether the beacon node answered, but with a status other than 200.
func IsRefusal(err error) bool { return errors.As(err, new(*outside.Refusal)) }

// HasStatus reports whether the beacon node answered with one of the statuses.
func HasStatus(err error, statuses ...int) bool {
	refused, is := errors.AsType[*outside.Refusal](err)
	return is && slices.Contains(statuses, refused.Status)
}

// isUnsupported reports whether the beacon node does not provide the requested resource.
func isUnsupported(err error) bool {
	return HasStatus(err, http.StatusBadRequest, http.StatusNotFound, http.StatusMethodNotAllowed,
		http.StatusNotImplemented)
}

// Ask sends a request and decodes the response.
func Ask[T any](ctx context.Context, c *Client, method, path string, body []byte) (T, error) {
	var answer T
	data, err := c.Send(ctx, method, path, body)
	if err == nil {
		err = json.Unmarshal(data, &answer)
	}
	if err != nil {
		return answer, fmt.Errorf("request %s to beacon node %s failed: %w", path, c.Origin, err)
	}
	return answer, nil
}

// Send returns the body of a response with status 200. Unlike [Ask], it does not name the request
// in its errors.
func (c *Client) Send(ctx context.Context, method, path string, body []byte) (data []byte, err error) {
	err = c.stream(ctx, method, path, body, func(response io.Reader) (err error) {
		data, err = io.ReadAll(io.LimitReader(response, MaxResponse+1))
		if err != nil {
			return fmt.Errorf("response interrupted: %w", err)
		}
		if len(data) > MaxResponse {
			return fmt.Errorf("response longer than %d bytes", MaxResponse)
		}
		return nil
	})
	return data, err
}

// stream sends a request and passes a response with status 200 to read.
func (c *Client) stream(ctx context.Context, method, path string, body []byte, read func(io.Reader) error) error {
	ctx, cancel := context.WithTimeout(ctx, c.Config.Timeout)
	defer cancel()
	request := outside.Request{Method: method, Path: path, Body: body}
	return c.call(ctx, request, func(a outside.Answer) error { return read(a.Body) })
}

// call is [Client.stream] without a timeout.
func (c *Client) call(ctx context.Context, request outside.Request, read func(outside.Answer) error) error {
	answered := false
	err := c.service.Call(ctx, c.Config.HTTP, request, func(a outside.Answer) error {
		answered = true
		return read(a)
	})
	if err == nil || answered {
		return err
	}
	advice := outside.Advice(err, "--beacon-api")
	if refusal, ok := errors.AsType[*outside.Refusal](err); ok && refusal.Pause > 0 {
		// The refusal says nothing about this request, and may be the response to an earlier
		// request. It is not wrapped, so that no caller concludes from its status that a block is
		// missing or an endpoint is unsupported.
		return fmt.Errorf("%w: %s: %s", ErrBusy, err.Error(), advice)
	}
	if IsRefusal(err) && !HasStatus(err, http.StatusUnauthorized, http.StatusForbidden) {
		return err
	}
	return fmt.Errorf("%w: %s", err, advice)
}

// GetData sends a GET request and returns the field "data" of the response.
func GetData[T any](ctx context.Context, c *Client, path string) (T, error) {
	a, err := Ask[struct {
		Data T `json:"data"`
	}](ctx, c, http.MethodGet, path, nil)
	return a.Data, err
}
