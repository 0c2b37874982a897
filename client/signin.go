package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"golang.org/x/oauth2"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/outside"
)

const commandLinePath = "/v1/session/command-line"

// ErrSignInCanceled means that the person did not confirm a sign-in.
var ErrSignInCanceled = errors.New("the sign-in was canceled in the browser")

// ErrSignInRefused is wrapped if the cluster or its identity provider did not let the person sign
// in.
var ErrSignInRefused = errors.New("the sign-in failed in the browser")

// SignIn is one attempt of a person to sign in with a company account.
type SignIn struct {
	// URL is the page that the person must open. The browser is then redirected to the local port
	// that was passed to [Client.BeginSignIn].
	URL string

	client   *Client
	state    string
	verifier Token
}

// BeginSignIn prepares a sign-in for a program that listens on a port of 127.0.0.1. It needs no
// credentials.
func (c *Client) BeginSignIn(ctx context.Context, port uint16) (*SignIn, error) {
	page, err := doAs[wire.SignInPage](ctx, c, call{method: http.MethodGet, path: commandLinePath})
	if IsType(err, TypeNotFound) {
		return nil, fmt.Errorf(
			"the server does not offer sign-in with a company account, which needs OIDC: %w",
			err)
	}
	if err != nil {
		return nil, fmt.Errorf("begin the sign-in: %w", err)
	}
	base, err := parseServer(page.URL)
	if err != nil {
		return nil, fmt.Errorf("invalid URL of the server's sign-in page: %w", err)
	}
	s := &SignIn{client: c, state: rand.Text(), verifier: Token(oauth2.GenerateVerifier())}
	attempt := url.Values{
		"port":      {strconv.Itoa(int(port))},
		"state":     {s.state},
		"challenge": {oauth2.S256ChallengeFromVerifier(string(s.verifier))},
	}
	// Always go through the identity provider, which starts a new session. The browser's current
	// session may be about to expire.
	s.URL = requestURL(base, call{
		path:  "/v1/session/oidc",
		query: url.Values{"next": {"/sign-in/command-line?" + attempt.Encode()}},
	}).String()
	return s, nil
}

// PreferCloud matters if the person has more groups than fit into a session. The session then keeps
// the groups that this logical cloud names. The cloud is given as PROJECT/NAME. Call it before the
// URL is opened, and at most once.
func (s *SignIn) PreferCloud(cloud string) { s.URL += "&cloud=" + url.QueryEscape(cloud) }

// Matches reports whether the query of a request to the program's port belongs to this attempt. The
// check is needed because any web page can send requests to that port.
func (s *SignIn) Matches(query url.Values) bool {
	return subtle.ConstantTimeCompare([]byte(query.Get("state")), []byte(s.state)) == 1
}

// Finish exchanges the code in the browser's query for a session token. That token can fetch only
// the person's own kubeconfigs.
func (s *SignIn) Finish(ctx context.Context, query url.Values) (Token, error) {
	switch {
	case !s.Matches(query):
		return "", errors.New("the browser's answer belongs to another sign-in")
	case query.Has("error"):
		// Anyone who knows the state can choose this text, and it goes to a terminal.
		reason := outside.Secrets{}.Quote(cmp.Or(query.Get("error_description"), query.Get("error")))
		return "", fmt.Errorf("%w: %s", ErrSignInRefused, reason)
	case !query.Has("code"):
		return "", ErrSignInCanceled
	}
	// Send the code only to servers that its issuer lists. A malicious server could have sent the
	// browser to another cluster's sign-in page, in order to obtain a code for that cluster.
	for _, server := range s.client.candidates() {
		if !slices.ContainsFunc(query["server"], func(issuer string) bool { return hasOrigin(issuer, server) }) {
			return "", fmt.Errorf("the browser signed in at %.200q, which does not list %s among its addresses: "+
				"if that is the right cluster, give its address as the server",
				query.Get("server"), origin(server))
		}
	}
	code := wire.SignInCode{Code: query.Get("code"), Verifier: string(s.verifier)}
	q := call{method: http.MethodPost, path: commandLinePath, json: code, retryGatewayErrors: true}
	session, err := doAs[wire.SessionToken](ctx, s.client, q)
	if err != nil {
		return "", fmt.Errorf("finish the sign-in: %w", err)
	}
	return Token(session.Token), nil
}

func hasOrigin(address string, server *url.URL) bool {
	u, err := url.Parse(address)
	return err == nil && origin(u) == origin(server)
}

// OwnClouds returns the logical clouds that list the signed-in person as a user.
func (c *Client) OwnClouds(ctx context.Context) (wire.OwnClouds, error) {
	own, err := doAs[wire.OwnClouds](ctx, c, call{method: http.MethodGet, path: "/v1/session/clouds"})
	if err != nil {
		return own, fmt.Errorf("list your clouds: %w", err)
	}
	return own, nil
}
