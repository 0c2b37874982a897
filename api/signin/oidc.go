package signin

import (
	"cmp"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/internal/signinhealth"
)

// CallbackPath is where the provider sends the browser back to.
const CallbackPath = startPath + "/callback"

const (
	startPath         = "/v1/session/oidc"
	attemptCookie     = "keysteward-sign-in"
	explanationCookie = "keysteward-sign-in-failure"
	accountCookie     = "keysteward-refused-account"
	attemptLifetime   = 10 * time.Minute
)

// attempt is the state of one authorization code flow with PKCE. It is kept in a cookie, so that
// any node can finish the flow, but only for the browser that began it.
type attempt struct {
	State    string    `json:"state"`
	Nonce    string    `json:"nonce"`
	Verifier string    `json:"verifier"`
	Next     string    `json:"next"`
	Cloud    string    `json:"cloud,omitempty"`
	Expires  time.Time `json:"expires"`
	// Choose makes the provider ask which account to use. AddedEmail is the result of
	// [OIDC.addsEmail].
	Choose     bool `json:"choose,omitempty"`
	AddedEmail bool `json:"addedEmail,omitempty"`
}

// localPathPattern matches paths that are safe to redirect to, because no browser interprets them
// as a URL on another site.
var localPathPattern = regexp.MustCompile(`^/([\w?][\w/.~%?&=+:@,*-]{0,1000})?$`)

var cloudPathPattern = regexp.MustCompile(`^[\w.-]{1,128}/[\w.-]{1,128}$`)

func (s *Service) requireOIDC() error {
	if s.provider.Issuer == "" {
		return problem.New(problem.NotFound, "OIDC is not configured: set --oidc-issuer on the servers")
	}
	return nil
}

func (s *Service) startOIDC(c *httpserver.Call) (httpserver.Answer, error) {
	if err := s.requireOIDC(); err != nil {
		return httpserver.Answer{}, err
	}
	a := attempt{Next: "/"}
	if next := c.Query.Get("next"); localPathPattern.MatchString(next) {
		a.Next = next
	}
	if cloud := c.Query.Get("cloud"); cloudPathPattern.MatchString(cloud) {
		a.Cloud = cloud
	}
	choose, err := c.Flag("choose")
	if err != nil {
		return httpserver.Answer{}, err
	}
	a.Choose = choose
	return s.sendToProvider(c, a)
}

// sendToProvider begins an attempt. If a is an earlier attempt that added the scope "email", the
// new attempt omits that scope.
func (s *Service) sendToProvider(c *httpserver.Call, a attempt) (httpserver.Answer, error) {
	discovered, client, err := s.provider.discover(c.Context())
	if err != nil {
		return s.redirectFailed(c, a, failureCode(err), err), nil
	}
	a.State = rand.Text()
	a.Nonce = rand.Text()
	a.Verifier = oauth2.GenerateVerifier()
	a.Expires = time.Now().Add(attemptLifetime)
	a.AddedEmail = !a.AddedEmail && s.provider.addsEmail(discovered)
	client.Scopes = s.provider.scopesOf(a)
	cookie, err := s.cookies.New(c.Request(), attemptCookie, a, attemptLifetime)
	if err != nil {
		return httpserver.Answer{}, err
	}
	// The browser must send the cookie when it returns from the provider's site.
	cookie.SameSite = http.SameSiteLaxMode
	c.SetCookie(cookie)
	options := []oauth2.AuthCodeOption{oidc.Nonce(a.Nonce), oauth2.S256ChallengeOption(a.Verifier)}
	if a.Choose {
		options = append(options, oauth2.SetAuthURLParam("prompt", promptForAccount(discovered)))
	}
	return seeOther(client.AuthCodeURL(a.State, options...)), nil
}

// promptForAccount returns the prompt with which a provider lets a person switch accounts. Every
// provider must support "login" (OpenID Connect Core, section 15.1), and many refuse or ignore
// "select_account". Google documents only the latter.
func promptForAccount(discovered *oidc.Provider) string {
	const selectAccount = "select_account"
	var metadata struct {
		Issuer  string   `json:"issuer"`
		Prompts []string `json:"prompt_values_supported"`
	}
	_ = discovered.Claims(&metadata) // A malformed list counts as none.
	if metadata.Issuer == "https://accounts.google.com" || slices.Contains(metadata.Prompts, selectAccount) {
		return selectAccount
	}
	return "login"
}

