package page

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/signin"
)

type signInForm struct {
	Next, TokenHint string
	// Error says why the last sign-in or session has ended, and TokenError why a token was not
	// accepted.
	Error, TokenError string
	// Terminal is the callback URL of a waiting keysteward login --sso. Opening it tells the
	// command that the sign-in failed or was canceled. It is empty if no command waits.
	Terminal          string
	OIDC, Certificate bool
}

func (s *Service) showSignIn(c *httpserver.Call) (httpserver.Answer, error) {
	code := c.Query.Get("error")
	form := s.newSignInForm(c, c.Query.Get("next"))
	form.Error = s.signInFailure(code, signin.RefusedAccount(c))
	if details := signin.Explanation(c); form.Error != "" && details != "" {
		form.Error += " Details: " + details
	}
	if a, waits := waitingAttempt(form.Next); waits && form.OIDC {
		outcome := url.Values{}
		if form.Error != "" {
			outcome = url.Values{"error": {code}, "error_description": {form.Error}}
		}
		form.Terminal = a.callback(outcome)
	}
	return sendPage(c, http.StatusOK, "sign-in", form)
}

// signInFailure returns the text for the parameter `error`, or "" for an unknown code.
func (s *Service) signInFailure(code, account string) string {
	accountText := strings.TrimSpace("Your account " + account)
	contact := cmp.Or(s.cfg.OIDC.Contact, "an admin")
	ask := "Ask " + contact + "."
	return map[string]string{
		"ended":            "Your session has ended. Sign in to continue where you left off.",
		"oidc-unavailable": "This cluster cannot use its identity provider. The fault is not in your account. " + ask,
		"oidc-failed": "The identity provider did not confirm your identity. If that happens again, ask " +
			contact + ".",
		"oidc-suspended": accountText + " is suspended in this cluster. " + ask,
		"oidc-no-role":   accountText + " has no role in this cluster. " + ask,
	}[code]
}

func (s *Service) newSignInForm(c *httpserver.Call, next string) signInForm {
	return signInForm{
		Next:        localAddress(next),
		TokenHint:   s.cfg.TokenHint,
		OIDC:        c.OffersOIDC(),
		Certificate: hasCertificate(c.Request()),
	}
}

func (s *Service) refuseToken(c *httpserver.Call, status int, next, reason string) (httpserver.Answer, error) {
	form := s.newSignInForm(c, next)
	form.TokenError = reason
	return sendPage(c, status, "sign-in", form)
}

func hasCertificate(r *http.Request) bool { return r.TLS != nil && len(r.TLS.VerifiedChains) > 0 }

func (s *Service) signIn(c *httpserver.Call) (httpserver.Answer, error) {
	form, err := readForm(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	token := strings.TrimSpace(form.Get("token"))
	if token == "" && !hasCertificate(c.Request()) {
		return s.refuseToken(c, http.StatusBadRequest, form.Get("next"), "Enter an access token.")
	}
	err = c.SignIn(token)
	if p, denied := errors.AsType[*problem.Problem](err); denied {
		c.LogDenied(err)
		return s.refuseToken(c, p.Kind.Status, form.Get("next"), p.Detail)
	}
	return seeOther(localAddress(form.Get("next"))), err
}

func signOut(c *httpserver.Call) (httpserver.Answer, error) {
	c.SignOut()
	return seeOther("/sign-in"), nil
}

var pageAddress = regexp.MustCompile(
	`^/(assignments|allocations|my-clouds|sign-in/command-line|(ui|actions)/[a-z]+)(\?[!-~]*)?$`)

// localAddress returns its argument if that URL points into Keysteward's own web page, and the home
// page otherwise. This keeps a link to the sign-in form from redirecting to another site.
func localAddress(next string) string {
	if pageAddress.MatchString(next) {
		return next
	}
	return homePath
}
