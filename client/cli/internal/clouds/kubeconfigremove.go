package clouds

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/internal/kubefile"
)

type kubeconfigRemoveFlags struct {
	file     string
	contexts []string
	quiet    bool
}

func kubeconfigRemoveCommand(a *kit.App) *cobra.Command {
	f := &kubeconfigRemoveFlags{}
	cmd := &cobra.Command{
		Use:   "remove [PROJECT CLOUD [REFERENCE]]",
		Short: "Remove the contexts of a logical cloud from a kubeconfig",
		Long: `Remove the contexts of a logical cloud from a kubeconfig. Their cluster and user
entries are removed too, unless another context uses them. Only entries created
by "keysteward kubeconfig get" are removed. Instead of a cloud, you can give the
context names that it prints. The command needs no server and revokes nothing:
copies of the credential stay valid.

` + kit.ExitHelp,
		Example: "  keysteward kubeconfig remove shop web\n  keysteward kubeconfig remove alice@eu",
		Args: func(cmd *cobra.Command, args []string) error {
			onlyFlag := len(args) == 0 && len(f.contexts) > 0
			if onlyFlag || areContexts(args) {
				return nil
			}
			return cloudArguments(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd, a, args) },
	}
	cmd.Flags().StringVar(&f.file, "out", "", "file to change (default: $KUBECONFIG, or ~/.kube/config)")
	cmd.Flags().StringArrayVar(&f.contexts, kit.FlagKubeContext, nil,
		"context to remove, under both its short and its full name (repeatable)")
	cmd.Flags().BoolVarP(&f.quiet, "quiet", "q", false, "print errors only")
	_ = cmd.MarkFlagFilename("out")
	return cmd
}

func (f *kubeconfigRemoveFlags) run(cmd *cobra.Command, a *kit.App, args []string) error {
	if areContexts(args) {
		f.contexts = append(f.contexts, args...)
		args = nil
	}
	paths := []string{f.file}
	if f.file == "" {
		variable, _ := a.LookupEnv("KUBECONFIG")
		paths = kubefile.Paths(variable)
	}
	removed, err := kubefile.Remove(cmd.Context(), paths, func(name string, o kubefile.Origin) bool {
		return slices.Equal(args, []string{o.Project, o.Cloud, o.Reference}[:len(args)]) &&
			(len(f.contexts) == 0 || slices.Contains(f.contexts, name))
	})
	if err != nil {
		return err
	}
	kit.SetResult(cmd, kit.Fields{"files": kit.OrEmpty(removed.Files), "contexts": kit.OrEmpty(removed.Contexts)})
	if f.quiet {
		return nil
	}
	if len(removed.Contexts) == 0 {
		printNotes(
			cmd,
			strings.Join(paths, ", ")+": no such context was created by keysteward kubeconfig get; nothing removed",
		)
		return nil
	}
	printNotes(cmd, "removed from "+strings.Join(removed.Files, ", "))
	for _, name := range removed.Contexts {
		fmt.Fprintln(cmd.OutOrStdout(), kit.OneLine(name))
	}
	if removed.Current {
		printNotes(cmd, "the current context was removed: choose another with kubectl config use-context")
	}
	return nil
}

// areContexts reports whether the arguments are names of contexts, such as alice@eu. The name of a
// project has no @.
func areContexts(args []string) bool {
	return len(args) > 0 && !slices.ContainsFunc(args, func(arg string) bool { return !strings.Contains(arg, "@") })
}
