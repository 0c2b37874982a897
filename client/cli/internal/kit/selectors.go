package kit

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Selectors are the names of the flags that select something, in whichever command. Without such a
// flag, a command takes everything, or a default.
var Selectors = []string{
	"account", "account-namespace", "action", "adopt-namespace", "caller", "cloud", "cluster", "credentials",
	"earlier", "groups", "head", "health", "into", "key", "keys-file", FlagKubeContext, "kubeconfig", "namespace",
	"object", "pod", "pod-uid", "pool", "project", "provider", "ref", "release", "resource-names", "state", "subject",
	"token-file", "user", "users", "withdrawal-address",
}

// RejectEmptySelectors fails if an argument, or one of the [Selectors], is given empty. A script's
// unset variable would otherwise select something that its author never meant.
func RejectEmptySelectors(cmd *cobra.Command, args []string) error {
	isEmpty := func(value string) bool { return strings.TrimSpace(value) == "" }
	for _, name := range Selectors {
		flag := cmd.Flags().Lookup(name)
		if flag == nil || !flag.Changed || replacesSubjects(cmd, name) {
			continue
		}
		if values := valuesOf(flag); len(values) == 0 || slices.ContainsFunc(values, isEmpty) {
			return Usagef("--%s is empty: give it a value, or omit the flag", name)
		}
	}
	if i := slices.IndexFunc(args, isEmpty); i >= 0 {
		return Usagef("argument %d of %s is empty: give it a value, or omit it", i+1, CommandPath(cmd))
	}
	return nil
}

// replacesSubjects reports whether an update moves a permission between users and groups, for which
// one of the two flags must be empty.
func replacesSubjects(cmd *cobra.Command, name string) bool {
	other := cmd.Flags().Lookup(map[string]string{"users": "groups", "groups": "users"}[name])
	return cmd.Name() == "update" && other != nil && len(valuesOf(other)) > 0
}

func valuesOf(flag *pflag.Flag) []string {
	if list, isList := flag.Value.(pflag.SliceValue); isList {
		return list.GetSlice()
	}
	return []string{flag.Value.String()}
}
