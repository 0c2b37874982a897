package cli

import (
	"cmp"
	"context"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/admin"
	"github.com/keysteward/keysteward/client/cli/internal/clouds"
	"github.com/keysteward/keysteward/client/cli/internal/keyarg"
	"github.com/keysteward/keysteward/client/cli/internal/keys"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/cli/internal/pods"
)

// completers has the function that lists the candidates for each subject. A subject is the kind of
// object that an argument or flag refers to, spelled like its placeholder in a usage line.
var completers = map[string]kit.Completer{
	"PUBLICKEY": keyarg.Candidates,
	"TOKEN":     admin.TokenCandidates,
	"NODE":      admin.MemberCandidates,
	"KEK":       admin.KEKCandidates,
	"NAMESPACE": pods.Candidates(func(a wire.Allocation, _ kit.CommandLine) (string, bool) {
		return a.Namespace, true
	}),
	"POD": pods.Candidates(func(a wire.Allocation, l kit.CommandLine) (string, bool) {
		return a.Pod, l.Allows("NAMESPACE", a.Namespace)
	}),
	"UID": pods.Candidates(func(a wire.Allocation, l kit.CommandLine) (string, bool) {
		return a.PodUID, l.Allows("NAMESPACE", a.Namespace) && l.Names["POD"] == a.Pod
	}),
	"POOL":       keys.PoolCandidates,
	"PROJECT":    clouds.ObjectCandidates(clouds.ProjectKind),
	"PROVIDER":   clouds.ObjectCandidates(clouds.ProviderKind),
	"CLUSTER":    clouds.ObjectCandidates(clouds.KubernetesClusterKind),
	"CLOUD":      clouds.ObjectCandidates(clouds.CloudKind),
	"REFERENCE":  clouds.ObjectCandidates(clouds.ReferenceKind),
	"PERMISSION": clouds.ObjectCandidates(clouds.PermissionKind),
	"QUOTA":      clouds.ObjectCandidates(clouds.QuotaKind),
	"KV":         clouds.ObjectCandidates(clouds.KeyValuesKind),
}

// completionTimeout limits the requests for one completion. It leaves time to skip one server that
// does not answer.
const completionTimeout = 3 * time.Second

