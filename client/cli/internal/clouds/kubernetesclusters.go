package clouds

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

func kubernetesClustersCommand(a *kit.App) *cobra.Command {
	k := KubernetesClusterKind()
	register := (&registerFlags{}).command(a, "register PROVIDER CLUSTER --kubeconfig FILE", "Register a Kubernetes cluster")
	register.Example = `  keysteward clouds clusters register acme eu --kubeconfig eu.kubeconfig
  keysteward clouds clusters register acme us --kubeconfig ~/.kube/config --kube-context us-admin --create-account`
	update := (&registerFlags{replace: true}).command(a, "update PROVIDER CLUSTER --kubeconfig FILE", "Replace a cluster's kubeconfig")
	return kit.Group("clusters", "Manage Kubernetes clusters",
		register, update, checkClusterCommand(a), k.listCommand(a), k.getCommand(a), deleteClusterCommand(a))
}

func KubernetesClusterKind() kind[wire.KubernetesCluster] {
	metadata := func(k *wire.KubernetesCluster) *wire.ObjectMetadata { return &k.Metadata }
	return kind[wire.KubernetesCluster]{
		one: "Kubernetes cluster", parents: []string{"cluster provider"}, metadata: metadata,
		columns: describedColumns(metadata,
			column[wire.KubernetesCluster]{"SERVER", func(k wire.KubernetesCluster) any { return k.Status.Server }},
			column[wire.KubernetesCluster]{"AUTHORITY", func(k wire.KubernetesCluster) any { return caOf(k) }},
			column[wire.KubernetesCluster]{"REGISTERED", func(k wire.KubernetesCluster) any { return kit.TimeText(k.Status.Created) }},
			column[wire.KubernetesCluster]{"STATE", func(k wire.KubernetesCluster) any { return k.Status.State }},
			column[wire.KubernetesCluster]{"VERSION", func(k wire.KubernetesCluster) any { return k.Status.Version }},
			column[wire.KubernetesCluster]{
				"CREDENTIAL EXPIRES", func(k wire.KubernetesCluster) any { return kit.TimeText(k.Status.CredentialExpires) },
			},
			column[wire.KubernetesCluster]{"USERS GET", func(k wire.KubernetesCluster) any { return k.Status.UserCredential }},
			column[wire.KubernetesCluster]{"USER ENDPOINT", func(k wire.KubernetesCluster) any { return pointedTo(k.Spec.UserEndpoint) }},
			column[wire.KubernetesCluster]{"REASON", func(k wire.KubernetesCluster) any { return k.Status.Reason.Message }},
		),
		objects: func(c *client.Client, p []string) objects[wire.KubernetesCluster] {
			return c.KubernetesClusters(p[0])
		},
	}
}

func caOf(k wire.KubernetesCluster) string {
	switch {
	case k.Status.Server == "":
		return ""
	case k.Status.Authority:
		return "its own"
	}
	return "public"
}

func deleteClusterCommand(a *kit.App) *cobra.Command {
	cmd := KubernetesClusterKind().deleteCommand(a)
	cmd.Use = "delete PROVIDER CLUSTER"
	cmd.Long = `Delete a Kubernetes cluster and its kubeconfig from Keysteward. This is rejected while a
cluster reference names it, or a logical cloud has objects there.

` + kit.ExitHelp
	return cmd
}

func checkClusterCommand(a *kit.App) *cobra.Command {
	l := &kit.Listing{}
	cmd := l.Command(a, "check PROVIDER CLUSTER", "Test a Kubernetes cluster", KubernetesClusterKind().arguments(true),
		func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
			result, err := c.KubernetesClusters(args[0]).Check(ctx, args[1])
			if err != nil {
				return err
			}
			err = l.Print(cmd.OutOrStdout(), result, func(g *kit.Grid) {
				for _, line := range checkReport(result) {
					g.Note("%s", line)
				}
			})
			if err == nil && !result.Usable {
				err = fmt.Errorf("logical clouds cannot use Kubernetes cluster %s/%s: %s",
					args[0], args[1], format.Plural(len(result.Problems), "problem"))
			}
			return err
		})
	cmd.Long = `Test a Kubernetes cluster. The leader connects, checks its permissions, and logs in with a
certificate of ten minutes. If the cluster issues none, users get service-account tokens
there. The exit code is 1 if logical clouds cannot use the cluster.

` + kit.ExitHelp
	return cmd
}

func checkReport(result wire.ClusterCheck) (lines []string) {
	if result.Usable {
		lines = append(lines, fmt.Sprintf("check passed: Kubernetes %s, users get %ss",
			result.Version, cmp.Or(result.UserCredential, "certificate")))
	}
	for _, problem := range result.Problems {
		lines = append(lines, "problem"+because(problem))
	}
	for _, note := range result.Notes {
		lines = append(lines, "note: "+note)
	}
	return lines
}
