package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

func TestEmptySelectorIsAnErrorInEveryCommand(t *testing.T) {
	t.Parallel()
	a := &kit.App{LookupEnv: func(string) (string, bool) { return "", true }}
	seen := map[string]bool{}
	for _, name := range kit.Selectors {
		for _, cmd := range allCommands(newRootCommand(a)) {
			if cmd.Flags().Lookup(name) == nil {
				continue
			}
			seen[name] = true
			cmd.Flags().Lookup(name).Changed = false // Commands share some flags.
			require.NoError(t, prepare(a, cmd, nil), "an empty variable is unset")
			err := cmd.Flags().Set(name, "")
			if err == nil {
				err = prepare(a, cmd, nil)
			}
			inPod := slices.Contains([]string{"allocate", "hold", "signer-proxy"}, cmd.Name())
			assert.Equal(
				t,
				!inPod || (cmd.Name() == "allocate" && name == "pool"),
				err != nil,
				"%s --%s",
				cmd.CommandPath(),
				name,
			)
		}
	}
	require.Len(t, seen, len(kit.Selectors), "each selector is a flag")
}

func TestEveryFilterOfAListIsASelector(t *testing.T) {
	t.Parallel()
	for _, cmd := range allCommands(newRootCommand(&kit.App{})) {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if strings.HasPrefix(f.Value.Type(), "string") &&
				strings.HasPrefix(strings.TrimPrefix(f.Usage, "show "), "only ") {
				assert.Contains(t, kit.Selectors, f.Name, cmd.CommandPath())
			}
		})
	}
}

func TestUnsetVariableListsNothing(t *testing.T) {
	t.Parallel()
	_, sh := described(t)
	for _, args := range [][]string{
		{"keys", "list", "--pod", "", "-o", "name"}, {"keys", "list", "-n", " "}, {"clouds", "list", ""},
	} {
		got := sh.run(t, args...)
		assert.Equal(t, ExitUsage, got.code, args)
		assert.Contains(t, got.err, "is empty")
		assert.Empty(t, got.out)
	}
}

func TestPermissionMovesFromUsersToGroups(t *testing.T) {
	t.Parallel()
	a := &kit.App{LookupEnv: func(string) (string, bool) { return "", false }}
	for groups, isValid := range map[string]bool{"team": true, "": false} {
		cmd, _, err := newRootCommand(a).Find([]string{"clouds", "permissions", "update"})
		require.NoError(t, err)
		require.NoError(t, cmd.ParseFlags([]string{"--users", "", "--groups", groups}))
		assert.Equal(t, isValid, prepare(a, cmd, nil) == nil, groups)
	}
}
