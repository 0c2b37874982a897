package kit

import (
	"cmp"
	"log/slog"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

var (
	// ourVariable matches the name in an entry of the environment. It ends at any separator, so that "NAME: secret=" shows no secret.
	ourVariable = regexp.MustCompile(`(?i)^KEYSTEWARD[\w-]+`)
	// serviceLink matches the entries that Kubernetes sets for each Service. Only its value tells NAME_PORT from a mistake.
	serviceLink = regexp.MustCompile(`^\w+_(SERVICE_HOST=|SERVICE_PORT\w*=|PORT_\d+_(TCP|UDP|SCTP)\w*=|PORT=(tcp|udp|sctp)://)`)
)

// WarnOfUnknownVariables logs the names in environment that look like ours, but are neither in known nor set a flag of any command.
func WarnOfUnknownVariables(cmd *cobra.Command, log *slog.Logger, environment, known []string) {
	own := variablesOf(cmd)
	// Another command's KEYSTEWARD_MAX_KEYS is more likely meant as this one's KEYSTEWARD_MAX_KEYS_PER_POD.
	others := slices.DeleteFunc(allVariables(cmd.Root()), func(other string) bool {
		return slices.ContainsFunc(own, func(name string) bool { return strings.HasPrefix(name, other+"_") })
	})
	known = slices.Concat(known, own, others)
	for _, entry := range environment {
		name := ourVariable.FindString(entry)
		isKnown := slices.Contains(known, name) && strings.HasPrefix(entry, name+"=")
		if name == "" || isKnown || serviceLink.MatchString(entry) {
			continue
		}
		log.Warn("unknown environment variable ignored: correct or remove it", "variable", name, "nearest", nearestVariable(own, name))
	}
}

func nearestVariable(own []string, name string) string {
	if len(own) == 0 {
		return ""
	}
	typed := strings.ToUpper(name)
	fewestEdits := slices.MinFunc(own, func(a, b string) int { return distance(typed, a) - distance(typed, b) })
	return cmp.Or(nearest(typed, own), fewestEdits)
}

func variablesOf(cmd *cobra.Command) (names []string) {
	cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) {
		if hasVariable(flag) {
			names = append(names, EnvName(flag.Name))
		}
	})
	return names
}

func allVariables(cmd *cobra.Command) []string {
	names := variablesOf(cmd)
	for _, sub := range cmd.Commands() {
		names = append(names, allVariables(sub)...)
	}
	return names
}
