package cli

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

func TestUnavailableCommandsSayWhy(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ system, line, wantText string }{
		{"linux", "init --yes", "init is not available in this build: " +
			"deriving keys and signing need the C library blst"},
		{"linux", "deposit-data", "CGO_ENABLED=1"},
		{"linux", "server --data-dir data", "server is not available"},
		{"linux", "server seal-id", "blst"},
		{"linux", "cluster recover --yes", "cluster recover is not available"},
		{"darwin", "hold", "on Linux"},
		{"darwin", "allocate", "--pod is required"},
		{"windows", "allocate", "that Windows lacks"},
		{"windows", "keys export 1", "that Windows lacks"},
	} {
		root := newRootCommand(&kit.App{LookupEnv: func(string) (string, bool) { return "", false }})
		refuseUnavailable(root, test.system, false)
		RefuseServerCommands(root)
		var errs bytes.Buffer
		root.SetErr(&errs)
		root.SetArgs(strings.Fields(test.line))
		require.NotZero(t, Run(t.Context(), root), test.line)
		require.Contains(t, errs.String(), test.wantText)
	}
}
