package signin

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/internal/signinhealth"
	"github.com/keysteward/keysteward/node/test/redirecttest"
)

// redirectingProvider returns a provider whose endpoint at the path redirects to another server.
// Its public documents are always redirected to a second server, which is allowed.
func redirectingProvider(t *testing.T, path string) *provider {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	mux := http.NewServeMux()
	issuer := httptest.NewServer(mux)
	t.Cleanup(issuer.Close)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.RS256, Key: key}, nil)
	require.NoError(t, err)
	signed, err := signer.Sign(fmt.Appendf(nil, `{"iss":%q,"aud":"ks","sub":"jane","exp":%d}`,
		issuer.URL, time.Now().Add(time.Hour).Unix()))
	require.NoError(t, err)
	idToken, err := signed.CompactSerialize()
	require.NoError(t, err)
	keys, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public()}}})
	require.NoError(t, err)
	public := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w,
			`{"issuer":%q,"token_endpoint":"%[1]s/token","userinfo_endpoint":"%[1]s/user","jwks_uri":"%[1]s/keys",%s`,
			issuer.URL, keys[1:])
	}))
	t.Cleanup(public.Close)
	mux.Handle("/", http.RedirectHandler(public.URL, http.StatusFound))
	mux.Handle(path, redirecttest.Elsewhere(t))
	if path != "/token" {
		mux.HandleFunc("/token", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"access_token":"access-token","token_type":"Bearer","id_token":%q}`, idToken)
		})
	}
	config := OIDC{Issuer: issuer.URL, ClientID: "ks", ClientSecret: func() string { return "client-secret" }}
	return &provider{OIDC: config, health: signinhealth.NewRecord()}
}

func TestClientSecretFollowsNoRedirect(t *testing.T) {
	t.Parallel()
	_, err := redirectingProvider(t, "/token").identify(t.Context(), "code-of-jane", attempt{})
	require.ErrorContains(t, err, "redirects to")
}

func TestAccessTokenFollowsNoRedirect(t *testing.T) {
	t.Parallel()
	id, err := redirectingProvider(t, "/user").identify(t.Context(), "code-of-jane", attempt{})
	require.NoError(t, err)
	require.Contains(t, id.userInfoFailure, "redirects to")
}
