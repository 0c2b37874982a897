//go:build integration || e2e

package clients

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/programs"
)

func TestTypeScriptClientWorksThroughAFollower(t *testing.T) {
	t.Parallel()
	sh := newShell(t).export("REDOCLY_TELEMETRY=off", "REDOCLY_SUPPRESS_UPDATE_NOTICE=true")
	require.NoError(t, os.CopyFS(sh.dir, os.DirFS("testdata/typescript")))
	require.NoError(t, os.Symlink(filepath.Join(programs.Path(t, "typescript"), "node_modules"),
		filepath.Join(sh.dir, "node_modules")))
	document := inCheckout(t, "api/openapi.yaml")
	sh.run(t, "node_modules/.bin/redocly", "lint", "--format", "stylish", document)
	sh.run(t, "node_modules/.bin/openapi-typescript", document, "--output", "api.d.ts")
	sh.run(t, "node_modules/.bin/tsc")
	sh.run(t, "node", "offline.mjs", document, inCheckout(t, "api/wire/testdata/hpke-vectors.json"))

	c := startCluster(t)
	printed := sh.export("NODE_EXTRA_CA_CERTS="+c.CAFile).run(t, "node", "main.mjs", c.follower, c.AdminTokenFile)
	c.requireBothJobs(t, sh, printed, "bob")
}
