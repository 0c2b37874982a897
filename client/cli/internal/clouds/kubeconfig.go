package clouds

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/internal/kubefile"
	"github.com/keysteward/keysteward/node/format"
)

const kubeconfigHelp = `Get the kubeconfig for one or all clusters of a logical cloud. The command waits until
the user's certificate is issued. With --no-wait it fails with exit code 3 instead. It warns
if the user lacks rights in a cluster, and fails if users cannot log in to one.

The kubeconfig contains a PRIVATE KEY. It is printed on standard output, written to a file
(--out, mode 0600), or merged into kubectl's file (--merge: $KUBECONFIG, ~/.kube/config,
or the file of --out). An existing file with other content is replaced only with --force.

Contexts are named USER@REFERENCE/PROJECT/CLOUD, and USER@REFERENCE for short. --merge
updates the address and credentials of an earlier merge for the same cluster and cloud, and
keeps your own settings there, such as proxy-url. A short name that is already used for
something else is replaced only with --force. The current context changes only with
--set-current.

The kubeconfig expires with its certificate. With --exec, kubectl runs
"keysteward credential" to get a valid certificate from the current --server.
Instead of a key, the kubeconfig then contains a new SECRET access token with
the role user, which can get this user's credential and nothing else.

After "keysteward login --sso", the kubeconfig has no secret: kubectl uses your
session. Without arguments, the command covers all your clouds. --merge then
adds only the full context names, and removes previously merged contexts of
clouds that you can no longer access. If kubectl has no current context and all
your clouds are in one project, --merge selects a context whose cluster is
available.

`

type kubeconfigFlags struct {
	kit.Connection

	user, expiresIn          string
	out, context             string
	merge, setCurrent, force bool
	exec, noWait             bool

	// removed lists the contexts that this run has removed, because the person no longer has access
	// to their clouds.
	removed kubefile.Removed
	// mayChooseContext lets a merge set kubectl's current context if there is none.
	mayChooseContext bool
}

func KubeconfigCommand(a *kit.App) *cobra.Command {
	return kit.Group("kubeconfig", "Get kubeconfigs for users of logical clouds",
		kubeconfigGetCommand(a), kubeconfigRemoveCommand(a))
}

func kubeconfigGetCommand(a *kit.App) *cobra.Command {
	f := &kubeconfigFlags{}
	cmd := &cobra.Command{
		Use:   "get [PROJECT CLOUD [REFERENCE]]",
		Short: "Get the kubeconfig for one or all clusters of a logical cloud",
		Long:  kubeconfigHelp + kit.ExitHelp,
		Example: `  keysteward kubeconfig get shop web eu --merge && kubectl --context alice@eu get pods
  keysteward kubeconfig get shop web eu --merge --exec --set-current
  keysteward kubeconfig get shop web --user bob --exec --out bob.kubeconfig
  keysteward kubeconfig get --merge`,
		Args: optionalCloudArguments,
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd, a, args) },
	}
	f.AddTo(cmd, waitTimeout)
	flags := cmd.Flags()
	flags.StringVar(&f.out, "out", "-", "output file; -: standard output")
	kit.AllowStdout(cmd, "-")
	flags.BoolVar(&f.merge, "merge", false, "merge into the file that kubectl uses, or into --out")
	flags.StringVar(
		&f.context,
		"context",
		"",
		"name of the kubectl context (needs --merge and a REFERENCE; default USER@REFERENCE)",
	)
	flags.BoolVar(&f.setCurrent, "set-current", false, "with --merge: set the current context")
	flags.BoolVar(&f.force, "force", false, "replace an existing file or entries with the same name")
	flags.BoolVar(&f.exec, "exec", false,
		"create a kubeconfig that has no key, and fetches the current certificate when used")
	flags.StringVar(&f.user, "user", "", "user of the cloud (default: its first one)")
	flags.StringVar(&f.expiresIn, "expires-in", "365d",
		"lifetime of the access token that --exec creates, such as 30d; 0: no expiry")
	flags.BoolVar(&f.noWait, "no-wait", false, "do not wait for the certificate")
	_ = cmd.MarkFlagFilename("out")
	kit.WithoutVariable(cmd, "user")
	return cmd
}

