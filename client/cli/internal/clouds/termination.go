package clouds

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

const keepNamespaceFlag = "keep-namespace"

// addKeepNamespace adds the flag that every command has which can delete a namespace.
func addKeepNamespace(cmd *cobra.Command, keep *bool) {
	cmd.Flags().BoolVar(keep, keepNamespaceFlag, false, "keep the namespace with its content in the clusters that a cloud leaves")
}

// showTermination implements terminate --dry-run.
func (f *cloudActionFlags) showTermination(ctx context.Context, cmd *cobra.Command, c *client.Client, project, cloud string) error {
	preview, err := c.PreviewTermination(ctx, project, cloud, f.options)
	if err != nil {
		return err
	}
	return f.Print(cmd.OutOrStdout(), preview, func(g *kit.Grid) {
		if len(preview.Clusters) == 0 {
			g.Note("logical cloud %s/%s has nothing to delete in any cluster", project, cloud)
		}
		if len(preview.Users) > 0 {
			g.Note("deletes the keys and certificates of %s", strings.Join(preview.Users, ", "))
		}
		for _, cluster := range preview.Clusters {
			for _, object := range cluster.Objects {
				g.Note("%s: deletes %s", cluster.Reference, object)
			}
			g.Note("%s", namespaceLine(preview.Namespace, cluster))
		}
		g.Note("dry run: nothing was changed")
	})
}

// losses returns what a termination is about to do to the namespace in each cluster. Older servers have no preview, so only servers
// that do not answer are an error.
func (f *cloudActionFlags) losses(ctx context.Context, c *client.Client, project, cloud string) (lines []string, _ error) {
	if f.action != client.Terminate || f.Quiet {
		return nil, nil
	}
	preview, err := c.PreviewTermination(ctx, project, cloud, f.options)
	if errors.Is(err, client.ErrUnavailable) {
		return nil, err
	}
	for _, cluster := range preview.Clusters {
		lines = append(lines, namespaceLine(preview.Namespace, cluster))
	}
	return lines, nil
}

func namespaceLine(namespace string, c wire.ClusterTermination) string {
	where := fmt.Sprintf("namespace %s in %s/%s", namespace, c.ClusterProvider, c.Cluster)
	if !c.DeletesNamespace {
		return fmt.Sprintf("%s: keeps %s: %s", c.Reference, where, c.Reason)
	}
	line := fmt.Sprintf("%s: DELETES %s with all its content", c.Reference, where)
	if len(c.VolumeClaims) > 0 {
		line += ", and these volume claims: " + strings.Join(c.VolumeClaims, ", ")
	}
	if c.Reason != "" {
		line += " (" + c.Reason + ")"
	}
	return line
}
