package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

func TestSignInFlags(t *testing.T) {
	t.Parallel()
	const valid = "--oidc-issuer https://id.example/realm --oidc-client-id c --oidc-roles r --oidc-redirect-url http://localhost:8200/v1/session/oidc/callback "
	for flags, want := range map[string]string{
		"": "<nil>", valid: "<nil>", "--session-duration 25h": "expected 1m to 24h", "--oidc-roles r": "--oidc-issuer is required",
		valid + "--oidc-issuer http://id.example":                                   "--oidc-issuer: expected https",
		valid + "--oidc-issuer https://id.example/.well-known/openid-configuration": "--oidc-issuer: expected https",
		valid + "--oidc-redirect-url https://ks.example/":                           "expected https://HOST/v1/session/oidc/callback",
	} {
		var o signInOptions
		f := pflag.NewFlagSet("server", pflag.ContinueOnError)
		o.bind(f)
		require.NoError(t, f.Parse(strings.Fields(flags)))
		require.Contains(t, fmt.Sprint(o.check()), want, flags)
	}
}