// optionalCloudArguments also accepts no arguments. Whether a cloud must be named depends on the
// credentials, so the command checks that later.
func optionalCloudArguments(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	return cloudArguments(cmd, args)
}

func cloudArguments(cmd *cobra.Command, args []string) error {
	if len(args) == 3 {
		return nil
	}
	if len(args) > 3 {
		return kit.Usagef("%s takes a project, a logical cloud and at most one cluster reference, got %s",
			kit.CommandPath(cmd), kit.Quoted(args))
	}
	return namedArguments(cloudParents...)(cmd, args)
}

func (f *kubeconfigFlags) check(args []string) error {
	switch {
	case !f.merge && (f.setCurrent || f.context != ""):
		return kit.Usagef("--set-current and --kube-context need --merge")
	case f.context != "" && len(args) < 3:
		return kit.Usagef("--kube-context needs a cluster REFERENCE")
	case f.merge && f.force && len(args) == 0:
		return kit.Usagef("--force with --merge needs a cloud: name the cloud whose entries you want to replace")
	case f.user != "" && len(args) == 0:
		return kit.Usagef("--user needs a cloud")
	case f.out == "":
		return kit.Usagef("--out is empty: expected a file, or - for standard output")
	}
	return nil
}

func (f *kubeconfigFlags) run(cmd *cobra.Command, a *kit.App, args []string) error {
	if err := f.check(args); err != nil {
		return err
	}
	return f.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
		if kit.UsesSSO(cmd) {
			return f.getOwn(ctx, cmd, a, c, args)
		}
		if err := cloudArguments(cmd, args); err != nil {
			return fmt.Errorf("%w; the project and cloud are optional only after keysteward login --sso", err)
		}
		o := f.options(args)
		got, err := f.receive(ctx, cmd, a, c, o)
		if err != nil {
			return err
		}
		defer clear(got.text)
		deliver := func(plugin *kubefile.Plugin) error {
			got.plugin = plugin
			return f.deliver(ctx, cmd, a, got)
		}
		if f.exec {
			return f.withPlugin(ctx, cmd, a, c, o, deliver)
		}
		return deliver(nil)
	})(cmd, args)
}

func (f *kubeconfigFlags) options(args []string) client.KubeconfigOptions {
	return client.KubeconfigOptions{
		Project:   args[0],
		Cloud:     args[1],
		Reference: cmp.Or(args[2:]...),
		User:      f.user,
		Exec:      f.exec,
	}
}

// fetchedKubeconfig is the kubeconfig of one user of one cloud, as the server sent it.
type fetchedKubeconfig struct {
	origin kubefile.Origin
	text   []byte
	// plugin, if set, replaces the credentials.
	plugin *kubefile.Plugin
	// warned is set if the server has warned that the kubeconfig may not work. unavailable is set
	// if the server knows that the kubeconfig does not work.
	warned, unavailable bool
}

func (f *kubeconfigFlags) receive(
	ctx context.Context, cmd *cobra.Command, a *kit.App, c *client.Client, o client.KubeconfigOptions,
) (fetchedKubeconfig, error) {
	var warnings []string
	o.Warnings = &warnings
	text, err := f.get(ctx, cmd, a, c, o)
	if err != nil {
		return fetchedKubeconfig{}, err
	}
	for _, warning := range warnings {
		kit.Warn(cmd, warning)
	}
	cluster, err := c.Cluster(ctx)
	if err != nil {
		clear(text)
		return fetchedKubeconfig{}, err
	}
	origin := kubefile.Origin{ClusterID: cluster.ClusterID, Project: o.Project, Cloud: o.Cloud}
	return fetchedKubeconfig{origin: origin, text: text, warned: len(warnings) > 0}, nil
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
		// Ask the server to answer every second, so that the elapsed time on the terminal keeps
		// advancing.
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
