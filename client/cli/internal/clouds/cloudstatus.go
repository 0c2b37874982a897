package clouds

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/restoreadvice"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/internal/cloudfile"
	"github.com/keysteward/keysteward/node/format"
)

type cloudStatusFlags struct {
	kit.Listing

	watch bool
}

func cloudStatusCommand(a *kit.App) *cobra.Command {
	f := &cloudStatusFlags{}
	cmd := f.Command(a, "status PROJECT CLOUD",
		"Show the status of a logical cloud in each cluster", namedArguments(cloudParents...), nil)
	cmd.Long = `Show the status of a logical cloud in each cluster: the next step, and what it waits for.
With --watch, the status is printed after each change, until you interrupt the command or
--timeout ends, if given.

` + kit.ExitHelp
	cmd.Example = "  keysteward clouds status shop web --watch"
	cmd.RunE = f.Checked(func(cmd *cobra.Command, args []string) error { return f.run(cmd, a, args) })
	f.AddListFlags(cmd)
	cmd.Flags().BoolVarP(&f.watch, "watch", "w", false, "print the status after each change")
	return cmd
}

func (f *cloudStatusFlags) run(cmd *cobra.Command, a *kit.App, args []string) error {
	if f.watch && !cmd.Flags().Changed("timeout") {
		f.Timeout = 0
	}
	return f.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
		if f.watch {
			return f.watchStatus(ctx, cmd, c, args)
		}
		status, err := c.CloudStatus(ctx, args[0], args[1])
		if err != nil {
			return err
		}
		return f.show(cmd, status)
	})(cmd, args)
}

func (f *cloudStatusFlags) show(cmd *cobra.Command, status wire.LogicalCloudStatus) error {
	oneTable := cmd.Flags().Changed("no-headers") || kit.FlagText(cmd, "output") == "name"
	return f.Print(cmd.OutOrStdout(), status, func(g *kit.Grid) { cloudStatusTable(g, status, !oneTable) })
}

// watchStatus prints the status after each change. An interruption is the normal way to end it, and
// is not an error.
func (f *cloudStatusFlags) watchStatus(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
	var last *wire.LogicalCloudStatus
	var failure error
	_, err := c.AwaitCloud(ctx, args[0], args[1], func(wire.LogicalCloudStatus) bool { return failure != nil },
		func(s wire.LogicalCloudStatus) {
			if reflect.DeepEqual(&s, last) {
				return
			}
			if last != nil && f.Form == kit.OutputTable {
				fmt.Fprintln(cmd.OutOrStdout())
			}
			failure = f.show(cmd, s)
			last = &s
		})
	if failure != nil {
		return failure
	}
	if last == nil || ctx.Err() == nil {
		return err
	}
	return nil
}

func cloudStatusTable(g *kit.Grid, s wire.LogicalCloudStatus, withUsers bool) {
	g.Note("logical cloud %s/%s is %s (generation %d, revision %d)",
		s.Project, s.Cloud, s.State, s.Generation, s.Revision)
	if s.CommonName != "" {
		g.Note("user: %s", s.CommonName)
	}
	g.Header("REFERENCE", "CLUSTER", "READY", "STEP", "VALID UNTIL", "RENEWS AT", "REASON")
	for _, cluster := range s.Clusters {
		g.Row(cluster.Reference, cluster.ClusterProvider+"/"+cluster.Cluster, kit.YesNo(cluster.Ready), cluster.Step,
			kit.TimeText(cluster.Certificate.NotAfter), kit.TimeText(cluster.Certificate.RenewAt),
			strings.TrimPrefix(reasonSuffix(cluster.Reason), ": "))
	}
	if withUsers {
		cloudUserRows(g, s)
	}
	for _, line := range slices.Concat(teamNotes(s), clusterWarnings(s), pendingNotes(s)) {
		g.Note("%s", line)
	}
	if n := len(s.Actions); n > 0 {
		last := s.Actions[n-1]
		g.Note("last action: %s by %s at %s", last.Action, last.By, kit.TimeText(last.Time))
	}
}

// cloudUserRows prints a table of users if the cloud has more than one user, or if a user has a
// token instead of a certificate.
func cloudUserRows(g *kit.Grid, s wire.LogicalCloudStatus) {
	var rows [][]any
	needed := false
	for _, cluster := range s.Clusters {
		for i, u := range valueOrZero(cluster.Users) {
			needed = needed || i > 0 || u.Credential == "token"
			rows = append(rows, []any{
				u.UserName, cluster.Reference, u.Credential, kit.YesNo(u.Ready), kit.TimeText(u.Certificate.NotAfter),
				strings.TrimPrefix(reasonSuffix(u.Reason), ": "),
			})
		}
	}
	if !needed {
		return
	}
	g.Note("")
	g.Header("USER", "REFERENCE", "CREDENTIAL", "READY", "VALID UNTIL", "REASON")
	for _, row := range rows {
		g.Row(row...)
	}
}

func teamNotes(s wire.LogicalCloudStatus) (lines []string) {
	for _, cluster := range s.Clusters {
		for _, u := range valueOrZero(cluster.Users) {
			if u.Members != nil {
				lines = append(lines, fmt.Sprintf("team %s has %s in %s",
					u.UserName, format.Plural(*u.Members, "member"), cluster.Reference))
			}
		}
	}
	return lines
}

// clusterWarnings returns warnings about individual Kubernetes clusters, such as an unfinished
// removal. The overall state of the cloud does not show these problems.
func clusterWarnings(s wire.LogicalCloudStatus) (lines []string) {
	for _, cluster := range s.Clusters {
		prefix := fmt.Sprintf("warning: %s/%s in %s: ", s.Project, s.Cloud, cluster.Reference)
		for _, remark := range valueOrZero(cluster.Remarks) {
			lines = append(lines, prefix+remark)
		}
		switch {
		case cluster.Step != wire.CloudStepRemove || !cloudfile.IsLive(s.State):
		case cluster.Reason.Code == "namespace-terminating":
			lines = append(lines, prefix+cluster.Reason.Message)
		default:
			lines = append(lines,
				prefix+"removal is not finished; users keep their access there until Keysteward reaches the cluster")
		}
	}
	return lines
}

// pendingNotes returns lines that list the changes to a cloud that have not been applied to its
// clusters yet.
func pendingNotes(s wire.LogicalCloudStatus) []string {
	if len(s.PendingChanges) == 0 {
		return nil
	}
	lines := []string{fmt.Sprintf("pending changes (to apply them, run keysteward clouds update %s %s):",
		s.Project, s.Cloud)}
	if cloudfile.IsDisputed(s.PendingChanges) {
		lines = []string{restoreadvice.DisputedCloud(s.Project, s.Cloud), "pending changes:"}
	}
	for _, change := range s.PendingChanges {
		lines = append(lines, "  "+cloudfile.Describe(change))
	}
	return lines
}

func printNotes(cmd *cobra.Command, lines ...string) {
	for _, line := range lines {
		fmt.Fprintln(cmd.ErrOrStderr(), kit.OneLine(line))
	}
}

// valueOrZero returns the value that pointer points to, or the zero value if pointer is nil.
func valueOrZero[T any](pointer *T) (value T) {
	if pointer != nil {
		value = *pointer
	}
	return value
}
