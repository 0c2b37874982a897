package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestManPagesShowTextsAsTheyAre(t *testing.T) {
	t.Parallel()
	root := &cobra.Command{
		Use:   "some",
		Short: "a [b] (c)",
		Long:  "Under <here>, in $SOME_PLACE_HERE.",
		Run:   func(*cobra.Command, []string) {},
	}
	root.Flags().String("file", "", "keys under [default] (default: x|y)")
	folder := t.TempDir()
	require.NoError(t, manPages(root, folder, time.Unix(0, 0)))
	page, err := os.ReadFile(filepath.Join(folder, "some.1"))
	require.NoError(t, err)
	for _, want := range []string{
		"a [b] (c)", "Under <here>, in $SOME_PLACE_HERE.", "keys under [default] (default: x|y)",
	} {
		require.Contains(t, string(page), want)
	}
}
