package pods

import (
	"context"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

func Candidates(pick func(wire.Allocation, kit.CommandLine) (name string, ok bool)) kit.Completer {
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
