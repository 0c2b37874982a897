package clouds

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/kubefile"
)

// removeEnded removes the contexts that earlier merges wrote for this session's context, and that the list of her clouds lacks.
// Only that list decides. A cloud stays on it while its clusters fail, or while her access to it is suspended.
func (f *kubeconfigFlags) removeEnded(ctx context.Context, cmd *cobra.Command, a *kit.App, c *client.Client, own wire.OwnClouds) error {
	cluster, err := c.Cluster(ctx)
	if err != nil {
		return err
	}
	f.removed, err = kubefile.RemoveByPlugin(ctx, f.mergePaths(a), func(args []string, origin kubefile.Origin) bool {
		user, session := signedInAs(args)
		isHers := origin.ClusterID == cluster.ClusterID && session == f.Saved.Name
		return isHers && !hasContext(own, user, origin)
	})
	if err != nil || f.Quiet {
		return err
	}
	for _, name := range f.removed.Contexts {
		printNotes(cmd, "context "+name+" removed: you no longer have this access")
	}
	if f.removed.Current {
		printNotes(cmd, "note: kubectl's current context was among them")
	}
	return nil
}

// signedInAs returns the user and the session's context from the arguments of a plugin. Each is empty if it is not there.
func signedInAs(args []string) (user, session string) {
	for i, arg := range args {
		if name, found := strings.CutPrefix(arg, userArgument); found {
			user = name
		}
		if i > 0 && args[i-1] == sessionArgument {
			session = arg
		}
	}
	return user, session
}

// hasContext reports whether a person has a user of a cloud in one of its clusters. An empty user stands for any.
func hasContext(own wire.OwnClouds, user string, origin kubefile.Origin) bool {
	return slices.ContainsFunc(own.Clouds, func(c wire.OwnCloud) bool {
		sameCloud := c.Project == origin.Project && c.Cloud == origin.Cloud
		sameUser := user == "" || user == c.User
		return sameCloud && sameUser && slices.Contains(c.References, origin.Reference)
	})
}
