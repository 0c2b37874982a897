package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/keysteward/keysteward/api/wire"
)

const pathSeal = "/v1/seal"

// Types of problems about key-encryption keys.
const (
	// TypeLastKey: the last key cannot be removed.
	TypeLastKey = "last-key"
	// TypeMembersStranded: members would stay sealed; force overrides this.
	TypeMembersStranded = "members-stranded"
	// TypeKeyRemoved: the key was removed before; force adds it again.
	TypeKeyRemoved = "key-removed"
	// TypeKeyNotHere: the leader cannot use the key.
	TypeKeyNotHere = "key-not-here"
)

// RotateSeal rotates the data key.
func (c *Client) RotateSeal(ctx context.Context) error {
	return c.changeSeal(ctx, call{method: http.MethodPost, path: pathSeal + "/rotate"})
}

// AddSealKey adds a key-encryption key, whose holder can then decrypt every secret. The
// caller confirms that it compared the ID on the machine that has the key. A Problem of
// type [TypeKeyRemoved] means that this needs force.
func (c *Client) AddSealKey(ctx context.Context, id string, force bool) error {
	return c.changeSeal(ctx, call{method: http.MethodPost, path: pathSeal + "/keys", json: wire.SealKeyID{ID: id, Force: force}})
}

// RemoveSealKey removes a key-encryption key. It still decrypts older data. A Problem of
// type [TypeMembersStranded] means that this needs force.
func (c *Client) RemoveSealKey(ctx context.Context, id string, force bool) error {
	q := call{method: http.MethodDelete, path: pathSeal + "/keys/" + url.PathEscape(id)}
	if force {
		q.query = url.Values{"force": {strconv.FormatBool(true)}}
	}
	r, err := c.do(ctx, q)
	if r.uncertain && IsType(err, TypeNotFound) { // an earlier attempt succeeded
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

// NodeSeal is the answer of one member.
type NodeSeal struct {
	// Node is the member's ID.
	Node string
	// Seal is set by [Client.Seal], Verified by [Client.VerifySeal].
	Seal     wire.Seal
	Verified []wire.SealVerified
	// Err says why there is no answer.
	Err error
}

// Seal returns the seal status and keyring of every member. The error is for the list of
// members; those of single members are in the result.
func (c *Client) Seal(ctx context.Context) ([]NodeSeal, error) {
	return eachMember(ctx, c, func(ctx context.Context, member *url.URL, of *NodeSeal) (err error) {
		of.Seal, err = askMember[wire.Seal](ctx, c, member, call{method: http.MethodGet, path: pathSeal})
		return err
	})
}

// VerifySeal tests the key-encryption keys of every member, as after a restart.
func (c *Client) VerifySeal(ctx context.Context) ([]NodeSeal, error) {
	return eachMember(ctx, c, func(ctx context.Context, member *url.URL, of *NodeSeal) error {
		v, err := askMember[wire.SealVerification](ctx, c, member, call{method: http.MethodPost, path: pathSeal + "/verify"})
		of.Verified = v.Keys
		return err
	})
}

var errNoURL = errors.New("no API URL to which credentials may be sent")

func eachMember(ctx context.Context, c *Client, do func(context.Context, *url.URL, *NodeSeal) error) ([]NodeSeal, error) {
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

// urlOf returns the base URL of a member, nil if it is not trusted.
func (c *Client) urlOf(n wire.Node) *url.URL {
	if n.API == "" {
		return nil
	}
	at, err := parseServer(n.API)
	if err != nil {
		return nil
	}
	return c.member(origin(at))
}

// askMember sends a request to one member and follows no redirect.
func askMember[T any](ctx context.Context, c *Client, member *url.URL, q call) (T, error) {
	var none T
	r, err := c.send(ctx, requestURL(member, q), q)
	if err != nil {
		return none, err
	}
	if r.status != http.StatusOK {
		return none, decodeProblem(r)
	}
	return decode[T](r)
}
