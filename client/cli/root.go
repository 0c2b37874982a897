package cli

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli/internal/admin"
	"github.com/keysteward/keysteward/client/cli/internal/clouds"
	"github.com/keysteward/keysteward/client/cli/internal/deposits"
	"github.com/keysteward/keysteward/client/cli/internal/keyarg"
	"github.com/keysteward/keysteward/client/cli/internal/keys"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/cli/internal/pauses"
	"github.com/keysteward/keysteward/client/cli/internal/pods"
	"github.com/keysteward/keysteward/client/cli/internal/pq"
	"github.com/keysteward/keysteward/client/cli/internal/seed"
	"github.com/keysteward/keysteward/client/cli/internal/sidecars"
	"github.com/keysteward/keysteward/client/contexts"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// EnvName returns the environment variable of a flag: KEYSTEWARD_TOKEN_FILE for token-file.
func EnvName(flag string) string { return kit.EnvName(flag) }

// WarnOfUnknownVariables logs each KEYSTEWARD_ variable that no command reads, together with the
// most similar variable that cmd does read. It logs no values. The variables in known are accepted,
// and so are those that Kubernetes sets for Services.
func WarnOfUnknownVariables(cmd *cobra.Command, log *slog.Logger, known ...string) {
	readDirectly := []string{
		kit.TokenVariable, EnvName(kit.FlagContext), contexts.Variable, clouds.UserTokenVariable, clouds.UserCAVariable,
	}
	kit.WarnOfUnknownVariables(cmd, log, os.Environ(), append(readDirectly, known...))
}

// New returns the keysteward command with all client commands. `keysteward version` prints version.
// The flags of commands that package main adds are also bound to the environment. A command with
// its own PersistentPreRunE must call [kit.BindEnv] itself.
func New(version string) *cobra.Command {
	cmd := newRootCommand(&kit.App{
		Version: version, LookupEnv: os.LookupEnv, Terminal: kit.IsTerminal, Random: rand.Reader, Now: time.Now,
		Command: clouds.OwnCommand, Proc: "/proc",
	})
	refuseUnavailable(cmd, runtime.GOOS, validator.CanSign)
	return cmd
}

func newRootCommand(a *kit.App) *cobra.Command {
	root := &cobra.Command{
		Use:   "keysteward",
		Short: "Manage Ethereum validator keys and logical cloud certificates",
		Long: `Manage Ethereum validator keys and logical cloud certificates.

Keysteward keeps validator keys, divides them among pods and signs for those pods. A
keystore is in at most one pod, and the cluster never signs two conflicting messages.
It also issues certificates and kubeconfigs to the users of logical clouds, which
span several Kubernetes clusters.

To try it, run keysteward-local, which starts a cluster on this machine. For an existing
cluster, begin with keysteward login, which saves servers and credentials. Then run
keysteward status.

Flags can also be set by environment variables, such as KEYSTEWARD_TOKEN_FILE for
--token-file. A flag overrides its variable. Commands that list objects ignore the variables
of --namespace, --pod and --watch.

` + kit.ExitHelp,
		Example: "  keysteward login prod --server https://node-1:8200 --ca-file ca.pem\n" +
			"  keysteward status\n  keysteward get keys",
		SilenceUsage:  true,
		SilenceErrors: true,
		Args:          kit.SubcommandOnly,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if version, _ := cmd.Flags().GetBool("version"); version {
				fmt.Fprint(cmd.OutOrStdout(), admin.VersionLine(a))
				return nil
			}
			return cmd.Help()
		},
		PersistentPreRunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Name() == cobra.ShellCompRequestCmd {
				addCompletion(a, cmd.Root())
			}
			return prepare(a, cmd, args)
		},
	}
	root.Flags().Bool("version", false, "print the version")
	root.SetFlagErrorFunc(kit.FlagError)
	separateConnectionFlags(root)
	addGroup(root, "start", "Start here",
		admin.LoginCommand(a), admin.StatusCommand(a), seed.InitCommand(a), clouds.ApplyCommand(a),
		getCommand(a), describeCommand(a))
	addGroup(root, "keys", "Validator keys",
		keys.PoolsCommand(a), keys.Command(a), pods.AssignmentsCommand(a), pauses.PauseCommand(a),
		pauses.ResumeCommand(a), deposits.Command(a), deposits.DataCommand(a), pq.Command(a))
	addGroup(
		root,
		"pods",
		"For validators' pods",
		sidecars.SignerProxyCommand(
			a,
		),
		sidecars.AllocateCommand(a),
		sidecars.HoldCommand(a),
		sidecars.ReleaseCommand(a),
	)
	addGroup(root, "clouds", "Logical clouds", clouds.CloudsCommand(a), clouds.KubeconfigCommand(a),
		clouds.CredentialCommand(a))
	addGroup(root, ClusterGroup, "The cluster", admin.ClusterCommand(a), admin.BackupCommand(a),
		admin.RestoreCommand(a), admin.SealCommand(a))
	addGroup(root, "access", "Access", admin.WhoamiCommand(a), admin.LogoutCommand(a), admin.TokensCommand(a),
		admin.PeopleCommand(a), admin.TLSCommand(), admin.ContextCommand(a), admin.AuditCommand(a, keyarg.OfFlag))
	root.AddCommand(admin.VersionCommand(a))
	addConventions(root)
	suggestEquivalents(root)
	return root
}

