package server

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/node/pki/pkitest"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

func TestSignInFlags(t *testing.T) {
	t.Parallel()
	const valid = "--oidc-issuer https://id.example/realm --oidc-client-id c --oidc-roles r --oidc-redirect-url " +
		"http://localhost:8200/v1/session/oidc/callback "
	for flags, want := range map[string]string{
		"":                       "<nil>",
		valid:                    "<nil>",
		"--session-duration 25h": "expected 1m to 24h",
		"--oidc-roles r":         "--oidc-issuer is required",
		valid + "--oidc-download-url https://tools.example/get?name=keysteward": "<nil>",
		valid +
			"--oidc-download-url javascript://tools.example": "--oidc-download-url: expected https",
		valid + "--oidc-issuer http://id.example":                                   "--oidc-issuer: expected https",
		valid + "--oidc-issuer https://id.example/.well-known/openid-configuration": "--oidc-issuer: expected https",
		valid + "--oidc-redirect-url https://ks.example/": "expected " +
			"https://HOST/v1/session/oidc/callback",
	} {
		var o signInOptions
		f := pflag.NewFlagSet("server", pflag.ContinueOnError)
		o.bind(f)
		require.NoError(t, f.Parse(strings.Fields(flags)))
		require.Contains(t, fmt.Sprint(o.check()), want, flags)
	}
}

func TestSignInReloadsItsFiles(t *testing.T) {
	t.Parallel()
	provider := httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(provider.Close)
	o := signInOptions{
		roles: texttest.File(t, `{"users":[]}`), secretFile: texttest.File(t, "first"),
		caFile: texttest.File(t, string(pkitest.NewAuthority(t, "former").PEM())),
	}
	o.oidc.Issuer = provider.URL
	cfg, err := o.open(new(access.Config), nil)
	require.NoError(t, err)
	trusts := func() bool {
		answer, err := cfg.Transport.RoundTrip(httptest.NewRequestWithContext(t.Context(),
			http.MethodGet, provider.URL, nil))
		return err == nil && answer.Body.Close() == nil
	}
	require.False(t, trusts())
	pkitest.Replace(t, o.secretFile, []byte("second\n"))
	pkitest.Replace(t, o.caFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: provider.Certificate().Raw}))
	require.Eventually(t, func() bool { return cfg.ClientSecret() == "second" && trusts() },
		20*time.Second, 50*time.Millisecond)
}
