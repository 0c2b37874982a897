package clouds

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

var cloudParents = []string{"project", "logical cloud"}

func ReferenceKind() objectKind[wire.ClusterReference] {
	metadata := func(r *wire.ClusterReference) *wire.ObjectMetadata { return &r.Metadata }
	return objectKind[wire.ClusterReference]{
		singular:      "cluster reference",
		parents:       cloudParents,
		verb:          "add",
		createdText:   "added",
		metadata:      metadata,
		planned:       true,
		changeExample: "references update shop/web eu --description Frankfurt",
		examples:      "  keysteward clouds references add shop web eu --provider acme --cluster eu",
		columns: describedColumns(metadata,
			column[wire.ClusterReference]{
				"PROVIDER", func(r wire.ClusterReference) any { return r.Spec.ClusterProvider },
			},
			column[wire.ClusterReference]{"CLUSTER", func(r wire.ClusterReference) any { return r.Spec.Cluster }},
			column[wire.ClusterReference]{
				"LOAD BALANCER", func(r wire.ClusterReference) any { return r.Spec.LoadBalancerIP },
			},
		),
		objects: func(c *client.Client, p []string) objectClient[wire.ClusterReference] {
			return c.References(p[0], p[1])
		},
	}
}

type referenceFields struct{ provider, cluster, loadBalancer string }

func (f *referenceFields) addTo(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.provider, "provider", "", "provider of the Kubernetes cluster (required to add)")
	cmd.Flags().StringVar(&f.cluster, "cluster", "",
		"Kubernetes cluster: NAME or PROVIDER/NAME (default: the reference's name)")
	cmd.Flags().StringVar(&f.loadBalancer, "load-balancer-ip", "", "IP address, for information only")
}

func (f *referenceFields) check(cmd *cobra.Command, isNew bool) error {
	if isNew {
		return kit.RequireFlags(cmd, "provider")
	}
	return nil
}

func (f *referenceFields) apply(
	_ context.Context, cmd *cobra.Command, _ *client.Client, _ []string, r *wire.ClusterReference,
) error {
	if r.Spec.Cluster == "" {
		r.Spec.Cluster = r.Metadata.Name
	}
	for flag, set := range map[string]func(){
		"provider":         func() { r.Spec.ClusterProvider = f.provider },
		"cluster":          func() { r.Spec.Cluster = f.cluster },
		"load-balancer-ip": func() { r.Spec.LoadBalancerIP = f.loadBalancer },
	} {
		if cmd.Flags().Changed(flag) {
			set()
		}
	}
	return nil
}

func PermissionKind() objectKind[wire.UserPermission] {
	metadata := func(p *wire.UserPermission) *wire.ObjectMetadata { return &p.Metadata }
	return objectKind[wire.UserPermission]{
		singular:      "user permission",
		parents:       cloudParents,
		verb:          "add",
		createdText:   "added",
		metadata:      metadata,
		planned:       true,
		changeExample: "permissions update shop/web pods --verbs get,list --update",
		examples: `  keysteward clouds permissions add shop web pods --resources pods,pods/log --verbs get,list,watch
  keysteward clouds permissions add shop web apps --api-groups apps --resources deployments --verbs '*'
  keysteward clouds permissions add shop web nodes --cluster-wide --resources nodes --verbs get,list`,
		columns: describedColumns(metadata,
			column[wire.UserPermission]{"NAMESPACE", func(p wire.UserPermission) any {
				return cmp.Or(p.Spec.Namespace, "(cluster-wide)")
			}},
			column[wire.UserPermission]{
				"API GROUPS",
				func(p wire.UserPermission) any { return strings.Join(kit.Each(p.Spec.APIGroups, shownGroup), ",") },
			},
			column[wire.UserPermission]{
				"RESOURCES", func(p wire.UserPermission) any { return strings.Join(p.Spec.Resources, ",") },
			},
			column[wire.UserPermission]{
				"VERBS", func(p wire.UserPermission) any { return strings.Join(p.Spec.Verbs, ",") },
			},
			column[wire.UserPermission]{
				"NAMES", func(p wire.UserPermission) any { return strings.Join(p.Spec.ResourceNames, ",") },
			},
			column[wire.UserPermission]{"FOR", func(p wire.UserPermission) any {
				return cmp.Or(subjectsText(p.Spec.Users, p.Spec.Groups), "all")
			}},
		),
		objects: func(c *client.Client, p []string) objectClient[wire.UserPermission] {
			return c.Permissions(p[0], p[1])
		},
	}
}

