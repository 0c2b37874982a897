package keyarg

import (
	"context"
	"errors"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

func Candidates(ctx context.Context, c *client.Client, l kit.CommandLine) (kit.Candidates, error) {
	digits := strings.TrimPrefix(strings.TrimPrefix(l.Word, "0"), "x")
	if strings.Trim(digits, "0123456789abcdef") != "" {
		return nil, nil
	}
	keys, more, err := keysWithPrefix(ctx, c, digits)
	if more {
		// Suggest nothing if the list is incomplete. The shell would fill in the common prefix of
		// the listed keys, and that prefix could exclude other matching keys.
		return nil, errors.New("too many keys match: type more digits of the public key, starting with 0x")
	}
	return kit.CandidatesOf(keys, func(k wire.Key) (string, string) {
		return k.Pubkey, string(k.State) + " " + kit.HolderOf(k)
	}), err
}
