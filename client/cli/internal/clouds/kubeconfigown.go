package clouds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/cli/internal/sso"
	"github.com/keysteward/keysteward/client/internal/kubefile"
)

// This file gets a person's own kubeconfigs after "keysteward login --sso". They contain no secret:
// kubectl runs the exec plugin "keysteward credential", which uses the person's session.

// A person's kubeconfigs pass these arguments to the plugin. A later merge also reads them, to find
// out which user and session an entry belongs to.
const (
	userArgument    = "--user="
	sessionArgument = "--sso-context"
)

// ownRequest asks for one context, so that a warning or a refusal concerns only its cluster.
type ownRequest struct {
	client.KubeconfigOptions

	unavailable bool
}

// getOwn delivers kubeconfigs that use a person's session. If one cloud or cluster fails, the other
// kubeconfigs are still delivered.
func (f *kubeconfigFlags) getOwn(
	ctx context.Context, cmd *cobra.Command, a *kit.App, c *client.Client, args []string,
) error {
	own, err := c.OwnClouds(ctx)
	if err != nil {
		return err
	}
	wanted, err := f.ownRequests(cmd, own, args)
	failures := []error{err}
	if len(args) == 0 {
		sso.WarnOfOmittedGroups(cmd, own)
	}
	// Remove nothing if the session omits some of the person's groups, because the list may then
	// lack clouds that the person can still use.
	if f.merge && len(args) == 0 && own.OmittedGroups == 0 {
		failures = append(failures, f.removeStaleContexts(ctx, cmd, a, c, own))
	}
	f.mayChooseContext = len(args) > 0 || (isOfOneProject(own) && !f.removed.Current)
	var all []fetchedKubeconfig
	for _, r := range wanted {
		got, err := f.receiveOwn(ctx, cmd, a, c, r)
		if err != nil {
			failures = append(failures, err)
			continue
		}
		all = append(all, got)
	}
	// Put the kubeconfig that is most likely to work first, because it can become kubectl's current
	// context.
	slices.SortStableFunc(all, func(a, b fetchedKubeconfig) int { return a.failureRank() - b.failureRank() })
	if len(all) > 0 {
		failures = append(failures, f.deliver(ctx, cmd, a, all...))
	}
	if len(all) > 0 && len(args) == 0 && f.merge && !f.Quiet {
		printNotes(cmd, sso.AfterJoining+", and repeat this command")
	}
	return errors.Join(failures...)
}

// isOfOneProject reports whether all of a person's clouds belong to one project. A merge without
// arguments may choose kubectl's current context only then. Any project can add any person or group
// to its clouds, and could otherwise receive requests that the person meant for another project.
func isOfOneProject(own wire.OwnClouds) bool {
	return !slices.ContainsFunc(own.Clouds, func(c wire.OwnCloud) bool { return c.Project != own.Clouds[0].Project })
}

// failureRank is higher for a kubeconfig that is less likely to work.
func (r fetchedKubeconfig) failureRank() int {
	switch {
	case r.unavailable:
		return 2
	case r.warned:
		return 1
	}
	return 0
}

func (f *kubeconfigFlags) receiveOwn(
	ctx context.Context, cmd *cobra.Command, a *kit.App, c *client.Client, r ownRequest,
) (fetchedKubeconfig, error) {
	o := r.KubeconfigOptions
	o.Exec = true
	got, err := f.receive(ctx, cmd, a, c, o)
	got.unavailable = r.unavailable
	got.plugin = &kubefile.Plugin{Command: a.Command(), Interactive: true, Args: func(reference string) []string {
		return append(f.pluginArguments(o, reference), userArgument+o.User, sessionArgument, f.Saved.Name)
	}}
	return got, err
}

// ownRequests returns the requests for the person's kubeconfigs that the arguments select. An
// inactive cloud is an error only if the person has no other cloud, because any project can add the
// person to a cloud.
func (f *kubeconfigFlags) ownRequests(cmd *cobra.Command, own wire.OwnClouds, args []string) ([]ownRequest, error) {
	all, inactive := requestsFor(own)
	if len(args) == 0 && len(all) == 0 {
		return nil, cmp.Or(sso.RequireClouds(own), errors.Join(inactive...))
	}
	if len(args) == 0 {
		for _, reason := range inactive {
			kit.Warn(cmd, reason.Error())
		}
		return all, nil
	}
	wanted := slices.DeleteFunc(all, func(r ownRequest) bool {
		named := slices.Equal(args, []string{r.Project, r.Cloud, r.Reference}[:len(args)])
		return !named || cmp.Or(f.user, r.User) != r.User
	})
	switch {
	case len(wanted) == 0:
		// Send the request anyway, so that the server's refusal tells the person why.
		return []ownRequest{{KubeconfigOptions: f.options(args)}}, nil
	case len(wanted) > 1 && f.context != "":
		return nil, fmt.Errorf(
			"--kube-context names a single context, but you have %d users in this cloud: select one user, such as "+
				"--user %s",
			len(wanted), wanted[0].User)
	}
	return wanted, nil
}

// requestsFor returns a request for each context of a person, and a reason for each cloud that the
// person cannot use.
func requestsFor(own wire.OwnClouds) (all []ownRequest, inactive []error) {
	for _, cloud := range own.Clouds {
		if cloud.Inactive {
			inactive = append(inactive,
				fmt.Errorf("your access to logical cloud %s/%s is suspended, or not applied yet: ask %s",
					cloud.Project, cloud.Cloud, own.Contact))
			continue
		}
		for _, reference := range cloud.References {
			o := client.KubeconfigOptions{
				Project: cloud.Project, Cloud: cloud.Cloud, Reference: reference, User: cloud.User,
			}
			all = append(all, ownRequest{
				KubeconfigOptions: o,
				unavailable:       slices.Contains(cloud.Unavailable, reference),
			})
		}
	}
	return all, inactive
}

// removeStaleContexts removes the kubectl contexts that earlier merges wrote for this Keysteward
// context, if they are no longer in the server's list of the person's clouds. Nothing else causes a
// removal. A cloud stays in that list while its clusters fail, or while the person's access is
// suspended.
func (f *kubeconfigFlags) removeStaleContexts(
	ctx context.Context, cmd *cobra.Command, a *kit.App, c *client.Client, own wire.OwnClouds,
) error {
	cluster, err := c.Cluster(ctx)
	if err != nil {
		return err
	}
	f.removed, err = kubefile.RemoveByPlugin(ctx, f.mergePaths(a), func(args []string, origin kubefile.Origin) bool {
		user, session := signedInAs(args)
		fromThisSession := origin.ClusterID == cluster.ClusterID && session == f.Saved.Name
		return fromThisSession && !hasContext(own, user, origin)
	})
	if err != nil || f.Quiet {
		return err
	}
	for _, name := range f.removed.Contexts {
		printNotes(cmd, "context "+name+" removed: you no longer have this access")
	}
	if f.removed.Current {
		printNotes(cmd, "note: kubectl's current context was removed")
	}
	return nil
}

// signedInAs returns the values of --user and --sso-context in a plugin's arguments. A missing
// value is returned as "".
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

// hasContext reports whether the person can act as this user in the cloud and cluster that origin
// names. An empty user matches any user.
func hasContext(own wire.OwnClouds, user string, origin kubefile.Origin) bool {
	return slices.ContainsFunc(own.Clouds, func(c wire.OwnCloud) bool {
		sameCloud := c.Project == origin.Project && c.Cloud == origin.Cloud
		sameUser := user == "" || user == c.User
		return sameCloud && sameUser && slices.Contains(c.References, origin.Reference)
	})
}
