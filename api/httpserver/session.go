package httpserver

import (
	"net/http"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/api/wire"
)

// SignIn begins a browser session, and sets c.Caller. See [access.Gate.SignIn].
func (c *Call) SignIn(token string) error {
	return c.beginSession(c.server.gate.SignIn(c.Request(), token))
}

// SignInUser begins a browser session for a user whom the OIDC provider has authenticated, and sets c.Caller.
func (c *Call) SignInUser(u access.User) error {
	return c.beginSession(c.server.gate.SignInUser(c.Request(), u))
}

func (c *Call) beginSession(caller access.Caller, cookie *http.Cookie, err error) error {
	if err != nil {
		return err
	}
	c.Caller = caller
	c.SetCookie(cookie)
	c.Log().Info("signed in", "role", caller.Role, "with", caller.Method)
	return nil
}

// SignOut removes the session's cookie from the browser.
func (c *Call) SignOut() { c.SetCookie(access.ExpiredCookie(c.Request(), access.SessionCookie)) }

// SetCookie adds a cookie to the answer.
func (c *Call) SetCookie(cookie *http.Cookie) {
	c.echo.Response().Header().Set("Cache-Control", "no-store")
	c.echo.SetCookie(cookie)
}

// Session describes the caller.
func (c *Call) Session() wire.Session {
	return wire.Session{
		Name: c.Caller.Name, Role: string(c.Caller.Role), Method: c.Caller.Method, Namespaces: c.Caller.Namespaces, Projects: c.Caller.Projects,
		Pools:   c.Caller.Pools,
		Expires: c.server.gate.SessionEnd(c.Request()).UTC(),
	}
}

// OffersOIDC reports whether /v1/session/oidc is configured.
func (c *Call) OffersOIDC() bool { return c.server.gate.OffersOIDC() }

func (c *Call) inSession() bool { return !c.server.gate.SessionEnd(c.Request()).IsZero() }

// notForSessions lists operations that a browser session may not use. They give lasting access to the cluster or its
// validator keys, or move stakes. The web page needs none of them, so a stolen cookie must not be enough for them.
var notForSessions = map[[2]string]bool{
	{http.MethodPost, "/v1/tokens"}: true, {http.MethodPost, "/v1/allocations"}: true, {http.MethodPost, "/v1/keys/export"}: true,
	{http.MethodGet, "/v1/snapshot"}: true, {http.MethodPut, "/v1/snapshot"}: true, {http.MethodPut, "/v1/seed"}: true,
	{http.MethodPost, "/v1/backups/{name}/restore"}: true, {http.MethodPost, "/v1/tokens/extend"}: true,
	{http.MethodPost, "/v1/tokens/{id}/confirm"}: true, {http.MethodPost, "/v1/cluster/members"}: true,
	{http.MethodPost, "/v1/seal/keys"}:         true,
	{http.MethodPut, "/v1/stake-changes/{id}"}: true, {http.MethodPost, "/v1/keys/{pubkey}/exit"}: true,
	{http.MethodPost, "/v1/signed-exits"}: true, {http.MethodPost, "/v1/exit-requests"}: true,
	{http.MethodPost, "/v1/keys/import"}: true, {http.MethodPost, "/v1/keys/import-history"}: true,
	{http.MethodPost, "/v2/projects/{project}/logical-clouds/{cloud}/tokens"}: true,
}

func (c *Call) checkSession(r *Route) error {
	if r.forwarded && access.IsFromOlderFollower(c.Request()) {
		// Skip the check, because every request from such a follower looks like a browser session here. The follower
		// saw the real credential, and has already made this check.
		return nil
	}
	if notForSessions[[2]string{r.Method, r.Path}] && c.inSession() {
		return c.Deny("session", problem.New(problem.Forbidden,
			"a browser session does not permit this: use an access token or a client certificate"))
	}
	return nil
}
