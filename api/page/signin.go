package page

import (
	"cmp"
	"errors"
	"net/http"
	"regexp"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/api/signin"
)

type signInForm struct {
	Next, Error       string
	OIDC, Certificate bool
}

var signInErrors = map[string]string{
	"ended":            "Your session has ended. Sign in to continue where you were.",
	"oidc-unavailable": "The identity provider is unreachable. Try again, or use a token.",
	"oidc-failed":      "The identity provider did not confirm your identity. Try again.",
	"oidc-no-role":     "Your account has no role in this cluster.",
}

func (s *Service) showSignIn(c *httpserver.Call) (httpserver.Answer, error) {
	failure := signInErrors[c.Query.Get("error")]
	if c.Query.Get("error") == "oidc-no-role" {
		failure += " Ask " + cmp.Or(s.cfg.OIDC.Contact, "an admin") + "."
	}
	if details := signin.Explanation(c); failure != "" && details != "" {
		failure += " Details: " + details
	}
	return sendSignIn(c, http.StatusOK, c.Query.Get("next"), failure)
}

func sendSignIn(c *httpserver.Call, status int, next, failure string) (httpserver.Answer, error) {
	return sendPage(c, status, "sign-in", signInForm{
		Next: localAddress(next), Error: failure, OIDC: c.OffersOIDC(), Certificate: hasCertificate(c.Request()),
	})
}

func hasCertificate(r *http.Request) bool { return r.TLS != nil && len(r.TLS.VerifiedChains) > 0 }

func signIn(c *httpserver.Call) (httpserver.Answer, error) {
	form, err := readForm(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	token := strings.TrimSpace(form.Get("token"))
	if token == "" && !hasCertificate(c.Request()) {
		return sendSignIn(c, http.StatusBadRequest, form.Get("next"), "Enter an access token.")
	}
	err = c.SignIn(token)
	if p, denied := errors.AsType[*problem.Problem](err); denied {
		return sendSignIn(c, p.Kind.Status, form.Get("next"), p.Detail)
	}
	return seeOther(localAddress(form.Get("next"))), err
}

func signOut(c *httpserver.Call) (httpserver.Answer, error) {
	c.SignOut()
	return seeOther("/sign-in"), nil
}

var pageAddress = regexp.MustCompile(`^/(assignments|allocations|my-clouds|sign-in/command-line|(ui|actions)/[a-z]+)(\?[!-~]*)?$`)

// localAddress returns its argument if that URL points into Keysteward's own web page, and the home page otherwise. This keeps
// a link to the sign-in form from redirecting to another site.
func localAddress(next string) string {
	if pageAddress.MatchString(next) {
		return next
	}
	return home
}
