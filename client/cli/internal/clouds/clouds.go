package clouds

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/internal/cloudfile"
)

const cloudsHelp = `Manage logical clouds. A logical cloud is a namespace in several Kubernetes clusters. Its
users get a kubeconfig for each of them.

  keysteward clouds clusters register acme eu --kubeconfig admin.kubeconfig --create-account
  keysteward apply -f cloud.yaml
  keysteward kubeconfig get shop web --user alice --out alice.kubeconfig

Or, without a file:

  keysteward clouds projects create shop
  keysteward clouds create shop web --namespace web --user alice --keep-namespace
  keysteward clouds references add shop web eu --provider acme --cluster eu
  keysteward clouds permissions add shop web pods --resources pods --verbs get,list,watch
  keysteward clouds instantiate shop web --wait
  keysteward kubeconfig get shop web eu --merge
  kubectl --context alice@eu get pods

Changes of an instantiated cloud reach its clusters with --update, or with
keysteward clouds update.

` + kit.ExitHelp

func CloudsCommand(a *kit.App) *cobra.Command {
	projects := ProjectKind()
	providers := ProviderKind()
	clouds := CloudKind()
	commands := []*cobra.Command{
		kit.Group("projects", "Manage projects", projects.commands(a, func() objectFlags[wire.Project] {
			return noFields[wire.Project]{}
		})...),
		kit.Group("providers", "Manage cluster providers",
			providers.commands(a, func() objectFlags[wire.ClusterProvider] { return &rsyncFlags{} })...),
		kubernetesClustersCommand(a),
		clouds.listCommand(a), clouds.getCommand(a), clouds.createCommand(a, &cloudFields{}),
		clouds.updateCommand(a, "change", &cloudFields{}), clouds.deleteCommand(a),
		kit.Group("references", "Manage cluster references",
			ReferenceKind().commands(a, func() objectFlags[wire.ClusterReference] { return &referenceFields{} })...),
		kit.Group("permissions", "Manage user permissions",
			PermissionKind().commands(a, func() objectFlags[wire.UserPermission] { return &permissionFields{} })...),
		kit.Group("quotas", "Manage cluster quotas", QuotaKind().commands(a,
			func() objectFlags[wire.ClusterQuota] { return &quotaFields{} })...),
		kit.Group("kv", "Manage key-values", KeyValuesKind().commands(a, func() objectFlags[wire.KeyValues] {
			return &keyValuesFields{}
		})...),
	}
	commands = slices.Concat(commands, subjectCommands(a), actionCommands(a))
	g := kit.Group("clouds", "Manage logical clouds", append(commands, cloudStatusCommand(a), importEMCOCommand(a))...)
	g.Long = cloudsHelp
	return g
}

// describedColumns returns the given columns between the columns NAME and DESCRIPTION.
func describedColumns[T any](metadata func(*T) *wire.ObjectMetadata, between ...column[T]) []column[T] {
	columns := []column[T]{{"NAME", func(t T) any { return metadata(&t).Name }}}
	columns = append(columns, between...)
	return append(columns, column[T]{"DESCRIPTION", func(t T) any { return metadata(&t).Description }})
}

func ProjectKind() objectKind[wire.Project] {
	metadata := func(p *wire.Project) *wire.ObjectMetadata { return &p.Metadata }
	return objectKind[wire.Project]{
		singular:      "project",
		verb:          "create",
		createdText:   "created",
		metadata:      metadata,
		columns:       describedColumns(metadata),
		changeExample: "projects update shop --description 'the new web shop'",
		examples:      "  keysteward clouds projects create shop --description 'the web shop'",
		objects:       func(c *client.Client, _ []string) objectClient[wire.Project] { return c.Projects() },
	}
}

