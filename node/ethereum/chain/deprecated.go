package chain

import (
	"context"
	"errors"
	"fmt"
	"net/url"

	"github.com/ethereum/go-ethereum/rpc"
)

// Dial returns a client for the address, without connecting.
//
// Deprecated: Use [NewClient], which can share headers and a rate limit with other callers.
func Dial(_ context.Context, address string) (*Client, error) { return NewClient(nil, address) }

// Close does nothing, because a client's connections belong to the default transport of net/http.
//
// Deprecated: A client need not be closed.
func (*Client) Close() {}

// Close does nothing, like [Client.Close].
//
// Deprecated: Clients need not be closed.
func (*Clients) Close() {}

// WithoutURL removes the URL, which can hold credentials, from an error of net/http or of
// go-ethereum's RPC client.
//
// Deprecated: The errors of [Client] contain no credentials. For other errors, use Service.Explain
// of package outside.
func WithoutURL(err error) error {
	if failed, is := errors.AsType[*url.Error](err); is {
		return failed.Err
	}
	if refused, is := errors.AsType[rpc.HTTPError](err); is {
		return fmt.Errorf("HTTP status %s", refused.Status)
	}
	return err
}
