package clouds

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/internal/cloudfile"
)

// waitTimeout is the default value of --timeout when --wait is given.
const waitTimeout = 10 * time.Minute

type cloudActionFlags struct {
	kit.Listing

	action       client.CloudAction
	options      client.ActOptions
	wait, dryRun bool
	yes          bool
	adoptions    []string
}

func actionCommands(a *kit.App) []*cobra.Command {
	return []*cobra.Command{
		actionCommand(a, client.Instantiate, "Apply a logical cloud to its clusters",
			`Apply a logical cloud to its clusters. Each cluster gets the namespace, quotas, permissions,
and a certificate for the cloud's user. The user gets a new key. Repeating the command
changes nothing, except that it retries after a failure, as update does.`),
		actionCommand(a, client.Update, "Apply changes to the clusters",
			`Apply the pending changes of a logical cloud to its clusters: see "keysteward clouds
status". Keys and valid certificates do not change; denied or failed certificates are
requested again. If a cluster reference was deleted, the cloud is removed from that cluster.
Its namespace there is kept or deleted as with terminate.`),
		actionCommand(a, client.Terminate, "Remove a logical cloud from its clusters",
			`Remove a logical cloud from its clusters. Its key and certificates are deleted at once, and
then the objects that were applied.

Use this command when the cloud's users no longer need access.

A namespace that has volume claims is kept, and its workloads continue to run. Any other
namespace that Keysteward created is deleted with its content. --keep-namespace keeps it in
any case. --delete-namespace, or keepNamespace: false in the cloud, deletes it with its
volumes; in a terminal, the flag asks first. --dry-run shows what would happen.`),
		actionCommand(a, client.RotateKey, "Rotate the key of a logical cloud's user",
			`Rotate the key of a logical cloud's user, and issue new certificates. The cloud must be
instantiated. Kubeconfigs with the old key stop working as soon as the clusters have the
new permissions; those that run "keysteward credential" get the new certificate automatically.`),
	}
}

func actionCommand(a *kit.App, action client.CloudAction, short, long string) *cobra.Command {
	f := &cloudActionFlags{action: action}
	cmd := &cobra.Command{
		Use: string(action) + " PROJECT CLOUD", Short: short,
		Long: long + `

With --wait the command waits for the result, up to --timeout (` + waitTimeout.String() + ` by default). The exit
code is 1 after a failure, and 3 after a timeout. Interrupting does not stop the operation.

` + kit.ExitHelp,
		Example: "  keysteward clouds " + string(action) + " shop web --wait",
		Args:    namedArguments(cloudParents...),
		RunE:    f.Checked(func(cmd *cobra.Command, args []string) error { return f.run(cmd, a, args) }),
	}
	f.Connection.AddTo(cmd, kit.DefaultTimeout)
	f.Output.AddTo(cmd)
	cmd.Flags().BoolVar(&f.wait, "wait", false, "wait for the result")
	// Instantiate needs the flag too: after a failure it acts like update, which can delete a
	// namespace.
	if action != client.RotateKey {
		addKeepNamespace(cmd, &f.options.KeepNamespace)
		addDeleteNamespace(cmd, &f.options.DeleteNamespace)
	}
	if action == client.Update {
		addAdoptNamespace(cmd, &f.adoptions)
	}
	if action == client.Terminate {
		cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "show what would be deleted, and change nothing")
		kit.WithoutVariable(cmd, "dry-run")
		cmd.Flags().BoolVar(&f.yes, "yes", false, "do not ask before --delete-namespace deletes volumes")
		kit.WithoutVariable(cmd, "yes")
		cmd.Example = "  keysteward clouds terminate shop web --dry-run\n" +
			"  keysteward clouds terminate shop web --keep-namespace --wait"
	}
	return cmd
}

func (f *cloudActionFlags) run(cmd *cobra.Command, a *kit.App, args []string) error {
	if f.wait && !cmd.Flags().Changed("timeout") {
		f.Timeout = waitTimeout
	}
	//nolint:contextcheck // After a question, the time limit starts again from the command's context.
	return f.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
		if f.dryRun {
			return f.showTermination(ctx, cmd, c, args[0], args[1])
		}
		asks := f.action == client.Terminate && f.options.DeleteNamespace && !f.yes
		if asks && a.ReadsTerminal(cmd.InOrStdin()) {
			if err := f.confirmDeletion(ctx, cmd, c, args[0], args[1]); err != nil {
				return err
			}
			// The time for the answer does not count toward --timeout.
			var cancel context.CancelFunc
			ctx, cancel = f.Limit(cmd.Context())
			defer cancel()
		}
		namespaceNotes, err := f.namespaceEffects(ctx, c, args[0], args[1])
		if err != nil {
			return err
		}
		status, started, err := f.start(ctx, c, args[0], args[1])
		if err == nil {
			printNotes(cmd, namespaceNotes...)
		}
		if err == nil && f.wait && status.State != wire.CloudStateCreated {
			status, err = awaitCloud(ctx, a, cmd, c, args[0], args[1], f.action, f.Quiet)
		}
		if err != nil {
			return err
		}
		sentence := fmt.Sprintf("logical cloud %s/%s is %s", args[0], args[1], status.State)
		if started && !f.wait {
			sentence = fmt.Sprintf("%s of logical cloud %s/%s started: see keysteward clouds status %[2]s %[3]s",
				f.action, args[0], args[1])
		}
		if !f.Quiet {
			printNotes(cmd, pendingNotes(status)...)
		}
		return f.PrintResult(cmd.OutOrStdout(), status, sentence)
	})(cmd, args)
}

