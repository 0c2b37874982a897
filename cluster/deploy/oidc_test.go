//go:build integration

package deploy

import (
	"cmp"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/keysteward/keysteward/api/access"
)

func TestServerReadsOIDCRolesOfTheChart(t *testing.T) {
	t.Parallel()
	objects, text := rendered(t, "--values", "testdata/everything.yaml")
	require.Contains(t, text, `KEYSTEWARD_OIDC_CLIENT_SECRET_FILE: "/var/run/keysteward/oidc/client-secret"`)
	require.Contains(t, text, `KEYSTEWARD_OIDC_EMAIL_DOMAINS: "example.org,example.com"`)
	require.Contains(t, text, `KEYSTEWARD_OIDC_DOWNLOAD_URL: "https://tools.example.org/keysteward"`)
	roles := ""
	for _, m := range of[corev1.ConfigMap](t, objects, "ConfigMap") {
		roles = cmp.Or(roles, m.Data["roles.json"])
	}
	require.Contains(t, roles, "staking")
	path := filepath.Join(t.TempDir(), "roles.json")
	require.NoError(t, os.WriteFile(path, []byte(roles), 0o440))
	_, err := access.OpenUserRoles(path, nil)
	require.NoError(t, err)
	rendered(t, "--set", "oidc=null") // helm upgrade --reuse-values
}