// ClusterGroup is the group in the help that has the commands for running the cluster.
const ClusterGroup = "cluster"

func addGroup(root *cobra.Command, id, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: id, Title: title + ":"})
	for _, cmd := range commands {
		cmd.GroupID = id
	}
	root.AddCommand(commands...)
}

// addConventions adds aliases, --context, --output, paths and examples to all commands below
// parent.
func addConventions(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		addAliases(cmd)
		kit.AddContextFlag(cmd)
		if !kit.IsGroup(cmd) && !isService(cmd) && cmd.Flags().Lookup("output") == nil {
			kit.AddResult(cmd)
		}
		if depth := pathDepth(cmd); depth > 1 {
			kit.TakePaths(cmd, depth)
		}
		addConventions(cmd)
		addExample(cmd)
	}
}

// pathDepth returns how many nested names a command takes as arguments, such as 2 for PROJECT
// CLOUD. It is 0 for other arguments.
func pathDepth(cmd *cobra.Command) int {
	subjects, _ := argumentSubjects(cmd)
	if first := cmp.Or(subjects...); first != "PROJECT" && first != "PROVIDER" {
		return 0
	}
	return len(subjects)
}

// WithResult adds --output to a command that is added after [New]. With JSON or YAML, the command's
// messages go to standard error, and standard output gets the value of [SetResult].
func WithResult(cmd *cobra.Command) *cobra.Command {
	kit.AddResult(cmd)
	return cmd
}

// SetResult sets what --output prints for a running command from [WithResult].
func SetResult(cmd *cobra.Command, value any) { kit.SetResult(cmd, value) }

// prepare sets flags from environment variables, after the command line is parsed. It also supports
// scripts that pass a kubeconfig's context as --context instead of --kube-context.
func prepare(a *kit.App, cmd *cobra.Command, args []string) error {
	if err := kit.BindEnv(cmd, a.LookupEnv); err != nil {
		return err
	}
	// The flags of a pod's commands say who the pod is, and a running validator may have empty ones.
	inPod := isService(cmd) || cmd.Name() == "allocate"
	if err := kit.RejectEmptySelectors(cmd, args); err != nil && !inPod && cmd.Name() != cobra.ShellCompRequestCmd {
		return err
	}
	if err := kit.ResolveDashes(cmd); err != nil {
		return err
	}
	if err := kit.SplitFlags(cmd); err != nil {
		return err
	}
	if !isService(cmd) {
		kit.CheckOutput(cmd)
	}
	return kit.KeepKubeContext(cmd)
}

var verbAliases = map[string][]string{
	"list": {"ls"}, "show": {"get", "describe"}, "get": {"show", "describe"}, "delete": {"rm"}, "remove": {"rm"},
}

// addAliases lets a subcommand also be called by the common synonyms of its verb, such as ls for
// list.
func addAliases(cmd *cobra.Command) {
	// "kubeconfig get" has no aliases, because "show" or "describe" must not print a private key.
	if !cmd.Parent().HasParent() || cmd.Parent().Name() == "kubeconfig" {
		return
	}
	for _, alias := range verbAliases[cmd.Name()] {
		hasName := func(c *cobra.Command) bool { return c.Name() == alias || c.HasAlias(alias) }
		if !slices.ContainsFunc(cmd.Parent().Commands(), hasName) {
			cmd.Aliases = append(cmd.Aliases, alias)
		}
	}
}
