package clouds

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/internal/kubefile"
	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
	"github.com/keysteward/keysteward/node/textfile"
)

// deliver validates the kubeconfigs. With --merge it merges them into kubectl's files, and
// otherwise it writes them as a single kubeconfig.
func (f *kubeconfigFlags) deliver(ctx context.Context, cmd *cobra.Command, a *kit.App, all ...fetchedKubeconfig) error {
	var copies [][]byte
	defer func() { textfile.Clear(copies) }()
	for i, got := range all {
		safe, err := kubefile.Check(got.text, got.plugin)
		if err != nil {
			return err
		}
		all[i].text = safe
		copies = append(copies, safe)
		if expiry := tokenExpiry(safe); !expiry.IsZero() && !f.Quiet {
			printNotes(cmd, "note: the kubeconfig has a token that expires at "+kit.TimeText(expiry)+
				"; to have it renewed, use --exec, or keysteward login --sso if the user has an identity")
		}
	}
	if f.merge {
		return f.mergeInto(ctx, cmd, a, all)
	}
	whole, err := combineKubeconfigs(all)
	if err != nil {
		return err
	}
	defer clear(whole)
	if f.out == "-" {
		return kit.PrintDocument(cmd, whole, yamlDocument(whole))
	}
	return f.write(cmd, whole)
}

func combineKubeconfigs(all []fetchedKubeconfig) (_ []byte, err error) {
	texts := make([][]byte, len(all))
	defer textfile.Clear(texts)
	for i, got := range all {
		texts[i], err = kubefile.WithFullNames(got.text, got.origin)
		if err != nil {
			return nil, err
		}
	}
	return kubefile.Join(texts...)
}

// yamlDocument is a text in YAML that --output can print as JSON.
type yamlDocument []byte

func (d yamlDocument) MarshalJSON() ([]byte, error) { return yaml.YAMLToJSON(d) }

// tokenExpiry returns the earliest expiry of the tokens in a kubeconfig, or the zero time if there
// is none.
func tokenExpiry(text []byte) (first time.Time) {
	// The error is ignored, because the caller has already validated the kubeconfig.
	config, _ := kubeconfig.Load(text)
	for _, user := range valueOrZero(config).AuthInfos {
		_, expiry := kubeconfig.TokenValidity(user.Token)
		endsSooner := !expiry.IsZero() && expiry.Before(first)
		if first.IsZero() || endsSooner {
			first = expiry
		}
	}
	return first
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
	fmt.Fprintf(cmd.ErrOrStderr(), "kubeconfig written to %s%s\n", f.out, f.secretNote(cmd))
	return nil
}

func (f *kubeconfigFlags) secretNote(cmd *cobra.Command) string {
	switch {
	case kit.UsesSSO(cmd):
		return ""
	case f.exec:
		return "; it contains an access token"
	}
	return "; it contains a private key"
}

// mergePaths returns the files that --merge changes.
func (f *kubeconfigFlags) mergePaths(a *kit.App) []string {
	if f.out != "-" {
		return []string{f.out}
	}
	variable, _ := a.LookupEnv("KUBECONFIG")
	return kubefile.Paths(variable)
}

// mergeInto merges the kubeconfigs in order. If the names of one kubeconfig are already taken, the
// others are still merged.
func (f *kubeconfigFlags) mergeInto(
	ctx context.Context, cmd *cobra.Command, a *kit.App, all []fetchedKubeconfig,
) error {
	paths := f.mergePaths(a)
	total := kubefile.Merged{Files: f.removed.Files}
	var taken []error
	for _, got := range all {
		merged, err := kubefile.Merge(ctx, paths, got.text, kubefile.Options{
			Origin:           got.origin,
			FullNames:        true,
			NoNewShortNames:  kit.UsesSSO(cmd),
			Context:          f.context,
			Force:            f.force,
			SetCurrent:       f.setCurrent && len(total.Contexts) == 0,
			SetCurrentIfNone: f.mayChooseContext && !got.unavailable,
		})
		if errors.Is(err, kubefile.ErrTaken) {
			taken = append(taken, fmt.Errorf(
				"%w: choose another name with --kube-context and a REFERENCE, or replace the existing entries with "+
					"--force",
				err))
			continue
		}
		if err != nil {
			return err
		}
		warnOfTakenNames(cmd, got.origin, merged.Taken)
		f.noteOtherNamespaces(cmd, merged)
		total.Contexts = append(total.Contexts, merged.Contexts...)
		total.Files = slices.Compact(append(total.Files, merged.Files...))
		total.Current = merged.Current
	}
	result := kit.Fields{"files": kit.OrEmpty(total.Files), "contexts": total.Contexts}
	if len(f.removed.Contexts) > 0 {
		result["removed"] = f.removed.Contexts
	}
	kit.SetResult(cmd, result)
	if !f.Quiet && len(total.Contexts) > 0 {
		f.printMerged(cmd, paths, total)
	}
	return errors.Join(taken...)
}

// noteOtherNamespaces reports each context that kept a namespace other than its cloud's. An entry
// written before 0.9.0 does not record whether the user or the cloud changed the namespace, so the
// user must decide.
func (f *kubeconfigFlags) noteOtherNamespaces(cmd *cobra.Command, merged kubefile.Merged) {
	for _, name := range merged.Contexts {
		if namespace, differs := merged.OtherNamespaces[name]; differs && !f.Quiet {
			printNotes(cmd, "context "+name+" keeps its namespace, but the cloud's namespace is "+namespace+
				"; to switch to it: kubectl config set-context NAME --namespace "+namespace)
		}
	}
}

func (f *kubeconfigFlags) printMerged(cmd *cobra.Command, paths []string, merged kubefile.Merged) {
	if len(merged.Files) == 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "%s: already up to date\n", kit.OneLine(strings.Join(paths, ", ")))
	} else {
		fmt.Fprintf(cmd.ErrOrStderr(), "merged into %s%s\n",
			kit.OneLine(strings.Join(merged.Files, ", ")), f.secretNote(cmd))
	}
	for _, name := range merged.Contexts {
		fmt.Fprintf(cmd.OutOrStdout(), "%s\n", kit.OneLine(name))
	}
	switch {
	case !kit.UsesSSO(cmd):
	case merged.Current == "" && !f.mayChooseContext:
		printNotes(cmd, "kubectl has no current context: choose one with kubectl config use-context NAME")
	case merged.Current == "":
		printNotes(cmd,
			"kubectl has no current context, because none of these clusters is available: repeat the command later")
	default:
		printNotes(cmd,
			"kubectl uses the context "+merged.Current+"; to choose another: kubectl config use-context NAME")
	}
}

func warnOfTakenNames(cmd *cobra.Command, origin kubefile.Origin, names []string) {
	for _, name := range names {
		printNotes(cmd, fmt.Sprintf(
			"warning: the name %s is taken by a context that is not for this cloud: use kubectl --context %[1]s/%s/%s",
			name, origin.Project, origin.Cloud))
	}
}
