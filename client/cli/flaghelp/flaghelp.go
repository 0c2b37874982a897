// Package flaghelp formats the help of flags for all of Keysteward's programs.
package flaghelp

import "github.com/spf13/pflag"

// plainValue hides the method IsBoolFlag of a value, for which pflag appends "[=true|false]" to the
// flag's name.
type plainValue struct{ pflag.Value }

// Usages is like [pflag.FlagSet.FlagUsagesWrapped], but shows "[=true|false]" only for a flag that
// is on by default. Other boolean flags accept a value too, but need none.
func Usages(flags *pflag.FlagSet, width int) string {
	shown := pflag.FlagSet{SortFlags: flags.SortFlags}
	flags.VisitAll(func(flag *pflag.Flag) {
		copied := *flag
		if flag.Value.Type() == "bool" && flag.DefValue == "false" {
			copied.Value = plainValue{flag.Value}
		}
		shown.AddFlag(&copied)
	})
	return shown.FlagUsagesWrapped(width)
}
