package cli

import (
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/keysteward/keysteward/client/cli/flaghelp"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

// connectionFlags say how to reach the servers. The help lists them last, because they are the same
// in all commands.
var connectionFlags = []string{
	"server", kit.FlagContext, "token-file", "ca-file", "client-cert", "client-key", "timeout", "verbose",
}

// registerHelpFunctions runs once, because cobra keeps the functions of templates in a global map.
var registerHelpFunctions = sync.OnceFunc(func() { cobra.AddTemplateFunc("flagSections", flagSections) })

func separateConnectionFlags(root *cobra.Command) {
	registerHelpFunctions()
	root.SetUsageTemplate(strings.Replace(root.UsageTemplate(), ".LocalFlags.FlagUsages", "flagSections .", 1))
}

func flagSections(cmd *cobra.Command) string {
	var own, connection pflag.FlagSet
	cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) {
		// In import-emco, --server is the address of EMCO, the orchestrator whose data is imported.
		namesEMCO := flag.Name == "server" && cmd.Name() == "import-emco"
		if slices.Contains(connectionFlags, flag.Name) && !namesEMCO {
			connection.AddFlag(flag)
		} else {
			own.AddFlag(flag)
		}
	})
	if !connection.HasFlags() {
		return flaghelp.Usages(&own, 0)
	}
	return flaghelp.Usages(&own, 0) + "\nConnection flags:\n" + flaghelp.Usages(&connection, 0)
}

// sampleNames has an example value for each placeholder in a usage line. The manual uses the same
// values.
var sampleNames = map[string]string{
	"PROJECT": "shop", "CLOUD": "web", "PROVIDER": "acme", "CLUSTER": "eu", "REFERENCE": "eu",
	"PERMISSION": "pods", "QUOTA": "small", "KV": "settings", "USER": "bob",
	"GROUP": "developers", "ROLE": "view", "POOL": "lido", "POD": "staking/validator-0",
	"PUBLICKEY": "index:1234", "TOKEN": "ci", "PERSON": "alice@example.org", "NODE": "n2",
	"CONTEXT": "prod", "BACKUP": `"$name"`,
}

// groupExamples is the number of subcommands whose example a group shows.
const groupExamples = 3

// addExample derives an example from the usage line, unless the command has its own. A command that
// needs flags, or an argument without a sample name, must have its own.
func addExample(cmd *cobra.Command) {
	if cmd.Example != "" {
		return
	}
	if kit.IsGroup(cmd) {
		cmd.Example = strings.Join(examplesBelow(cmd), "\n")
		return
	}
	subjects, _ := argumentSubjects(cmd)
	names := kit.Each(subjects, func(subject string) string { return sampleNames[subject] })
	call := "  " + cmd.CommandPath()
	switch {
	case slices.Contains(names, ""), strings.Contains(cmd.Use, " --"):
		// No example can be derived: an argument has no sample name, or flags are required.
	case len(names) == 0:
		cmd.Example = call + "\n" + call + " -o json"
	case strings.HasPrefix(cmd.Use, cmd.Name()+" ["):
		cmd.Example = call + "\n" + call + " " + strings.Join(names, "/")
	default:
		cmd.Example = call + " " + strings.Join(names, "/")
	}
}

// examplesBelow returns examples of a group's subcommands. It prefers the subcommands that a new
// user needs first.
func examplesBelow(group *cobra.Command) []string {
	var first, others []string
	for _, cmd := range group.Commands() {
		line, _, _ := strings.Cut(cmd.Example, "\n")
		if slices.Contains([]string{"list", "status", "show", "get", "create", "add", "import", "use"}, cmd.Name()) {
			first = append(first, line)
		} else {
			others = append(others, line)
		}
	}
	lines := slices.Concat(first, others)
	return lines[:min(len(lines), groupExamples)]
}
