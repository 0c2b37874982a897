package kit

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/keysteward/keysteward/client"
)

// CutParent splits a name as commands print it, such as NAMESPACE/POD or PROJECT/CLOUD, at its last
// slash. Without a slash, the parent is empty. parentKind is for the error, such as "namespace".
func CutParent(text, parentKind string) (parent, name string, err error) {
	parent, name = path.Split(text)
	if name == "" || parent == "/" {
		return "", "", fmt.Errorf("expected NAME or %s/NAME", strings.ToUpper(parentKind))
	}
	return strings.TrimSuffix(parent, "/"), name, nil
}

// SplitPaths turns arguments such as "shop/web", "eu" into "shop", "web", "eu". It stops at limit
// names, because the name of a user or group can have slashes itself. An argument that is not a
// valid path stays whole, so that the command's error shows it as typed.
func SplitPaths(args []string, limit int) []string {
	names := slices.Clone(args)
	for i := 0; i < len(names) && len(names) < limit; i++ {
		first, rest, _ := strings.Cut(names[i], "/")
		if rest != "" && client.CheckObject("object", first) == nil {
			names = slices.Replace(names, i, i+1, first, rest)
		}
	}
	return names
}

// TakePaths lets a command accept its nested names, such as PROJECT CLOUD, also as one path,
// PROJECT/CLOUD. limit is the maximum number of names.
func TakePaths(cmd *cobra.Command, limit int) {
	split := func(step func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
		if step == nil {
			return nil
		}
		return func(cmd *cobra.Command, args []string) error { return step(cmd, SplitPaths(args, limit)) }
	}
	cmd.Args = split(cmd.Args)
	cmd.PreRunE = split(cmd.PreRunE)
	cmd.RunE = split(cmd.RunE)
}

// nestedFlags lists the flags whose value can begin with the value of a parent flag, as in --pod
// NAMESPACE/POD. Inner flags come before their parents.
var nestedFlags = []struct{ flag, parent string }{
	{"pod", "namespace"},
	{"ref", "cloud"},
	{"cloud", "project"},
	{"cluster", "provider"},
}

// SplitFlags turns --pod staking/a into --namespace staking --pod a, and likewise the other
// nestedFlags. It fails if the parent flag has a different value, unless that value comes from an
// environment variable and the path is on the command line.
func SplitFlags(cmd *cobra.Command) error {
	flags := cmd.Flags()
	for _, nested := range nestedFlags {
		text, _ := flags.GetString(nested.flag) // For a list flag, the command calls CutParent.
		outer := flags.Lookup(nested.parent)
		if outer == nil || !strings.Contains(text, "/") {
			continue
		}
		parent, name, err := CutParent(text, nested.parent)
		if err != nil {
			return Usagef("--%s %q: %w", nested.flag, text, err)
		}
		given := strings.Trim(outer.Value.String(), "[]")
		agrees := !outer.Changed || slices.Contains([]string{"", parent, path.Base(parent)}, given)
		overrides := OnCommandLine(cmd, nested.flag) && !OnCommandLine(cmd, nested.parent)
		if !agrees && !overrides {
			return Usagef("--%s %s is not in --%s %s", nested.flag, text, nested.parent, given)
		}
		if err := errors.Join(replaceValue(outer, parent), flags.Set(nested.flag, name)); err != nil {
			return UsageError(err)
		}
	}
	return nil
}

func replaceValue(flag *pflag.Flag, value string) error {
	flag.Changed = true
	if list, isList := flag.Value.(pflag.SliceValue); isList {
		return list.Replace([]string{value})
	}
	return flag.Value.Set(value)
}

// Named returns the elements of a list that the optional argument names, or the whole list if there
// is no argument. kind is for the error, such as "pod".
func Named[T any](list []T, args []string, kind string, namesOf func(T) []string) ([]T, error) {
	if len(args) == 0 {
		return list, nil
	}
	found := slices.DeleteFunc(slices.Clone(list), func(one T) bool { return !slices.Contains(namesOf(one), args[0]) })
	if len(found) == 0 {
		return nil, fmt.Errorf("%s %.80q not found: omit the name to list all", kind, args[0])
	}
	return found, nil
}
