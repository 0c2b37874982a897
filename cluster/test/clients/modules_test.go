//go:build e2e

package clients

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

// These tests also fail once a limit is gone, so that it leaves the manual.

func TestVendoredModuleBuildsOnlyWithoutCgo(t *testing.T) {
	t.Parallel()
	sh := newGoModule(t, "reconciler")
	sh.run(t, "go", "mod", "tidy")
	sh.run(t, "go", "mod", "vendor")
	require.Contains(t, sh.export("CGO_ENABLED=1").fails(t, "go", "build", "-mod=vendor"), "blst")
	sh.export("CGO_ENABLED=0").run(t, "go", "build", "-mod=vendor")
}

func TestManualHoldsBackTheKubernetesModules(t *testing.T) {
	t.Parallel()
	const module = "github.com/keysteward/keysteward"
	page, err := os.ReadFile(inCheckout(t, "docs/reference/go-client.md"))
	require.NoError(t, err)
	remedy := regexp.MustCompile(`(?s)    for module in .*?    done\n`).Find(page)
	require.NotEmpty(t, remedy)

	sh := newShell(t).export("GOWORK=off")
	write := func(name, text string) {
		require.NoError(t, os.WriteFile(filepath.Join(sh.dir, name), []byte("package main\n"+text), 0o600))
	}
	write("main.go", `import _ "sigs.k8s.io/controller-runtime"; func main() {}`)
	sh.run(t, "go", "mod", "init", "example.com/operator")
	sh.run(t, "go", "mod", "edit", "-require", "sigs.k8s.io/controller-runtime@v0.23.3")
	sh.run(t, "go", "mod", "tidy")

	sh.run(t, "sh", "-ec", string(remedy))
	write("keys.go", `import _ "`+module+`/client"`)
	sh.run(t, "go", "mod", "edit", "-replace", module+"="+inCheckout(t, "."))
	sh.run(t, "go", "mod", "tidy")
	require.Regexp(t, `^k8s.io/client-go v0.37.\d+ => k8s.io/client-go v0.35.0\n$`,
		sh.run(t, "go", "list", "-m", "k8s.io/client-go"), "the manual names these versions")
	sh.run(t, "go", "build")

	require.Contains(t, sh.fails(t, "go", "build", "-mod=mod", module+"/client/clienttest"), "k8s.io/client-go")
}
