package cli

import (
	"context"
	"errors"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
)

// candidates are names for completion, with their descriptions.
type candidates map[string]string

// commandLine is what the user has typed before the Tab key.
type commandLine struct {
	word  string
	names map[string]string // by subject
}

type completer func(context.Context, *client.Client, commandLine) (candidates, error)

var completers = map[string]completer{
	"PUBLICKEY": keyCandidates, "TOKEN": tokenCandidates, "NODE": memberCandidates, "KEK": kekCandidates,
	"NAMESPACE": podCandidates(func(a wire.Allocation, _ commandLine) (string, bool) { return a.Namespace, true }),
	"POD": podCandidates(func(a wire.Allocation, l commandLine) (string, bool) {
		return a.Pod, l.allows("NAMESPACE", a.Namespace)
	}),
	"UID": podCandidates(func(a wire.Allocation, l commandLine) (string, bool) {
		return a.PodUID, l.allows("NAMESPACE", a.Namespace) && l.names["POD"] == a.Pod
	}),
	"PROJECT": objectCandidates(projectKind), "PROVIDER": objectCandidates(providerKind), "CLUSTER": objectCandidates(kubernetesClusterKind),
	"CLOUD": objectCandidates(cloudKind), "REFERENCE": objectCandidates(referenceKind), "PERMISSION": objectCandidates(permissionKind),
	"QUOTA": objectCandidates(quotaKind), "KV": objectCandidates(keyValuesKind),
}

func (l commandLine) allows(subject, name string) bool {
	return l.names[subject] == "" || l.names[subject] == name
}

func candidatesOf[T any](list []T, of func(T) (name, description string)) candidates {
	found := make(candidates, len(list))
	for _, one := range list {
		name, description := of(one)
		found[name] = description
	}
	return found
}

func keyCandidates(ctx context.Context, c *client.Client, l commandLine) (candidates, error) {
	digits := strings.TrimPrefix(strings.TrimPrefix(l.word, "0"), "x")
	if strings.Trim(digits, "0123456789abcdef") != "" {
		return nil, nil
	}
	keys, more, err := keysWithPrefix(ctx, c, digits)
	if more { // the shell would insert the digits that only these keys share
		return nil, errors.New("too many keys: type 0x and more digits")
	}
	return candidatesOf(keys, func(k wire.Key) (string, string) { return k.Pubkey, string(k.State) + " " + holder(k) }), err
}

func tokenCandidates(ctx context.Context, c *client.Client, _ commandLine) (candidates, error) {
	tokens, err := c.Tokens(ctx)
	return candidatesOf(tokens, func(t wire.Token) (string, string) { return t.ID, t.Name + ", " + string(t.Role) }), err
}

func memberCandidates(ctx context.Context, c *client.Client, _ commandLine) (candidates, error) {
	cluster, err := c.Cluster(ctx)
	return candidatesOf(cluster.Nodes, func(n wire.Node) (string, string) { return n.ID, clusterState{Cluster: cluster}.role(n) }), err
}

func kekCandidates(ctx context.Context, c *client.Client, _ commandLine) (candidates, error) {
	nodes, err := c.Seal(ctx)
	return candidatesOf(newest(nodes).Keys, func(k wire.SealKey) (string, string) { return k.ID, k.Kind }), err
}

func podCandidates(pick func(wire.Allocation, commandLine) (name string, ok bool)) completer {
	return func(ctx context.Context, c *client.Client, l commandLine) (candidates, error) {
		list, err := c.Assignments(ctx, wire.ConsistencyStale)
		found, keys := candidates{}, map[string]int{}
		for _, a := range list.Assignments {
			if name, ok := pick(a, l); ok {
				keys[name] += len(a.Keys)
				found[name] = plural(keys[name], "key")
			}
		}
		return found, err
	}
}

func objectCandidates[T any](newKind func() kind[T]) completer {
	return func(ctx context.Context, c *client.Client, l commandLine) (candidates, error) {
		k := newKind()
		list, err := k.objects(c, each(k.parents, func(parent string) string { return l.names[placeholder(parent)] })).List(ctx)
		return candidatesOf(list, func(object T) (string, string) { return k.metadata(&object).Name, k.metadata(&object).Description }), err
	}
}

func (a *app) contextCandidates() (candidates, error) {
	file, err := a.readContexts()
	if err != nil {
		return nil, err
	}
	return candidatesOf(contextNames(file), func(name string) (string, string) { return name, "" }), nil
}
