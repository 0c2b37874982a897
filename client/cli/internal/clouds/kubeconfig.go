package clouds

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/kubefile"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
)

const kubeconfigHelp = `Get the kubeconfig for one or all clusters of a logical cloud. The command waits until
the user's certificate is issued. With --no-wait it fails with exit code 3 instead. It warns
if the user lacks rights in a cluster, and fails if users cannot log in to one.

The kubeconfig contains a PRIVATE KEY. It is printed on standard output, written to a file
(--out, mode 0600), or merged into kubectl's file (--merge: $KUBECONFIG, ~/.kube/config,
or the file of --out). An existing file with other content is replaced only with --force.

Contexts are named USER@REFERENCE/PROJECT/CLOUD, and USER@REFERENCE for short. --merge
replaces entries of an earlier merge for the same cluster and cloud. A short name that
belongs to something else stays so, unless you give --force. The current context changes
only with --set-current.

The kubeconfig expires with its certificate. With --exec, kubectl runs "keysteward
credential" to get a valid one from the current --server. Instead of a key the kubeconfig
then contains a new SECRET access token with the role user, which can get this user's
credential and nothing else.

`

type kubeconfigFlags struct {
	kit.Connection

	user, expiresIn          string
	out, context             string
	merge, setCurrent, force bool
	exec, noWait             bool
}

func KubeconfigCommand(a *kit.App) *cobra.Command {
	return kit.Group("kubeconfig", "Get kubeconfigs for users of logical clouds", kubeconfigGetCommand(a), kubeconfigRemoveCommand(a))
}

func kubeconfigGetCommand(a *kit.App) *cobra.Command {
	f := &kubeconfigFlags{}
	cmd := &cobra.Command{
		Use:   "get PROJECT CLOUD [REFERENCE]",
		Short: "Get the kubeconfig for one or all clusters of a logical cloud",
		Long:  kubeconfigHelp + kit.ExitHelp,
		Example: `  keysteward kubeconfig get shop web eu --merge && kubectl --context alice@eu get pods
  keysteward kubeconfig get shop web eu --merge --exec --set-current
  keysteward kubeconfig get shop web --user bob --exec --out bob.kubeconfig`,
		Args: cloudAndMaybeReference,
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd, a, args) },
	}
	f.AddTo(cmd, waitTimeout)
	flags := cmd.Flags()
	flags.StringVar(&f.out, "out", "-", "output file; -: standard output")
	kit.AllowStdout(cmd, "-")
	flags.BoolVar(&f.merge, "merge", false, "merge into the file that kubectl uses, or into --out")
	flags.StringVar(&f.context, "context", "", "with --merge and a REFERENCE: context name (default USER@REFERENCE)")
	flags.BoolVar(&f.setCurrent, "set-current", false, "with --merge: set the current context")
	flags.BoolVar(&f.force, "force", false, "replace an existing file or entries with the same name")
	flags.BoolVar(&f.exec, "exec", false, "create a kubeconfig without a key that gets the current certificate when used")
	flags.StringVar(&f.user, "user", "", "user of the cloud (default: its first one)")
	flags.StringVar(&f.expiresIn, "expires-in", "365d", "with --exec: validity of the access token, such as 30d; 0: no expiry")
	flags.BoolVar(&f.noWait, "no-wait", false, "do not wait for the certificate")
	_ = cmd.MarkFlagFilename("out")
	kit.WithoutVariable(cmd, "user")
	return cmd
}

func cloudAndMaybeReference(cmd *cobra.Command, args []string) error {
	if len(args) == 3 {
		return nil
	}
	if len(args) > 3 {
		return kit.Usagef("%s takes a project, a logical cloud and at most one cluster reference, got %s", kit.CommandPath(cmd), kit.Quoted(args))
	}
	return namedArguments(cloudParents...)(cmd, args)
}

func (f *kubeconfigFlags) check(args []string) error {
	switch {
	case !f.merge && (f.setCurrent || f.context != ""):
		return kit.Usagef("--set-current and --kube-context need --merge")
	case f.context != "" && len(args) < 3:
		return kit.Usagef("--kube-context needs a cluster REFERENCE")
	case f.out == "":
		return kit.Usagef("--out is empty: expected a file, or - for standard output")
	}
	return nil
}

func (f *kubeconfigFlags) run(cmd *cobra.Command, a *kit.App, args []string) error {
	if f.user == "" && cmd.Flags().Changed("user") {
		return kit.Usagef("--user is empty: omit it for the cloud's first user")
	}
	if err := f.check(args); err != nil {
		return err
	}
	return f.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
		var warnings []string
		o := client.KubeconfigOptions{Project: args[0], Cloud: args[1], User: f.user, Exec: f.exec, Warnings: &warnings}
		if len(args) > 2 {
			o.Reference = args[2]
		}
		text, err := f.get(ctx, cmd, a, c, o)
		if err != nil {
			return err
		}
		defer clear(text)
		for _, warning := range warnings {
			kit.Warn(cmd, warning)
		}
		cluster, err := c.Cluster(ctx)
		if err != nil {
			return err
		}
		origin := kubefile.Origin{ClusterID: cluster.ClusterID, Project: o.Project, Cloud: o.Cloud}
		deliver := func(plugin *kubefile.Plugin) error { return f.deliver(ctx, cmd, a, origin, text, plugin) }
		if f.exec {
			return f.withPlugin(ctx, cmd, a, c, o, deliver)
		}
		return deliver(nil)
	})(cmd, args)
}

