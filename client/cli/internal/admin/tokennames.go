package admin

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

var tokenID = regexp.MustCompile(`^[0-9a-f]{16}$`)

// tokenIDs resolves IDs and names of access tokens to IDs. What has the form of an ID is never taken as a name, so that
// repeating a revocation cannot hit a token that is named after the revoked one.
func tokenIDs(ctx context.Context, c *client.Client, cloud cloudName, args []string) ([]string, error) {
	if err := rejectSecrets(args); err != nil {
		return nil, err
	}
	list := sync.OnceValues(func() ([]wire.Token, error) { return cloud.tokens(ctx, c) })
	ids := slices.Clone(args)
	for i, arg := range args {
		if tokenID.MatchString(arg) {
			continue
		}
		tokens, err := list()
		if err != nil {
			return nil, err
		}
		ids[i], err = idOfName(tokens, arg)
		if err != nil {
			return nil, err
		}
	}
	return ids, nil
}

func idOfName(tokens []wire.Token, name string) (string, error) {
	var ids []string
	for _, t := range tokens {
		if t.Name == name {
			ids = append(ids, t.ID)
		}
	}
	switch len(ids) {
	case 0:
		return "", fmt.Errorf("no token has the ID or name %.80q: see keysteward tokens list", name)
	case 1:
		return ids[0], nil
	}
	return "", fmt.Errorf("%d tokens have the name %s: give one of their IDs, %s", len(ids), name, strings.Join(ids, ", "))
}

// rejectSecrets returns an error if a token was given in place of its ID.
func rejectSecrets(ids []string) error {
	if slices.ContainsFunc(ids, func(id string) bool { return strings.HasPrefix(id, "kst_") }) {
		return kit.Usagef("this is a token, not its ID: see keysteward tokens list for the ID. Revoke the token, " +
			"because others can read command lines")
	}
	return nil
}