var (
	// argumentWord matches a placeholder in a usage line, such as PUBLICKEY….
	argumentWord    = regexp.MustCompile(`[A-Z][A-Z|:]+(…|\.\.\.)?`)
	withoutBrackets = strings.NewReplacer("[", "", "(", "")
	// plainWord matches words that a shell does not expand. Only such words are suggested, because
	// the suggestions come from servers.
	plainWord = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._@:/+=-]*$`)
	pathWord  = regexp.MustCompile(`FILE|PATH|DIR|FOLDER`)

	// groupSubjects maps a command group, such as "tokens", to the kind of object that the
	// placeholders NAME and ID stand for in the usage lines of that group.
	groupSubjects = map[string]string{
		"tokens": "TOKEN", "seal": "KEK", "projects": "PROJECT", "providers": "PROVIDER",
		"clusters": "CLUSTER", "clouds": "CLOUD", "references": "REFERENCE",
		"permissions": "PERMISSION", "quotas": "QUOTA", "kv": "KV", "pools": "POOL",
		"users": "USER", "groups": "GROUP", "roles": "ROLE",
	}
	// flagSubjects maps the name of a flag to the kind of object that its value refers to.
	flagSubjects = map[string]string{
		kit.FlagContext: "CONTEXT",
		"pod":           "POD",
		"namespace":     "NAMESPACE",
		"pod-uid":       "UID",
		"into":          "PUBLICKEY",
		"pool":          "POOL",
		"project":       "PROJECT",
		"cloud":         "CLOUD",
		"ref":           "REFERENCE",
		"provider":      "PROVIDER",
		"cluster":       "CLUSTER",
	}
)

// addCompletion sets up shell completion for all commands below parent. The placeholders in the
// usage line determine what is suggested for each argument. The name of a flag determines what is
// suggested for its value.
//
// It runs only when a shell asks, because cobra keeps the completions of flags in a global map, and
// never frees them.
func addCompletion(a *kit.App, parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		cmd.Flags().VisitAll(func(flag *pflag.Flag) {
			if values := flag.Annotations[kit.FixedValues]; values != nil {
				_ = cmd.RegisterFlagCompletionFunc(flag.Name,
					cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
			} else if subject := flagSubjects[flag.Name]; subject != "" && cmd.Flags().Lookup("server") != nil {
				_ = cmd.RegisterFlagCompletionFunc(flag.Name, completionFor(a, subject))
			}
		})
		if cmd.ValidArgsFunction == nil {
			cmd.ValidArgsFunction = withPathCompletion(argumentCompletion(a))
		}
		addCompletion(a, cmd)
	}
}

// withPathCompletion lets next also complete the last name of a path, such as shop/w.
func withPathCompletion(next cobra.CompletionFunc) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		depth := pathDepth(cmd)
		if depth == 0 {
			return next(cmd, args, typed)
		}
		parents, last := path.Split(typed)
		if parents != "" {
			args = append(slices.Clone(args), strings.TrimSuffix(parents, "/"))
		}
		found, directive := next(cmd, kit.SplitPaths(args, depth), last)
		for i, line := range found {
			if !strings.HasPrefix(line, "_") { // Cobra's hints begin with "_".
				found[i] = parents + line
			}
		}
		return found, directive
	}
}

func argumentCompletion(a *kit.App) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		subjects, repeats := argumentSubjects(cmd)
		at := len(args)
		last := len(subjects) - 1
		if repeats {
			at = min(at, last)
		}
		creates := slices.Contains([]string{"create", "add", "register"}, cmd.Name())
		switch {
		case at > last, at == last && creates && subjects[at] != "KEK" && !repeats:
			return nil, cobra.ShellCompDirectiveNoFileComp
		case pathWord.MatchString(subjects[at]):
			return nil, cobra.ShellCompDirectiveDefault
		}
		found, directive := completionFor(a, subjects[at])(cmd, args, typed)
		return slices.DeleteFunc(found, func(line string) bool {
			name, _, _ := strings.Cut(line, "\t")
			return slices.Contains(args[at:], name)
		}), directive
	}
}

// argumentSubjects returns the kind of object that each argument refers to, and whether the last
// argument can be repeated.
func argumentSubjects(cmd *cobra.Command) (subjects []string, repeats bool) {
	usage, _, _ := strings.Cut(withoutBrackets.Replace(cmd.Use), " -")
	for _, word := range argumentWord.FindAllStringSubmatch(usage, -1) {
		subject := strings.TrimSuffix(word[0], word[1])
		if subject == "NAME" || subject == "ID" {
			subject = groupSubjects[cmd.Parent().Name()]
		}
		subjects = append(subjects, subject)
		repeats = word[1] != ""
	}
	return subjects, repeats
}

// completionFor returns the completion function for one kind of object. If the lookup fails, shells
// that support hints show the error.
func completionFor(a *kit.App, subject string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) (lines []string, _ cobra.ShellCompDirective) {
		found, err := candidatesFor(a, cmd, subject, args, typed)
		if err != nil {
			return cobra.AppendActiveHelp(nil, plainText(err.Error())), cobra.ShellCompDirectiveNoFileComp
		}
		for _, name := range slices.Sorted(maps.Keys(found)) {
			if strings.HasPrefix(name, typed) && plainWord.MatchString(name) {
				lines = append(lines, strings.TrimSpace(cobra.CompletionWithDesc(name, plainText(found[name]))))
			}
		}
		return lines, cobra.ShellCompDirectiveNoFileComp
	}
}

// plainText returns text on one line, without the characters that a shell's completion script could
// interpret.
func plainText(text string) string {
	return strings.NewReplacer("$", "", "`", "", `\`, "", "%", "").Replace(kit.OneLine(text))
}

func candidatesFor(
	a *kit.App, cmd *cobra.Command, subject string, args []string, typed string,
) (kit.Candidates, error) {
	if subject == "CONTEXT" {
		return admin.ContextCandidates(a)
	}
	if completers[subject] == nil || cmd.Flags().Lookup("server") == nil {
		return nil, nil
	}
	// Call prepare here, because cobra does not run the command's hooks during completion.
	if err := prepare(a, cmd, nil); err != nil {
		return nil, err
	}
	connection := kit.ConnectionOf(cmd)
	connection.Quiet = true
	connection.Verbose = false
	connection.NoRetries = true
	c, err := connection.Open(cmd, a)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(cmd.Context(), cmp.Or(a.CompletionTimeout, completionTimeout))
	defer cancel()
	return completers[subject](ctx, c, kit.CommandLine{Word: typed, Names: givenSubjects(cmd, args)})
}

// givenSubjects returns the names that the user has already typed in flags and arguments, keyed by
// the kind of object.
func givenSubjects(cmd *cobra.Command, args []string) map[string]string {
	names := make(map[string]string)
	for flag, subject := range flagSubjects {
		names[subject] = strings.Split(strings.Trim(kit.FlagText(cmd, flag), "[]"), ",")[0]
	}
	subjects, _ := argumentSubjects(cmd)
	for i := range min(len(args), len(subjects)) {
		names[subjects[i]] = args[i]
	}
	return names
}
