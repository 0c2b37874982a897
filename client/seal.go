package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/keysteward/keysteward/api/wire"
)

const pathSeal = "/v1/seal"

// These are the types of problems about key-encryption keys.
const (
	// TypeLastKey means that the key cannot be removed, because it is the last one.
	TypeLastKey = "last-key"
	// TypeMembersStranded means that some members would be left without a usable key-encryption
	// key. The argument force overrides this check.
	TypeMembersStranded = "members-stranded"
	// TypeKeyRemoved means that the key was removed earlier. It can be added again with force.
	TypeKeyRemoved = "key-removed"
	// TypeKeyNotHere means that the leader cannot use the key.
	TypeKeyNotHere = "key-not-here"
)

// RotateSeal rotates the data key.
func (c *Client) RotateSeal(ctx context.Context) error {
	return c.changeSeal(ctx, call{method: http.MethodPost, path: pathSeal + "/rotate"})
}

// AddSealKey adds a key-encryption key. Anyone who has that key can then decrypt every secret. By
// calling this method, the caller confirms that it has checked the key's ID on the machine that has
// the key. A Problem of type [TypeKeyRemoved] means that the key can be added only with force.
func (c *Client) AddSealKey(ctx context.Context, id string, force bool) error {
	return c.changeSeal(ctx, call{
		method: http.MethodPost,
		path:   pathSeal + "/keys",
		json:   wire.SealKeyID{ID: id, Force: force},
	})
}

// RemoveSealKey removes a key-encryption key. The removed key can still decrypt data from before
// its removal. A Problem of type [TypeMembersStranded] means that the key can be removed only with
// force.
func (c *Client) RemoveSealKey(ctx context.Context, id string, force bool) error {
	q := call{method: http.MethodDelete, path: pathSeal + "/keys/" + url.PathEscape(id)}
	if force {
		q.query = url.Values{"force": {strconv.FormatBool(true)}}
	}
	r, err := c.do(ctx, q)
	if r.uncertain && IsType(err, TypeNotFound) {
		// An earlier attempt succeeded, but its answer was lost.
		return nil
	}
	if err != nil {
		return fmt.Errorf("seal: %w", err)
	}
	return nil
}

func (c *Client) changeSeal(ctx context.Context, q call) error {
	if _, err := c.do(ctx, q); err != nil {
		return fmt.Errorf("seal: %w", err)
	}
	return nil
}

// NodeSeal is one member's answer to [Client.Seal] or [Client.VerifySeal].
type NodeSeal struct {
	// Node is the member's ID.
	Node string
	// Seal is set by [Client.Seal], and Verified is set by [Client.VerifySeal].
	Seal     wire.Seal
	Verified []wire.SealVerified
	// Err says why there is no answer.
	Err error
}

// Seal returns the seal status and keyring of every member. It returns an error only if it cannot
// list the members. The errors of individual members are in the result.
func (c *Client) Seal(ctx context.Context) ([]NodeSeal, error) {
	return eachMember(ctx, c, func(ctx context.Context, member *url.URL, result *NodeSeal) (err error) {
		result.Seal, err = askMember[wire.Seal](ctx, c, member, call{method: http.MethodGet, path: pathSeal})
		return err
	})
}

// SealKeys returns the key-encryption keys, as known to the first server that answers. It asks each
// server once, and waits at most two seconds for it.
func (c *Client) SealKeys(ctx context.Context) ([]wire.SealKey, error) {
	var failure error
	for _, server := range c.candidates() {
		limited, cancel := context.WithTimeout(ctx, optionalTimeout)
		status, err := askMember[wire.Seal](limited, c, server, call{method: http.MethodGet, path: pathSeal})
		cancel()
		if err == nil {
			return status.Keys, nil
		}
		failure = cmp.Or(failure, err)
	}
	return nil, fmt.Errorf("read the key-encryption keys: %w", failure)
}

// VerifySeal makes every member test its key-encryption keys in the way that it would use them
// after a restart.
func (c *Client) VerifySeal(ctx context.Context) ([]NodeSeal, error) {
	return eachMember(ctx, c, func(ctx context.Context, member *url.URL, result *NodeSeal) error {
		v, err := askMember[wire.SealVerification](ctx, c, member,
			call{method: http.MethodPost, path: pathSeal + "/verify"})
		result.Verified = v.Keys
		return err
	})
}

var errNoURL = errors.New("the member has no API URL that is safe to send credentials to")

func eachMember(
	ctx context.Context, c *Client, do func(context.Context, *url.URL, *NodeSeal) error,
) ([]NodeSeal, error) {
	cluster, err := c.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	list := make([]NodeSeal, len(cluster.Nodes))
	for i, n := range cluster.Nodes {
		list[i] = NodeSeal{Node: n.ID, Err: errNoURL}
		if member := c.urlOf(n); member != nil {
			list[i].Err = do(ctx, member, &list[i])
		}
	}
	return list, nil
}

// urlOf returns the base URL of a member, or nil if that URL is not trusted.
func (c *Client) urlOf(n wire.Node) *url.URL {
	if n.API == "" {
		return nil
	}
	at, err := parseServer(n.API)
	if err != nil {
		return nil
	}
	return c.trustedServer(origin(at))
}

// askMember sends a request to one member and follows no redirect.
func askMember[T any](ctx context.Context, c *Client, member *url.URL, q call) (T, error) {
	ctx, cancel := c.limitWait(ctx, 0)
	defer cancel()
	var none T
	r, err := c.send(ctx, requestURL(member, q), q)
	if err != nil {
		return none, err
	}
	if r.status != http.StatusOK {
		return none, c.decodeProblem(r)
	}
	return decode[T](r)
}
