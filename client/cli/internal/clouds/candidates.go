package clouds

import (
	"context"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

func ObjectCandidates[T any](newKind func() kind[T]) kit.Completer {
	return func(ctx context.Context, c *client.Client, l kit.CommandLine) (kit.Candidates, error) {
		k := newKind()
		list, err := k.objects(c, kit.Each(k.parents, func(parent string) string { return l.Names[placeholder(parent)] })).List(ctx)
		return kit.CandidatesOf(list, func(object T) (string, string) { return k.metadata(&object).Name, k.metadata(&object).Description }), err
	}
}
