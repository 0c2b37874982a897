package operation

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/naming"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/failpoint"
)

var tokenIDPattern = regexp.MustCompile(`^[0-9a-f]{16}$`)

const tokenIDForm = "expected 16 hex digits, as in the list of tokens"

func (s *Service) listTokens(c *httpserver.Call) (httpserver.Answer, error) {
	list := wire.TokenList{Tokens: []wire.Token{}}
	for t := range c.View.Tokens("") {
		list.Tokens = append(list.Tokens, listedToken(c, t))
	}
	return httpserver.OK(list), nil
}

func listedToken(c *httpserver.Call, t *fsmpb.Token) wire.Token {
	w := tokenOf(t)
	w.LastUsed = c.LastUse(t.GetId()).UTC().Truncate(time.Second)
	return w
}

// createToken stores a new access token. The request contains only the token's hash, not the token.
func (s *Service) createToken(c *httpserver.Call, body wire.NewToken) (httpserver.Answer, error) {
	hash, err := hex.DecodeString(body.Sha256)
	if err != nil || len(hash) != sha256.Size {
		return httpserver.Answer{}, problem.BadField("sha256",
			"expected %d hex digits, the SHA-256 of the token", 2*sha256.Size)
	}
	if !access.TokenName.MatchString(body.Name) {
		return httpserver.Answer{}, problem.BadField("name", "expected 1 to 128 of A-Z a-z 0-9 . _ : @ / -")
	}
	if !body.Role.Valid() {
		return httpserver.Answer{}, problem.BadField("role",
			"%s must be admin, operator, auditor, viewer, user or pod", problem.Quote(string(body.Role)))
	}
	if err := access.CheckLimits(body.Namespaces, body.Projects, body.Pools); err != nil {
		return httpserver.Answer{}, err
	}
	if err := cmp.Or(checkUserToken(body), checkPodToken(body)); err != nil {
		return httpserver.Answer{}, err
	}
	for _, pool := range body.Pools {
		if pool != fsm.DefaultPool && c.Node().View().Pool(pool) == nil {
			return httpserver.Answer{}, problem.BadField("pools",
				"pool %s does not exist: see keysteward pools list", pool)
		}
	}
	token := &fsmpb.Token{
		Name:       body.Name,
		Role:       string(body.Role),
		Namespaces: body.Namespaces,
		Projects:   body.Projects,
		Pools:      body.Pools,
		Sha256:     hash,
		Allowance:  sharedAllowance(c),
		Cloud:      body.Cloud,
		User:       body.User,
		Pod:        body.Pod,
		MaxKeys:    uint32(body.MaxKeys), //nolint:gosec // checked
	}
	token.ExpiresWallMs, err = expiryWallMs(body.Expires)
	if err != nil {
		return httpserver.Answer{}, err
	}
	return answerToken(c, fsmpb.NewCommand(&fsmpb.CreateToken{Token: token}))
}

// expiryWallMs checks a requested expiry and converts it for a command. The zero time, which means
// no expiry, becomes 0.
func expiryWallMs(expires time.Time) (int64, error) {
	switch {
	case expires.IsZero():
		return 0, nil
	case !expires.After(failpoint.Now()):
		return 0, problem.BadField("expires", "%s is in the past by the clock of this node",
			expires.UTC().Format(time.RFC3339))
	}
	return expires.UnixMilli(), nil
}

// extendTokens postpones the expiry of tokens. Only admins without limits may call it. Such an
// admin may even extend its own token, because it could just as well create a new token with any
// expiry.
func (s *Service) extendTokens(c *httpserver.Call, body wire.TokenExtension) (httpserver.Answer, error) {
	switch {
	case len(body.IDs) == 0 || len(body.IDs) > fsm.MaxTokens:
		return httpserver.Answer{}, problem.BadField("ids", "%d entries: expected 1 to %d",
			len(body.IDs), fsm.MaxTokens)
	case slices.ContainsFunc(body.IDs, func(id string) bool { return !tokenIDPattern.MatchString(id) }):
		return httpserver.Answer{}, problem.BadField("ids", tokenIDForm)
	case body.Expires.IsZero() != body.NeverExpires:
		return httpserver.Answer{}, problem.BadField("expires", "specify either expires or neverExpires")
	}
	expires, err := expiryWallMs(body.Expires)
	if err != nil {
		return httpserver.Answer{}, err
	}
	extend := &fsmpb.ExtendTokens{Ids: body.IDs, ExpiresWallMs: expires}
	tokens, err := httpserver.ProposeFor[[]*fsmpb.Token](c, fsmpb.NewCommand(extend))
	var list wire.TokenList
	for _, t := range tokens {
		list.Tokens = append(list.Tokens, tokenOf(t))
	}
	return httpserver.OK(list), err
}

// checkPodToken validates the fields of a new token that are required for the role "pod" and
// forbidden for other roles.
func checkPodToken(body wire.NewToken) error {
	switch {
	case body.Role != wire.TokenRolePod && (body.Pod != "" || body.MaxKeys != 0):
		return problem.BadField("pod", "pod and maxKeys are allowed only with the role pod")
	case body.Role != wire.TokenRolePod:
		return nil
	case len(body.Namespaces) != 1 || len(body.Projects) > 0:
		return problem.BadField("namespaces", "the role pod needs exactly one namespace, and no projects")
	case body.MaxKeys < 1 || body.MaxKeys > fsm.MaxKeysPerPod:
		return problem.BadField("maxKeys", "%d is not between 1 and %d", body.MaxKeys, fsm.MaxKeysPerPod)
	}
	return naming.CheckPod(body.Namespaces[0], body.Pod)
}

func (s *Service) revokeToken(c *httpserver.Call) (httpserver.Answer, error) {
	id, err := pathTokenID(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	return c.Change(fsmpb.NewCommand(&fsmpb.RevokeToken{Id: id}))
}

// confirmToken reactivates a token that a restore has suspended.
func (s *Service) confirmToken(c *httpserver.Call) (httpserver.Answer, error) {
	id, err := pathTokenID(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	return answerToken(c, fsmpb.NewCommand(&fsmpb.ConfirmToken{Id: id}))
}

// answerToken proposes a command and answers with the stored token.
func answerToken(c *httpserver.Call, cmd *fsmpb.Command) (httpserver.Answer, error) {
	t, err := httpserver.ProposeFor[*fsmpb.Token](c, cmd)
	return httpserver.OK(tokenOf(t)), err
}

func pathTokenID(c *httpserver.Call) (string, error) {
	id := c.Param("id")
	if !tokenIDPattern.MatchString(id) {
		return "", problem.BadField("id", tokenIDForm)
	}
	return id, nil
}

func tokenOf(t *fsmpb.Token) wire.Token {
	expires := httpserver.Time(t.GetExpiresWallMs())
	return wire.Token{
		ID:         t.GetId(),
		Name:       t.GetName(),
		Role:       wire.TokenRole(t.GetRole()),
		Namespaces: t.GetNamespaces(),
		Projects:   t.GetProjects(),
		Pools:      t.GetPools(),
		Cloud:      t.GetCloud(),
		User:       t.GetUser(),
		Created:    httpserver.Time(t.GetCreatedWallMs()),
		CreatedBy:  t.GetCreatedBy(),
		Extended:   httpserver.Time(t.GetExtendedWallMs()),
		Expires:    expires,
		Expired:    !expires.IsZero() && !failpoint.Now().Before(expires),
		Suspended:  t.GetSuspended(),
		Revoked:    t.GetRevoked(),
		Pod:        t.GetPod(),
		MaxKeys:    int(t.GetMaxKeys()),
	}
}
