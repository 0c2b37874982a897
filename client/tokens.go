package client

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

const pathTokens = "/v1/tokens"

// tokenPrefix lets secret scanners find leaked tokens.
const tokenPrefix = "kst_"

// NewToken generates an access token from 32 random bytes. The token is not valid until CreateToken
// has stored it.
func NewToken() Token {
	var secret [32]byte
	_, _ = rand.Read(secret[:]) // crypto/rand.Read never fails.
	defer clear(secret[:])
	return Token(tokenPrefix + hex.EncodeToString(secret[:]))
}

// TokenGrant describes the permissions of an access token.
type TokenGrant struct {
	// Name identifies the caller in logs and audit records.
	Name string
	Role wire.TokenRole
	// Namespaces and Projects limit what the caller may access. If both are nil, the token is valid
	// for the whole cluster.
	Namespaces, Projects []string
	// Pools limit the caller to the keys of these pools.
	Pools []string
	// Cloud and User apply to a token with the role "user". Projects must then have exactly one
	// entry, and Cloud is a logical cloud in that project. If User is empty, the token acts as the
	// cloud's default user. If Cloud is empty, the token's first request for a kubeconfig selects
	// the cloud.
	Cloud, User string
	// Pod and MaxKeys limit a token with the role "pod". Namespaces must then have exactly one
	// entry, which is the pod's namespace.
	Pod     string
	MaxKeys int
	// Expires is zero for a token that never expires.
	Expires time.Time
}

func (g TokenGrant) checkLimits() error {
	if g.Role == wire.TokenRoleUser {
		return nil
	}
	limits := map[string][]string{"namespaces": g.Namespaces, "projects": g.Projects, "pools": g.Pools}
	hasValue := func(limit string) bool { return len(limits[limit]) > 0 }
	for _, limit := range wire.UnsafeLimits(hasValue) {
		if limits[limit] != nil && !hasValue(limit) {
			return fmt.Errorf(
				"%w: the list of %s is empty, so token %s would be valid for all of them: name some, or pass nil",
				ErrRequest, limit, g.Name)
		}
	}
	return nil
}

// CreateToken creates an access token in the cluster. Only its SHA-256 hash is sent. Repeating the
// call is safe. An empty, non-nil list of namespaces, projects or pools causes [ErrRequest] if the
// server would take it as unrestricted access.
func (c *Client) CreateToken(ctx context.Context, token Token, to TokenGrant) (wire.Token, error) {
	if err := to.checkLimits(); err != nil {
		return wire.Token{}, err
	}
	hash := sha256.Sum256([]byte(token))
	path := pathTokens
	if to.Role == wire.TokenRoleUser && to.Cloud != "" && len(to.Projects) == 1 {
		// Use the logical cloud's own token endpoint, which also accepts the role "operator". The
		// general one requires "admin".
		if err := checkNames(cloudNames(to.Projects[0], to.Cloud)...); err != nil {
			return wire.Token{}, err
		}
		path = cloudPath(to.Projects[0], to.Cloud) + "/tokens"
		to.Projects = nil
		to.Cloud = ""
	}
	made, err := doAs[wire.Token](ctx, c, call{method: http.MethodPost, path: path, json: wire.NewToken{
		Name: to.Name, Role: to.Role, Namespaces: to.Namespaces, Projects: to.Projects, Cloud: to.Cloud, User: to.User,
		Pod: to.Pod, MaxKeys: to.MaxKeys, Pools: to.Pools, Expires: to.Expires, Sha256: hex.EncodeToString(hash[:]),
	}})
	if err != nil {
		return made, fmt.Errorf("create token %s: %w", to.Name, err)
	}
	if made.ID != hex.EncodeToString(hash[:8]) {
		return made, fmt.Errorf("%w: the server created a different token, %q", ErrAnswer, made.ID)
	}
	return made, nil
}

// Tokens returns the access tokens of the cluster, sorted by ID.
func (c *Client) Tokens(ctx context.Context) ([]wire.Token, error) {
	return c.tokens(ctx, pathTokens)
}

// CloudTokens returns the access tokens of a logical cloud's users, sorted by ID.
func (c *Client) CloudTokens(ctx context.Context, project, cloud string) ([]wire.Token, error) {
	if err := checkNames(cloudNames(project, cloud)...); err != nil {
		return nil, err
	}
	return c.tokens(ctx, cloudPath(project, cloud)+"/tokens")
}

func (c *Client) tokens(ctx context.Context, path string) ([]wire.Token, error) {
	list, err := doAs[wire.TokenList](ctx, c, call{method: http.MethodGet, path: path, limit: maxList})
	if err != nil {
		return nil, fmt.Errorf("tokens: %w", err)
	}
	return list.Tokens, nil
}

// ExtendTokens postpones the expiry of access tokens, and returns them in the order of ids. The
// zero time means no expiry. An expired token becomes valid again, and a token that is already
// valid until then stays unchanged, so repeating the call is safe. A Problem of type not-found
// means that one of the tokens does not exist, and that none was changed.
func (c *Client) ExtendTokens(ctx context.Context, ids []string, expires time.Time) ([]wire.Token, error) {
	list, err := doAs[wire.TokenList](ctx, c, call{
		method: http.MethodPost, path: pathTokens + "/extend", limit: maxList,
		json: wire.TokenExtension{IDs: ids, Expires: expires, NeverExpires: expires.IsZero()},
	})
	if err != nil {
		return nil, fmt.Errorf("extend tokens: %w", err)
	}
	return list.Tokens, nil
}

// RevokeToken revokes an access token. A Problem of type not-found means that there is no
// such token.
func (c *Client) RevokeToken(ctx context.Context, id string) error {
	return c.revokeToken(ctx, pathTokens, id)
}

// RevokeCloudToken revokes an access token of a logical cloud's user. The role "operator" is enough
// for it, whereas [Client.RevokeToken] requires "admin".
func (c *Client) RevokeCloudToken(ctx context.Context, project, cloud, id string) error {
	if err := checkNames(cloudNames(project, cloud)...); err != nil {
		return err
	}
	return c.revokeToken(ctx, cloudPath(project, cloud)+"/tokens", id)
}

func (c *Client) revokeToken(ctx context.Context, path, id string) error {
	r, err := c.do(ctx, call{method: http.MethodDelete, path: path + "/" + url.PathEscape(id)})
	if r.uncertain && IsType(err, TypeNotFound) {
		// An earlier attempt succeeded, but its answer was lost.
		return nil
	}
	if err != nil {
		return fmt.Errorf("revoke token %s: %w", id, err)
	}
	return nil
}
