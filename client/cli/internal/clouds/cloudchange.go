package clouds

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/restoreadvice"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/internal/cloudfile"
)

// cloudChange is the last step of a command that changes a logical cloud or one of its parts: with
// --update, it applies the change to the Kubernetes clusters.
type cloudChange struct {
	planned, update bool
	options         client.ActOptions
}

// addTo adds the flag --update to cmd if planned is true. planned means that the command only
// stages its change: the Kubernetes clusters get it with the next "clouds update", or at once with
// --update. The first two arguments of such a command must be the project and the cloud.
func (f *cloudChange) addTo(cmd *cobra.Command, planned bool) {
	f.planned = planned
	if !planned {
		return
	}
	cmd.Flags().BoolVar(&f.update, "update", false,
		"apply this and all other pending changes to the clusters, and wait")
	if cmd.Flags().Lookup(keepNamespaceFlag) != nil {
		return // The command already has this flag, which sets the cloud's keepNamespace field.
	}
	addKeepNamespace(cmd, &f.options.KeepNamespace)
	addDeleteNamespace(cmd, &f.options.DeleteNamespace)
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		for _, flag := range []string{keepNamespaceFlag, deleteNamespaceFlag} {
			if kit.OnCommandLine(cmd, flag) && !f.update {
				return kit.Usagef(
					"--%s needs --update: add that flag, or give --%[1]s to keysteward clouds update later", flag)
			}
		}
		return run(cmd, args)
	}
}

// finish updates the clusters if --update is given. Otherwise it tells the user which changes still
// need an update.
func (f *cloudChange) finish(
	ctx context.Context, cmd *cobra.Command, a *kit.App, c *client.Client, args []string, quiet bool,
) error {
	nothingToDo := quiet && !f.update
	if !f.planned || nothingToDo {
		return nil
	}
	project := args[0]
	cloud := args[1]
	status, err := c.CloudStatus(ctx, project, cloud)
	switch {
	case err != nil && !f.update:
		printNotes(cmd, fmt.Sprintf("if the cloud is instantiated, run keysteward clouds update %s %s (%v)",
			project, cloud, err))
		return nil
	case !f.update:
		printNotes(cmd, pendingNotes(status)...)
	case cloudfile.IsDisputed(status.PendingChanges):
		return errors.New("the change is stored, but not applied: " + restoreadvice.DisputedCloud(project, cloud))
	case err == nil && cloudfile.IsLive(status.State):
		_, err = c.ActWith(ctx, project, cloud, client.Update, f.options)
		if err == nil {
			_, err = awaitCloud(ctx, a, cmd, c, project, cloud, client.Update, quiet)
		}
	case err == nil:
		printNotes(cmd, fmt.Sprintf(
			"warning: %s/%s is %s: the change is not applied to any cluster until you instantiate the cloud",
			project, cloud, status.State))
	}
	if err != nil {
		flags := "--wait"
		if f.options.KeepNamespace {
			flags += " --" + keepNamespaceFlag
		}
		if f.options.DeleteNamespace {
			flags += " --" + deleteNamespaceFlag
		}
		return fmt.Errorf("the change is stored; continue with keysteward clouds update %s %s %s: %w",
			project, cloud, flags, err)
	}
	return nil
}