// start sends the action to the servers. If the cloud is already in the action's target state, or
// is moving to that state, start succeeds and started is false.
func (f *cloudActionFlags) start(
	ctx context.Context, c *client.Client, project, cloud string,
) (_ wire.LogicalCloudStatus, started bool, _ error) {
	options := f.options
	options.AdoptNamespace = strings.Join(f.adoptions, ",")
	if f.action == client.Instantiate {
		options = client.ActOptions{}
	}
	status, refusal := c.ActWith(ctx, project, cloud, f.action, options)
	if !client.IsType(refusal, client.TypeWrongState) {
		return status, true, refusal
	}
	status, err := c.CloudStatus(ctx, project, cloud)
	switch live := cloudfile.IsLive(status.State); {
	case err != nil:
		return status, false, err
	case f.action == client.Instantiate && status.State == wire.CloudStateInstantiateFailed:
		status, err = c.ActWith(ctx, project, cloud, client.Update, f.options)
		return status, true, err
	case f.action == client.Terminate && f.options.DeleteNamespace && hasRemarks(status):
		return status, false, fmt.Errorf(
			"logical cloud %s/%s is already %s, and its namespace was kept: delete the namespace with kubectl",
			project,
			cloud,
			status.State,
		)
	case f.action == client.Instantiate && live, f.action == client.Terminate && !live:
		return status, false, nil
	}
	return status, false, refusal
}

// hasRemarks reports whether a cloud has remarks. Those of a terminated cloud name what was kept.
func hasRemarks(s wire.LogicalCloudStatus) bool {
	return slices.ContainsFunc(s.Clusters, func(c wire.CloudClusterStatus) bool {
		return len(valueOrZero(c.Remarks)) > 0
	})
}

// awaitCloud prints the progress in each Kubernetes cluster until an action is done. Then it prints
// the warnings.
func awaitCloud(
	ctx context.Context,
	a *kit.App,
	cmd *cobra.Command,
	c *client.Client,
	project, cloud string,
	action client.CloudAction,
	quiet bool,
) (wire.LogicalCloudStatus, error) {
	p := &clusterProgress{meter: a.Meter(cmd.ErrOrStderr(), quiet)}
	status, err := c.AwaitCloud(ctx, project, cloud, isSettled, p.show)
	if _, pending := errors.AsType[*client.CloudPendingError](err); err != nil && !pending {
		return status, fmt.Errorf(
			"the %s of logical cloud %s/%s was accepted, but its result could not be read: "+
				"%w; see keysteward clouds status",
			action, project, cloud, err)
	}
	if err != nil {
		return status, err
	}
	printNotes(cmd, clusterWarnings(status)...)
	for _, cluster := range status.Clusters {
		if failedAfterReady(cluster) {
			kit.Warn(cmd, project+"/"+cloud+" in "+clusterLine(cluster))
		}
	}
	wanted := wire.CloudStateInstantiated
	if action == client.Terminate {
		wanted = wire.CloudStateTerminated
	}
	if status.State != wanted {
		return status, fmt.Errorf("logical cloud %s/%s is %s%s", project, cloud, status.State, firstReason(status))
	}
	return status, nil
}

// isSettled reports whether an action on a logical cloud has finished.
//
// s.State can be Instantiated while the cloud is still being removed from a Kubernetes cluster that
// it no longer uses. The state ignores such a removal, because that cluster may be permanently
// lost. isSettled returns false until each removal has finished or reports a problem.
func isSettled(s wire.LogicalCloudStatus) bool {
	if s.State == wire.CloudStateInstantiated {
		leaving := func(c wire.CloudClusterStatus) bool { return c.Step == wire.CloudStepRemove && c.Reason.Code == "" }
		return !slices.ContainsFunc(s.Clusters, leaving)
	}
	return awaitsAdoption(s) || (s.State != wire.CloudStateInstantiating && s.State != wire.CloudStateTerminating)
}