func ProviderKind() objectKind[wire.ClusterProvider] {
	metadata := func(p *wire.ClusterProvider) *wire.ObjectMetadata { return &p.Metadata }
	return objectKind[wire.ClusterProvider]{
		singular:      "cluster provider",
		verb:          "create",
		createdText:   "created",
		metadata:      metadata,
		columns:       append(describedColumns(metadata), rsyncColumn()),
		changeExample: "providers update acme --description 'our data centers'",
		examples: `  keysteward clouds providers create acme
  keysteward clouds providers create edge --via-rsync rsync.emco:9031 --etcd-endpoints emco-etcd.emco:2379`,
		objects: func(c *client.Client, _ []string) objectClient[wire.ClusterProvider] {
			return providerObjects{client.Editable[wire.ClusterProvider]{Objects: c.ClusterProviders()}}
		},
	}
}

func CloudKind() objectKind[wire.LogicalCloud] {
	metadata := func(l *wire.LogicalCloud) *wire.ObjectMetadata { return &l.Metadata }
	return objectKind[wire.LogicalCloud]{
		singular: "logical cloud", parents: []string{"project"}, verb: "create",
		createdNote: cloudfile.DefaultLevelNote,
		createdText: "created; apply it to its clusters with keysteward clouds instantiate", metadata: metadata,
		planned: true, filter: cloudFilter,
		document: func(ctx context.Context, c *client.Client, p []string, l wire.LogicalCloud) (any, error) {
			return cloudfile.Export(ctx, c, p[0], l)
		},
		changeExample: "change shop/web --expiration 30d --update",
		examples: `  keysteward clouds create shop web --namespace web --user alice --keep-namespace
  keysteward clouds create shop web --namespace web --user alice --label team=web ` +
			`--key-algorithm Ed25519 --expiration 90d`,
		columns: describedColumns(metadata,
			column[wire.LogicalCloud]{"STATE", func(l wire.LogicalCloud) any { return l.Status.State }},
			column[wire.LogicalCloud]{"NAMESPACE", func(l wire.LogicalCloud) any { return l.Spec.Namespace }},
			column[wire.LogicalCloud]{"USER", func(l wire.LogicalCloud) any {
				return subjectsText(cloudfile.Users(l.Spec), l.Spec.Groups)
			}},
			column[wire.LogicalCloud]{"KEY", func(l wire.LogicalCloud) any { return l.Spec.KeyAlgorithm }},
			column[wire.LogicalCloud]{"EXPIRATION", func(l wire.LogicalCloud) any {
				return expirationText(l.Spec.ExpirationSeconds)
			}},
			column[wire.LogicalCloud]{"LABELS", func(l wire.LogicalCloud) any { return pairsText(l.Spec.Labels) }},
			column[wire.LogicalCloud]{"ROLES", func(l wire.LogicalCloud) any {
				return strings.Join(kit.Each(l.Spec.ClusterRoles, grantText), ",")
			}},
		),
		objects: func(c *client.Client, p []string) objectClient[wire.LogicalCloud] {
			return c.LogicalClouds(p[0])
		},
	}
}

func cloudFilter(l *kit.Listing, cmd *cobra.Command) func(wire.LogicalCloud) bool {
	l.ByState(l.ByNamespace(cmd), kit.Each([]wire.CloudState{
		wire.CloudStateCreated, wire.CloudStateInstantiating, wire.CloudStateInstantiated,
		wire.CloudStateInstantiateFailed,
		wire.CloudStateTerminating, wire.CloudStateTerminated, wire.CloudStateTerminateFailed,
	}, func(s wire.CloudState) string { return string(s) }))
	return func(c wire.LogicalCloud) bool {
		return !l.HasState(string(c.Status.State)) || !l.InNamespace(c.Spec.Namespace)
	}
}

func expirationText(seconds int64) string {
	if seconds == 0 {
		return "default"
	}
	return (time.Duration(seconds) * time.Second).String()
}

// pairsText returns sorted pairs, such as a=1,b=2.
func pairsText(of map[string]string) string {
	var texts []string
	for key, value := range of {
		texts = append(texts, key+"="+value)
	}
	slices.Sort(texts)
	return strings.Join(texts, ",")
}
