package beaconapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
)

const (
	// MaxBlock limits the size of a response with a block, in bytes.
	MaxBlock = 64 << 20
	// maxListBytes limits the size of a streamed list. A pending deposit takes about 450 bytes.
	maxListBytes = 1 << 30
)

// ErrNoData means that a response lacks its list. A missing list must not be treated as an empty
// list.
var ErrNoData = errors.New("the response has no list named data")

// ReadList streams the list in a response, and passes every element to the callback. It returns the
// fork name from the response's field "version". After an error, the caller must discard the
// elements that it has received.
func ReadList[T any](ctx context.Context, c *Client, path string, each func(T) error) (fork string, err error) {
	var optimistic *bool
	listed := false
	err = c.Read(ctx, path, maxListBytes, func(in *json.Decoder) error {
		return decodeEach(in, '{', func() error {
			switch name, err := in.Token(); {
			case err != nil:
				return err
			case name == "execution_optimistic":
				return in.Decode(&optimistic)
			case name == "version":
				return in.Decode(&fork)
			case name != "data":
				return in.Decode(new(json.RawMessage))
			}
			listed = true
			return decodeEach(in, '[', func() error {
				var element T
				if err := in.Decode(&element); err != nil {
					return err
				}
				return each(element)
			})
		})
	})
	switch {
	case err != nil:
		return "", err
	case !listed:
		return "", fmt.Errorf("request %s to beacon node %s failed: %w", path, c.Origin, ErrNoData)
	}
	return fork, CheckVerified(optimistic)
}

// decodeEach reads an object or array to its end, and calls element for each of its elements.
func decodeEach(in *json.Decoder, opening json.Delim, element func() error) error {
	if token, err := in.Token(); err != nil || token != opening {
		return ErrNoData
	}
	for in.More() {
		if err := element(); err != nil {
			return err
		}
	}
	_, err := in.Token()
	return err
}

// Read decodes a response that is too long to keep in memory. The error wraps errors.ErrUnsupported
// if the beacon node does not provide the requested resource.
func (c *Client) Read(ctx context.Context, path string, limit int64, decode func(*json.Decoder) error) error {
	err := c.stream(ctx, http.MethodGet, path, nil, func(body io.Reader) error {
		return decode(json.NewDecoder(io.LimitReader(body, limit)))
	})
	if isUnsupported(err) {
		err = fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
	}
	if err != nil {
		return fmt.Errorf("request %s to beacon node %s failed: %w", path, c.Origin, err)
	}
	return nil
}
