package main

import (
	"os"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestManualListsEveryCommand(t *testing.T) {
	t.Parallel()
	committed, err := os.ReadFile("../../docs/reference/commands.md")
	require.NoError(t, err)
	require.Equal(t, commandPage(program()), string(committed), "run make generate")
}

func TestCommandPageHasNestedCommandsAndNoHiddenOnes(t *testing.T) {
	t.Parallel()
	run := func(*cobra.Command, []string) {}
	keys := &cobra.Command{Use: "keys", Short: "Manage keys"}
	keys.AddCommand(
		&cobra.Command{Use: "show KEY", Short: "Show <one> key", Run: run},
		&cobra.Command{Use: "former", Hidden: true, Run: run},
	)
	root := &cobra.Command{Use: "tool"}
	root.AddCommand(keys)

	page := commandPage(root)

	require.Contains(t, page, "\n## keys\n\n- `keys`: Manage keys.\n- `keys show`: Show \\<one\\> key.\n")
	require.Contains(t, page, ": bash, fish, powershell, zsh.\n")
	require.NotContains(t, page, "former")
}
