package keys

import (
	"context"
	"errors"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

func KeyCandidates(ctx context.Context, c *client.Client, l kit.CommandLine) (kit.Candidates, error) {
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
		return k.Pubkey, string(k.State) + " " + holder(k)
	}), err
}

func PodCandidates(pick func(wire.Allocation, kit.CommandLine) (name string, ok bool)) kit.Completer {
	return func(ctx context.Context, c *client.Client, l kit.CommandLine) (kit.Candidates, error) {
		list, err := c.Assignments(ctx, wire.ConsistencyStale)
		found := kit.Candidates{}
		keys := map[string]int{}
		for _, a := range list.Assignments {
			if name, ok := pick(a, l); ok {
				keys[name] += len(a.Keys)
				found[name] = format.Plural(keys[name], "key")
			}
		}
		return found, err
	}
}
