package admin

import (
	"context"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

// The functions in this file list candidates for shell completion.

func TokenCandidates(ctx context.Context, c *client.Client, _ kit.CommandLine) (kit.Candidates, error) {
	tokens, err := c.Tokens(ctx)
	return kit.CandidatesOf(tokens, func(t wire.Token) (string, string) {
		return t.ID, t.Name + ", " + string(t.Role)
	}), err
}

func MemberCandidates(ctx context.Context, c *client.Client, _ kit.CommandLine) (kit.Candidates, error) {
	cluster, err := c.Cluster(ctx)
	return kit.CandidatesOf(cluster.Nodes, func(n wire.Node) (string, string) {
		return n.ID, clusterState{Cluster: cluster}.role(n)
	}), err
}

func KEKCandidates(ctx context.Context, c *client.Client, _ kit.CommandLine) (kit.Candidates, error) {
	nodes, err := c.Seal(ctx)
	return kit.CandidatesOf(newestSealStatus(nodes).Keys, func(k wire.SealKey) (string, string) {
		return k.ID, k.Kind
	}), err
}

func ContextCandidates(a *kit.App) (kit.Candidates, error) {
	file, err := a.ReadContexts()
	if err != nil {
		return nil, err
	}
	return kit.CandidatesOf(kit.ContextNames(file), func(name string) (string, string) { return name, "" }), nil
}