func (f *kubeconfigFlags) deliver(
	ctx context.Context, cmd *cobra.Command, a *kit.App, origin kubefile.Origin, text []byte, plugin *kubefile.Plugin,
) error {
	safe, err := kubefile.Check(text, plugin)
	if err != nil {
		return err
	}
	defer clear(safe)
	if ends := tokenExpiry(safe); !ends.IsZero() && !f.Quiet {
		printNotes(cmd, "note: a cluster signs no certificates, so the kubeconfig has a token that expires at "+kit.TimeText(ends)+
			"; with --exec it is renewed")
	}
	if f.merge {
		return f.mergeInto(ctx, cmd, a, origin, safe)
	}
	whole, err := kubefile.WithFullNames(safe, origin)
	if err != nil {
		return err
	}
	defer clear(whole)
	if f.out == "-" {
		return kit.PrintDocument(cmd, whole, yamlDocument(whole))
	}
	return f.write(cmd, whole)
}

// yamlDocument is a text in YAML that --output can print as JSON.
type yamlDocument []byte

func (d yamlDocument) MarshalJSON() ([]byte, error) { return yaml.YAMLToJSON(d) }

// tokenExpiry returns the earliest expiry of the tokens in a kubeconfig, or the zero time if there is none.
func tokenExpiry(text []byte) (first time.Time) {
	// The error is ignored, because the caller has already validated the kubeconfig.
	config, _ := kubeconfig.Load(text)
	for _, user := range pointedTo(config).AuthInfos {
		_, ends := kubeconfig.TokenValidity(user.Token)
		endsSooner := !ends.IsZero() && ends.Before(first)
		if first.IsZero() || endsSooner {
			first = ends
		}
	}
	return first
}

func (f *kubeconfigFlags) get(
	ctx context.Context, cmd *cobra.Command, a *kit.App, c *client.Client, o client.KubeconfigOptions,
) (client.Kubeconfig, error) {
	if f.noWait {
		o.Hold = -1
		return c.Kubeconfig(ctx, o)
	}
	w := kit.NewWaiting(cmd.ErrOrStderr(), a.Terminal(cmd.ErrOrStderr()), f.Quiet)
	defer w.End()
	if w.Terminal {
		// Ask the server to answer every second, so that the elapsed time on the terminal keeps advancing.
		o.Hold = time.Second
	}
	return c.AwaitKubeconfig(ctx, o, func(p wire.PendingKubeconfig) { w.Show(pendingLine(p)) })
}

func pendingLine(p wire.PendingKubeconfig) string {
	line := "waiting for cluster " + p.Reference
	if n := len(p.Waiting) - 1; n > 0 {
		line += " and " + format.Plural(n, "other")
	}
	line += ": " + string(p.Step) + ": " + p.Message
	if p.Reason != "" && p.Reason != string(p.Step) {
		line += " (" + p.Reason + ")"
	}
	return line
}

func (f *kubeconfigFlags) write(cmd *cobra.Command, text []byte) error {
	err := kubefile.Write(f.out, text, f.force)
	if errors.Is(err, kubefile.ErrOccupied) {
		return fmt.Errorf("%w: use --merge to add to it, or --force to replace it", err)
	}
	if err != nil {
		return err
	}
	kit.SetResult(cmd, kit.Fields{"files": []string{f.out}})
	if f.Quiet {
		return nil
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "kubeconfig written to %s%s\n", f.out, f.secretNote())
	return nil
}

func (f *kubeconfigFlags) secretNote() string {
	if f.exec {
		return "; it contains an access token"
	}
	return "; it contains a private key"
}

func (f *kubeconfigFlags) mergeInto(ctx context.Context, cmd *cobra.Command, a *kit.App, origin kubefile.Origin, text []byte) error {
	paths := []string{f.out}
	if f.out == "-" {
		variable, _ := a.LookupEnv("KUBECONFIG")
		paths = kubefile.Paths(variable)
	}
	merged, err := kubefile.Merge(ctx, paths, text, kubefile.Options{
		Origin: origin, FullNames: true, Context: f.context, SetCurrent: f.setCurrent, Force: f.force,
	})
	if errors.Is(err, kubefile.ErrTaken) {
		return fmt.Errorf("%w: choose another name with --kube-context and a REFERENCE, or replace them with --force", err)
	}
	for _, name := range merged.Taken {
		printNotes(cmd, fmt.Sprintf("warning: the name %s is taken and does not lead to this cloud: use kubectl --context %[1]s/%s/%s",
			name, origin.Project, origin.Cloud))
	}
	if err != nil {
		return err
	}
	kit.SetResult(cmd, kit.Fields{"files": kit.OrEmpty(merged.Files), "contexts": merged.Contexts})
	if f.Quiet {
		return nil
	}
	if len(merged.Files) == 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "%s: already up to date\n", kit.OneLine(strings.Join(paths, ", ")))
	} else {
		fmt.Fprintf(cmd.ErrOrStderr(), "merged into %s%s\n", kit.OneLine(strings.Join(merged.Files, ", ")), f.secretNote())
	}
	for _, name := range merged.Contexts {
		fmt.Fprintf(cmd.OutOrStdout(), "%s\n", kit.OneLine(name))
	}
	return nil
}