func (s *Service) finishOIDC(c *httpserver.Call) (httpserver.Answer, error) {
	if err := s.requireOIDC(); err != nil {
		return httpserver.Answer{}, err
	}
	var a attempt
	query := c.Request().URL.Query()
	hasAttempt := s.cookies.Read(c.Request(), attemptCookie, &a) && !time.Now().After(a.Expires)
	if !hasAttempt || subtle.ConstantTimeCompare([]byte(a.State), []byte(query.Get("state"))) != 1 {
		return s.redirectFailed(c, a, "oidc-failed",
			errors.New("the sign-in expired, "+
				"or was not started in this browser on the host of --oidc-redirect-url")), nil
	}
	if a.AddedEmail && query.Get("error") == "invalid_scope" {
		return s.sendToProvider(c, a) // The provider does not allow this client the scope.
	}
	c.SetCookie(access.ExpiredCookie(c.Request(), attemptCookie))
	if query.Has("error") {
		answer := "the provider answered " +
			providerText(providerError(query.Get("error"), query.Get("error_description")), "")
		setFormMessage(c, explanationCookie, answer)
		return s.redirectFailed(c, a, "oidc-failed", errors.New(answer)), nil
	}
	if wait := s.exchanges.Take(c.Caller.Key(), time.Now()); wait > 0 {
		return httpserver.Answer{}, c.DenyRepeat(wait, "too many sign-ins from this address")
	}
	id, err := s.provider.identify(c.Context(), query.Get("code"), a)
	if err != nil {
		return s.redirectFailed(c, a, failureCode(err), err), nil
	}
	view := c.Node().View()
	if s.provider.userInfoHasAddresses.Load() {
		c.NoteUserInfoAddresses()
	}
	if err := s.provider.checkUserInfo(view, c.Addresses(), id, a); err != nil {
		setFormMessage(c, explanationCookie, err.Error())
		return s.redirectFailed(c, a, failureCode(err), err), nil
	}
	user := id.user()
	user.Incomplete = id.mayLackClouds(view)
	user.AddressUnknown = s.provider.missesAddress(id, a)
	user.WantedCloud = a.Cloud
	if err := c.SignInUser(user); err != nil {
		c.LogDenied(err)
		return s.redirectRefused(c, a, id, err), nil
	}
	if id.userInfoFailure != "" {
		s.provider.noteSignInWithoutUserInfo(id)
		c.Log().Warn("signed in without UserInfo", "subject", id.subject, "error", id.userInfoFailure)
	}
	if id.hasUnverifiedEmail() {
		c.Log().Warn("unverified email address ignored", "subject", id.subject)
	}
	return continueAt(a.Next), nil
}

// redirectRefused sends a person back to the sign-in form after the provider has authenticated the
// person but this cluster has refused access.
func (s *Service) redirectRefused(c *httpserver.Call, a attempt, id *identity, err error) httpserver.Answer {
	person := id.user()
	setFormMessage(c, accountCookie, providerText(cmp.Or(person.Email, "with the subject "+person.Subject), ""))
	if errors.Is(err, access.ErrSuspended) {
		return s.redirectFailed(c, a, "oidc-suspended", err)
	}
	if missing := id.missingClaimsHint(); missing != "" {
		setFormMessage(c, explanationCookie, missing)
		err = fmt.Errorf("%w; %s", err, missing)
	}
	if s.provider.needsUserInfoForRole(id) {
		s.provider.health.Fail(signinhealth.UserInfoFails, id.userInfoText(), false)
		return s.redirectFailed(c, a, "oidc-unavailable", err)
	}
	return s.redirectFailed(c, a, "oidc-no-role", err)
}

// continueAt answers with a page that sends the browser on to path. An HTTP redirect would still
// count as coming from the provider's site, so the browser would omit the session cookie.
func continueAt(path string) httpserver.Answer {
	answer := httpserver.Stream(httpserver.HTMLType, func(w io.Writer) error {
		_, err := fmt.Fprintf(w,
			`<!doctype html><html lang="en"><meta name="color-scheme" content="light dark"><title>Signed in</title>`+
				`<meta http-equiv="refresh" content="0;url=%[1]s"><a href="%[1]s">Continue</a></html>`,
			html.EscapeString(path))
		return err
	})
	answer.Header = http.Header{
		"Content-Security-Policy": {"default-src 'none'; frame-ancestors 'none'"},
		"Referrer-Policy":         {"no-referrer"},
	}
	return answer
}

// setFormMessage passes a text to the sign-in form. It uses a cookie, because a text in the URL
// would let any link choose what the form says.
func setFormMessage(c *httpserver.Call, name, text string) {
	cookie := access.ExpiredCookie(c.Request(), name) //nolint:gosec // ExpiredCookie sets the attributes
	cookie.Value = url.QueryEscape(text)
	cookie.MaxAge = 60
	cookie.SameSite = http.SameSiteLaxMode
	c.SetCookie(cookie)
}

// Explanation returns why this browser's sign-in has just failed, or "" if there are no details. It
// removes the cookie, so the text is shown only once.
func Explanation(c *httpserver.Call) string { return takeFormMessage(c, explanationCookie) }

// RefusedAccount names the account that was just refused, in words that can follow "Your account".
// Like [Explanation], it returns the text only once.
func RefusedAccount(c *httpserver.Call) string { return takeFormMessage(c, accountCookie) }

func takeFormMessage(c *httpserver.Call, name string) string {
	expired := access.ExpiredCookie(c.Request(), name)
	cookie, err := c.Request().Cookie(expired.Name)
	if err != nil {
		return ""
	}
	c.SetCookie(expired)
	text, _ := url.QueryUnescape(cookie.Value)
	return text
}

// failureCode tells the sign-in form whether another attempt can help.
func failureCode(err error) string {
	if _, isFault := errors.AsType[*fault](err); isFault {
		return "oidc-unavailable"
	}
	return "oidc-failed"
}

// redirectFailed redirects to the sign-in form. It keeps the attempt's destination for the next
// attempt, because a CLI may be waiting for the browser to arrive there.
func (s *Service) redirectFailed(c *httpserver.Call, a attempt, code string, err error) httpserver.Answer {
	if s.logLines.Take("", time.Now()) == 0 {
		c.Log().Warn("OIDC sign-in failed", "error", err)
	}
	query := url.Values{"error": {code}}
	if a.Next != "" && a.Next != "/" {
		query.Set("next", a.Next)
	}
	return seeOther("/sign-in?" + query.Encode())
}

func seeOther(location string) httpserver.Answer {
	return httpserver.Answer{Status: http.StatusSeeOther, Header: http.Header{"Location": {location}}}
}
