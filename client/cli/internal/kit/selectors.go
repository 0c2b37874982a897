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
	"user", "users", "withdrawal-address",
}

// RejectEmptySelectors fails if an argument, or one of the [Selectors], is given empty. A script's
// unset variable would otherwise select something that its author never meant.
func RejectEmptySelectors(cmd *cobra.Command, args []string) error {
	isEmpty := func(value string) bool { return strings.TrimSpace(value) == "" }
	for _, name := range Selectors {
		flag := cmd.Flags().Lookup(name)
		if flag == nil || !flag.Changed {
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

func valuesOf(flag *pflag.Flag) []string {
	if list, isList := flag.Value.(pflag.SliceValue); isList {
		return list.GetSlice()
	}
	return []string{flag.Value.String()}
}
