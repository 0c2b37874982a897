package signin

import (
	"net/http"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
)

// PageURL returns the address at which browsers open the web page, without a path.
func (o OIDC) PageURL() string { return strings.TrimSuffix(o.RedirectURL, CallbackPath) }

// describeSignIn tells the CLI the URL at which the browser must start the sign-in. The provider
// redirects back to only one host, so the browser must get the attempt's cookie from that host.
func (s *Service) describeSignIn(*httpserver.Call) (httpserver.Answer, error) {
	return httpserver.OK(wire.SignInPage{URL: s.provider.PageURL()}), s.requireOIDC()
}

func (s *Service) redeemCode(c *httpserver.Call, body wire.SignInCode) (httpserver.Answer, error) {
	if err := s.requireOIDC(); err != nil {
		return httpserver.Answer{}, err
	}
	token, err := c.RedeemCode(body.Code, body.Verifier)
	if err != nil {
		return httpserver.Answer{}, err
	}
	answer := httpserver.OK(wire.SessionToken{Token: token})
	answer.Header = http.Header{"Cache-Control": {"no-store"}}
	return answer, nil
}
