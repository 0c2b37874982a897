package cli

import (
	"crypto/rand"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"
)

// app contains what commands need from the process, so that tests can replace it.
type app struct {
	version   string
	lookupEnv func(name string) (string, bool)
	terminal  func(w io.Writer) bool
	random    io.Reader
	now       func() time.Time
	command   func() string // how kubectl calls this program
	proc      string        // where /proc is mounted

	completionTimeout time.Duration // 0 is the default
}

// New returns the keysteward command with all client commands. Version is for `keysteward version`.
// Flags of commands that main adds are also bound to the environment, unless they have a
// PersistentPreRunE of their own, which then calls BindEnv.
func New(version string) *cobra.Command {
	return (&app{version: version, lookupEnv: os.LookupEnv, terminal: isTerminal, random: rand.Reader, now: time.Now, command: ownCommand, proc: "/proc"}).root()
}

func (a *app) root() *cobra.Command {
	root := &cobra.Command{
		Use:   "keysteward",
		Short: "Manage Ethereum validator keys and logical cloud certificates",
		Long: `Manage Ethereum validator keys and logical cloud certificates.

Keysteward allocates validator keys to pods, makes their deposits, and never gives
one key to two pods. It also issues certificates and kubeconfigs to the users of
logical clouds, which span several Kubernetes clusters.

Begin with keysteward login, which saves servers and credentials, and
keysteward status.

Flags can also be set by environment variables: --token-file by
KEYSTEWARD_TOKEN_FILE. A flag overrides its variable. Lists take --namespace,
--pod and --watch only as flags.

` + exitHelp,
		SilenceUsage:  true,
		SilenceErrors: true,
		Args:          subcommandOnly,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if version, _ := cmd.Flags().GetBool("version"); version {
				return a.printVersion(cmd, nil)
			}
			return cmd.Help()
		},
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error { return a.prepare(cmd) },
	}
	root.Flags().Bool("version", false, "print the version")
	root.SetFlagErrorFunc(flagError)
	root.AddCommand(
		a.allocateCommand(), a.holdCommand(), a.signerProxyCommand(), a.releaseCommand(), a.assignmentsCommand(), a.keysCommand(), a.depositsCommand(),
		a.cloudsCommand(), a.applyCommand(), a.kubeconfigCommand(), a.credentialCommand(), a.clusterCommand(), a.sealCommand(), a.tokensCommand(), a.backupCommand(), a.restoreCommand(), a.auditCommand(), a.initCommand(), a.depositDataCommand(), a.tlsCommand(), a.versionCommand(),
	)
	root.AddCommand(a.statusCommand(), a.loginCommand(), a.contextCommand(), a.getCommand())
	a.addConventions(root)
	return root
}

// addConventions adds what all commands below parent have in common.
func (a *app) addConventions(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		addAliases(cmd)
		addContextFlag(cmd)
		a.addCompletion(cmd)
		a.addConventions(cmd)
	}
}

// prepare completes the parsed flags.
func (a *app) prepare(cmd *cobra.Command) error {
	if err := bindEnv(cmd, a.lookupEnv); err != nil {
		return err
	}
	return keepKubeContext(cmd)
}

func subcommandOnly(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	return unknownCommand(cmd, args[0])
}

// group returns a command that only has subcommands.
func group(use, short string, commands ...*cobra.Command) *cobra.Command {
	g := &cobra.Command{
		Use: use, Short: short, Args: subcommandOnly,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return usagef("%q needs a subcommand: %s", cmd.CommandPath(), strings.Join(subcommands(cmd), ", "))
		},
	}
	g.AddCommand(commands...)
	return g
}

func requireFlags(cmd *cobra.Command, flags ...string) error {
	for _, name := range flags {
		if flag := cmd.Flags().Lookup(name); flag.Value.String() == flag.DefValue && !flag.Changed {
			return usagef("--%s is required (or the environment variable %s)", name, EnvName(name))
		}
	}
	return nil
}

func isTerminal(w io.Writer) bool {
	file, ok := w.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}