// coreGroup is the common name for the Kubernetes API group whose real name is the empty string.
const coreGroup = "core"

func shownGroup(group string) string { return cmp.Or(group, coreGroup) }

type permissionFields struct {
	namespace                string
	clusterWide              bool
	groups, resources, verbs []string
	names, users, userGroups []string
}

func (f *permissionFields) addTo(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVarP(&f.namespace, "namespace", "n", "", "namespace of the permission (default: the cloud's namespace)")
	flags.BoolVar(&f.clusterWide, "cluster-wide", false, "grant the permission in the whole cluster")
	flags.StringSliceVar(&f.groups, "api-groups", []string{coreGroup},
		"API groups, such as apps; "+coreGroup+" is the group of pods and services")
	flags.StringSliceVar(&f.resources, "resources", nil, "resources, such as pods,services,pods/log (required to add)")
	flags.StringSliceVar(&f.verbs, "verbs", nil, "verbs, such as get,list,watch (required to add)")
	flags.StringSliceVar(&f.names, "resource-names", nil,
		"limit the permission to objects with these names (default: all)")
	flags.StringSliceVar(&f.users, "users", nil,
		"users of the cloud who get the permission (default: all users and groups)")
	flags.StringSliceVar(&f.userGroups, "groups", nil,
		"groups of the cloud that get the permission (default: all users and groups)")
}

func (f *permissionFields) check(cmd *cobra.Command, isNew bool) error {
	if f.clusterWide && f.namespace != "" {
		return kit.Usagef("give either --namespace or --cluster-wide")
	}
	if isNew {
		return kit.RequireFlags(cmd, "resources", "verbs")
	}
	return nil
}

func (f *permissionFields) apply(
	ctx context.Context, cmd *cobra.Command, c *client.Client, args []string, p *wire.UserPermission,
) error {
	flags := cmd.Flags()
	isNew := p.Spec.Verbs == nil
	switch {
	case f.clusterWide:
		p.Spec.Namespace = ""
	case f.namespace != "":
		p.Spec.Namespace = f.namespace
	case isNew:
		cloud, err := c.LogicalClouds(args[0]).Get(ctx, args[1])
		if err != nil {
			return err
		}
		p.Spec.Namespace = cloud.Spec.Namespace
	}
	if isNew || flags.Changed("api-groups") {
		p.Spec.APIGroups = kit.Each(f.groups, func(group string) string {
			if group == coreGroup {
				return ""
			}
			return group
		})
	}
	for flag, set := range map[string]func(){
		"resources":      func() { p.Spec.Resources = f.resources },
		"verbs":          func() { p.Spec.Verbs = f.verbs },
		"resource-names": func() { p.Spec.ResourceNames = f.names },
		"users":          func() { p.Spec.Users = f.users },
		"groups":         func() { p.Spec.Groups = f.userGroups },
	} {
		if flags.Changed(flag) {
			set()
		}
	}
	return nil
}

func QuotaKind() objectKind[wire.ClusterQuota] {
	metadata := func(q *wire.ClusterQuota) *wire.ObjectMetadata { return &q.Metadata }
	return objectKind[wire.ClusterQuota]{
		singular:      "cluster quota",
		parents:       cloudParents,
		verb:          "add",
		createdText:   "added",
		metadata:      metadata,
		planned:       true,
		changeExample: "quotas update shop/web small --hard pods=40 --update",
		examples: "  keysteward clouds quotas add shop web small " +
			"--hard limits.cpu=4,limits.memory=8Gi --hard pods=20",
		columns: describedColumns(metadata, column[wire.ClusterQuota]{
			"HARD", func(q wire.ClusterQuota) any { return pairsText(q.Spec) },
		}),
		objects: func(c *client.Client, p []string) objectClient[wire.ClusterQuota] {
			return c.Quotas(p[0], p[1])
		},
	}
}

type quotaFields struct{ hard map[string]string }

func (f *quotaFields) addTo(cmd *cobra.Command) {
	cmd.Flags().StringToStringVar(&f.hard, "hard", nil,
		"limits, such as limits.cpu=4; repeat the flag or separate them by commas (required to add)")
}

func (f *quotaFields) check(cmd *cobra.Command, isNew bool) error {
	if isNew {
		return kit.RequireFlags(cmd, "hard")
	}
	return nil
}

func (f *quotaFields) apply(
	_ context.Context, cmd *cobra.Command, _ *client.Client, _ []string, q *wire.ClusterQuota,
) error {
	if cmd.Flags().Changed("hard") {
		q.Spec = f.hard
	}
	return nil
}
