package cli

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/internal/cloudfile"
)

const cloudsHelp = `Manage logical clouds. A logical cloud is a namespace in several Kubernetes clusters. Its
users get a kubeconfig for each of them.

  keysteward clouds clusters register acme eu --kubeconfig admin.kubeconfig --create-account
  keysteward apply -f cloud.yaml
  keysteward kubeconfig get shop web --user alice --out alice.kubeconfig

Or, without a file:

  keysteward clouds projects create shop
  keysteward clouds create shop web --namespace web --user alice
  keysteward clouds references add shop web eu --provider acme --cluster eu
  keysteward clouds permissions add shop web pods --resources pods --verbs get,list,watch
  keysteward clouds instantiate shop web --wait
  keysteward kubeconfig get shop web eu --merge
  kubectl --context alice@eu get pods

Changes of an instantiated cloud reach its clusters with --update, or with
keysteward clouds update.

` + exitHelp

func (a *app) cloudsCommand() *cobra.Command {
	projects, providers, clouds := projectKind(), providerKind(), cloudKind()
	commands := []*cobra.Command{
		group("projects", "Manage projects", projects.commands(a, func() fields[wire.Project] { return noFields[wire.Project]{} })...),
		group("providers", "Manage cluster providers", providers.commands(a, func() fields[wire.ClusterProvider] { return &rsyncFlags{} })...),
		a.kubernetesClustersCommand(),
		clouds.listCommand(a), clouds.getCommand(a), clouds.createCommand(a, &cloudFields{}),
		clouds.updateCommand(a, "change", &cloudFields{}), clouds.deleteCommand(a),
		group("references", "Manage cluster references", referenceKind().commands(a, func() fields[wire.ClusterReference] { return &referenceFields{} })...),
		group("permissions", "Manage user permissions", permissionKind().commands(a, func() fields[wire.UserPermission] { return &permissionFields{} })...),
		group("quotas", "Manage cluster quotas", quotaKind().commands(a, func() fields[wire.ClusterQuota] { return &quotaFields{} })...),
		group("kv", "Manage key-values", keyValuesKind().commands(a, func() fields[wire.KeyValues] { return &keyValuesFields{} })...),
	}
	commands = slices.Concat(commands, a.subjectCommands(), a.actionCommands())
	g := group("clouds", "Manage logical clouds", append(commands, a.cloudStatusCommand(), a.importEMCOCommand())...)
	g.Long = cloudsHelp
	return g
}

func describedColumns[T any](metadata func(*T) *wire.ObjectMetadata, between ...column[T]) []column[T] {
	columns := []column[T]{{"NAME", func(t T) any { return metadata(&t).Name }}}
	columns = append(columns, between...)
	return append(columns, column[T]{"DESCRIPTION", func(t T) any { return metadata(&t).Description }})
}

func projectKind() kind[wire.Project] {
	metadata := func(p *wire.Project) *wire.ObjectMetadata { return &p.Metadata }
	return kind[wire.Project]{
		one: "project", verb: "create", past: "created", metadata: metadata, columns: describedColumns(metadata),
		examples: "  keysteward clouds projects create shop --description 'the web shop'",
		objects:  func(c *client.Client, _ []string) objects[wire.Project] { return c.Projects() },
	}
}

func providerKind() kind[wire.ClusterProvider] {
	metadata := func(p *wire.ClusterProvider) *wire.ObjectMetadata { return &p.Metadata }
	return kind[wire.ClusterProvider]{
		one: "cluster provider", verb: "create", past: "created", metadata: metadata, columns: append(describedColumns(metadata), rsyncColumn()),
		examples: `  keysteward clouds providers create acme
  keysteward clouds providers create edge --via-rsync rsync.emco:9031 --etcd-endpoints emco-etcd.emco:2379`,
		objects: func(c *client.Client, _ []string) objects[wire.ClusterProvider] {
			return providerObjects{client.Editable[wire.ClusterProvider]{Objects: c.ClusterProviders()}}
		},
	}
}

func cloudKind() kind[wire.LogicalCloud] {
	metadata := func(l *wire.LogicalCloud) *wire.ObjectMetadata { return &l.Metadata }
	return kind[wire.LogicalCloud]{
		one: "logical cloud", parents: []string{"project"}, verb: "create", past: "created; apply it to its clusters with keysteward clouds instantiate", metadata: metadata,
		planned: true, filter: cloudFilter,
		document: func(ctx context.Context, c *client.Client, p []string, l wire.LogicalCloud) (any, error) {
			return cloudfile.Export(ctx, c, p[0], l)
		},
		examples: `  keysteward clouds create shop web --namespace web --user alice
  keysteward clouds create shop web --namespace web --user alice --label team=web --key-algorithm Ed25519 --expiration 90d`,
		columns: describedColumns(metadata,
			column[wire.LogicalCloud]{"STATE", func(l wire.LogicalCloud) any { return l.Status.State }},
			column[wire.LogicalCloud]{"NAMESPACE", func(l wire.LogicalCloud) any { return l.Spec.Namespace }},
			column[wire.LogicalCloud]{"USER", func(l wire.LogicalCloud) any { return subjectsText(cloudfile.Users(l.Spec), l.Spec.Groups) }},
			column[wire.LogicalCloud]{"KEY", func(l wire.LogicalCloud) any { return l.Spec.KeyAlgorithm }},
			column[wire.LogicalCloud]{"EXPIRATION", func(l wire.LogicalCloud) any { return expiration(l.Spec.ExpirationSeconds) }},
			column[wire.LogicalCloud]{"LABELS", func(l wire.LogicalCloud) any { return pairs(l.Spec.Labels) }},
			column[wire.LogicalCloud]{"ROLES", func(l wire.LogicalCloud) any { return strings.Join(each(l.Spec.ClusterRoles, grantText), ",") }},
		),
		objects: func(c *client.Client, p []string) objects[wire.LogicalCloud] {
			return c.LogicalClouds(p[0])
		},
	}
}

func cloudFilter(l *listing, cmd *cobra.Command) func(wire.LogicalCloud) bool {
	l.byState(l.byNamespace(cmd), each([]wire.CloudState{
		wire.CloudStateCreated, wire.CloudStateInstantiating, wire.CloudStateInstantiated, wire.CloudStateInstantiateFailed,
		wire.CloudStateTerminating, wire.CloudStateTerminated, wire.CloudStateTerminateFailed,
	}, func(s wire.CloudState) string { return string(s) }))
	return func(c wire.LogicalCloud) bool {
		return !l.hasState(string(c.Status.State)) || !l.inNamespace(c.Spec.Namespace)
	}
}

func expiration(seconds int64) string {
	if seconds == 0 {
		return "default"
	}
	return (time.Duration(seconds) * time.Second).String()
}

// pairs returns sorted pairs, such as a=1,b=2.
func pairs(of map[string]string) string {
	var texts []string
	for key, value := range of {
		texts = append(texts, key+"="+value)
	}
	slices.Sort(texts)
	return strings.Join(texts, ",")
}