// firstReason describes the first cluster with a problem.
func firstReason(s wire.LogicalCloudStatus) string {
	for _, cluster := range s.Clusters {
		if cluster.Reason.Code != "" {
			return fmt.Sprintf(": cluster %s: %s (%s)", cluster.Reference, cluster.Reason.Message, cluster.Reason.Code)
		}
	}
	return ""
}

// clusterProgress prints a line whenever the status of the cloud in one of its Kubernetes clusters
// changes.
type clusterProgress struct {
	meter *kit.Meter
	// printed contains the last printed line for each cluster reference.
	printed map[string]string
}

func (p *clusterProgress) show(s wire.LogicalCloudStatus) {
	if p.printed == nil {
		p.printed = map[string]string{}
	}
	for _, cluster := range s.Clusters {
		if line := clusterLine(cluster); p.printed[cluster.Reference] != line {
			p.printed[cluster.Reference] = line
			p.meter.Say(line)
		}
	}
}

// failedAfterReady reports whether the cloud was fully applied to a Kubernetes cluster, but a later
// problem keeps its kubeconfigs there from working.
func failedAfterReady(c wire.CloudClusterStatus) bool {
	return c.Step == wire.CloudStepReady && !c.Ready
}

func clusterLine(c wire.CloudClusterStatus) string {
	if failedAfterReady(c) {
		return c.Reference + ": not ready" + reasonSuffix(c.Reason)
	}
	switch c.Step {
	case wire.CloudStepReady, wire.CloudStepRemoved, wire.CloudStepDenied, wire.CloudStepFailed:
		return c.Reference + ": " + string(c.Step) + reasonSuffix(c.Reason)
	default:
		return c.Reference + ": waiting for " + string(c.Step) + reasonSuffix(c.Reason)
	}
}

func reasonSuffix(r wire.WaitReason) string {
	if r.Code == "" {
		return ""
	}
	return ": " + r.Message + " (" + r.Code + ")"
}

const (
	keepNamespaceFlag   = "keep-namespace"
	deleteNamespaceFlag = "delete-namespace"
)

// addKeepNamespace adds --keep-namespace. Every command that can delete a namespace has this flag.
func addKeepNamespace(cmd *cobra.Command, keep *bool) {
	cmd.Flags().BoolVar(keep, keepNamespaceFlag, false,
		"keep the namespace and its content in clusters from which a cloud is removed")
}

// addDeleteNamespace adds --delete-namespace to a command that has --keep-namespace. The flag has
// no environment variable, so that each deletion of volumes is asked for.
func addDeleteNamespace(cmd *cobra.Command, deletes *bool) {
	cmd.Flags().BoolVar(deletes, deleteNamespaceFlag, false,
		"delete the namespace even if it has volume claims, in clusters from which a cloud is removed")
	kit.WithoutVariable(cmd, deleteNamespaceFlag)
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if keeps, _ := cmd.Flags().GetBool(keepNamespaceFlag); keeps && *deletes {
			return kit.Usagef("--keep-namespace and --delete-namespace contradict each other: give only one")
		}
		return run(cmd, args)
	}
}

// showTermination implements terminate --dry-run.
func (f *cloudActionFlags) showTermination(
	ctx context.Context, cmd *cobra.Command, c *client.Client, project, cloud string,
) error {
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

// confirmDeletion asks before a termination deletes volumes, or may do so.
func (f *cloudActionFlags) confirmDeletion(
	ctx context.Context, cmd *cobra.Command, c *client.Client, project, cloud string,
) error {
	preview, err := c.PreviewTermination(ctx, project, cloud, f.options)
	var lines []string
	for _, cluster := range preview.Clusters {
		if cluster.DeletesNamespace && (len(cluster.VolumeClaims) > 0 || cluster.Reason != "") {
			lines = append(lines, kit.OneLine(namespaceLine(preview.Namespace, cluster)))
		}
	}
	if len(lines) == 0 {
		return err
	}
	warning := strings.Join(lines, "\n") + "\nThis cannot be undone."
	//nolint:contextcheck // The question uses the command's context.
	if err := kit.ConfirmByWord(cmd, warning, "delete", "the volumes"); err != nil {
		return fmt.Errorf("logical cloud %s/%s was not terminated: %w", project, cloud, err)
	}
	return nil
}

// namespaceEffects returns what a termination is about to do to the namespace in each cluster.
// The preview is only advice, so errors are ignored unless no server answers.
func (f *cloudActionFlags) namespaceEffects(
	ctx context.Context, c *client.Client, project, cloud string,
) (lines []string, _ error) {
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
