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
	register := (&registerFlags{}).command(a, "register PROVIDER CLUSTER --kubeconfig FILE",
		"Register a Kubernetes cluster")
	register.Example = `  keysteward clouds clusters register acme eu --kubeconfig eu.kubeconfig
  keysteward clouds clusters register acme us --kubeconfig ~/.kube/config --kube-context us-admin --create-account`
	update := (&registerFlags{replace: true}).command(a,
		"update PROVIDER CLUSTER --kubeconfig FILE", "Replace a cluster's kubeconfig")
	update.Example = "  keysteward clouds clusters update acme/eu --kubeconfig eu.kubeconfig"
	return kit.Group("clusters", "Manage Kubernetes clusters",
		register, update, checkClusterCommand(a), moveCloudsCommand(a), k.listCommand(a),
		k.getCommand(a), deleteClusterCommand(a))
}

func KubernetesClusterKind() objectKind[wire.KubernetesCluster] {
	metadata := func(k *wire.KubernetesCluster) *wire.ObjectMetadata { return &k.Metadata }
	return objectKind[wire.KubernetesCluster]{
		singular: "Kubernetes cluster", parents: []string{"cluster provider"}, metadata: metadata,
		columns: describedColumns(metadata,
			column[wire.KubernetesCluster]{"SERVER", func(k wire.KubernetesCluster) any { return k.Status.Server }},
			column[wire.KubernetesCluster]{"AUTHORITY", func(k wire.KubernetesCluster) any { return caOf(k) }},
			column[wire.KubernetesCluster]{
				"REGISTERED", func(k wire.KubernetesCluster) any { return kit.TimeText(k.Status.Created) },
			},
			column[wire.KubernetesCluster]{"STATE", func(k wire.KubernetesCluster) any { return k.Status.State }},
			column[wire.KubernetesCluster]{"VERSION", func(k wire.KubernetesCluster) any { return k.Status.Version }},
			column[wire.KubernetesCluster]{
				"CREDENTIAL EXPIRES",
				func(k wire.KubernetesCluster) any { return kit.TimeText(k.Status.CredentialExpires) },
			},
			column[wire.KubernetesCluster]{
				"USERS GET", func(k wire.KubernetesCluster) any { return k.Status.UserCredential },
			},
			column[wire.KubernetesCluster]{"USER ENDPOINT", func(k wire.KubernetesCluster) any {
				return valueOrZero(k.Spec.UserEndpoint)
			}},
			column[wire.KubernetesCluster]{
				"REASON", func(k wire.KubernetesCluster) any { return k.Status.Reason.Message },
			},
		),
		objects: func(c *client.Client, p []string) objectClient[wire.KubernetesCluster] {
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
	cmd := l.Command(a, "check PROVIDER CLUSTER", "Test a Kubernetes cluster", KubernetesClusterKind().arguments(),
		func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
			result, err := c.KubernetesClusters(args[0]).Check(ctx, args[1])
			if err != nil {
				return err
			}
			return printCheck(cmd, l, args, result, checkReport(result))
		})
	cmd.Long = `Test a Kubernetes cluster. The leader connects, checks its permissions, and logs in with a
certificate that is valid for ten minutes. If that fails, it logs in with a service-account
token, and the cluster's users then get tokens instead of certificates. The exit code is 1
if logical clouds cannot use the cluster.

` + kit.ExitHelp
	return cmd
}

func moveCloudsCommand(a *kit.App) *cobra.Command {
	l := &kit.Listing{}
	const short = "Move logical clouds to a Kubernetes cluster that was rebuilt"
	cmd := l.Command(a, "move-clouds PROVIDER CLUSTER", short, KubernetesClusterKind().arguments(),
		func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
			result, err := c.KubernetesClusters(args[0]).MoveClouds(ctx, args[1])
			if err != nil {
				return err
			}
			lines := checkReport(result)
			if result.Usable && len(result.MovedClouds) == 0 {
				lines = append(lines, "no logical cloud is left to move")
			}
			return printCheck(cmd, l, args, result, lines)
		})
	cmd.Long = short + `. Register its new
kubeconfig first. The cluster is tested as with the "check" command. If the test
passes, the leader applies all the cluster's logical clouds to it, and their
users need new kubeconfigs. Repeating the command changes nothing.

Workloads and volumes are not moved. If the former cluster still runs, nothing is removed
from it, and users keep their access there.

` + kit.ExitHelp
	cmd.Example = `  keysteward clouds clusters update acme eu --kubeconfig new.kubeconfig --create-account
  keysteward clouds clusters move-clouds acme eu`
	return cmd
}

// printCheck prints the result of a check, and returns an error if the cluster is not usable.
func printCheck(cmd *cobra.Command, l *kit.Listing, args []string, result wire.ClusterCheck, lines []string) error {
	err := l.Print(cmd.OutOrStdout(), result, func(g *kit.Grid) {
		for _, line := range lines {
			g.Note("%s", line)
		}
	})
	if err != nil || result.Usable {
		return err
	}
	return fmt.Errorf("logical clouds cannot use Kubernetes cluster %s/%s: %s",
		args[0], args[1], format.Plural(len(result.Problems), "problem"))
}

func checkReport(result wire.ClusterCheck) (lines []string) {
	if result.Usable {
		lines = append(lines, fmt.Sprintf("check passed: Kubernetes %s, users get %ss",
			result.Version, cmp.Or(result.UserCredential, "certificate")))
	}
	for _, cloud := range result.MovedClouds {
		lines = append(lines,
			"logical cloud "+cloud+" is being applied to the new cluster: its users need new kubeconfigs")
	}
	for _, problem := range result.Problems {
		lines = append(lines, "problem"+reasonSuffix(problem))
	}
	for _, note := range result.Notes {
		lines = append(lines, "note: "+note)
	}
	return lines
}
