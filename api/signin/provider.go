package signin

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/keysteward/keysteward/api/internal/signinhealth"
	"github.com/keysteward/keysteward/node/outside"
)

const (
	providerTimeout = 10 * time.Second
	// discoveryLifetime is how long the provider's discovered endpoints are cached. discoveryRetry
	// is how long a failure is cached, which limits the requests that anonymous callers can cause.
	discoveryLifetime = time.Hour
	discoveryRetry    = time.Second
)

// OIDC describes an OpenID Connect provider, and the client that is registered there for this
// cluster.
type OIDC struct {
	Issuer, ClientID string
	// ClientSecret returns the current client secret. It is nil for a public client.
	ClientSecret func() string
	// RedirectURL is the full URL at which browsers reach [CallbackPath].
	RedirectURL string
	// Scopes lists the scopes to request in addition to "openid". The scope "email" is added too if
	// the provider advertises it, unless the list is empty or contains "openid".
	Scopes      []string
	GroupsClaim string
	// EmailDomains lists trusted email domains. If the provider sends no verification claim at all,
	// an address in one of these domains counts as verified.
	EmailDomains []string
	// Transport sends the requests to the provider. If it is nil, the default transport is used.
	Transport http.RoundTripper
	// Contact says whom people ask for access, such as "platform@example.org". It can be empty.
	Contact string
	// DownloadURL is where people get the program keysteward. It can be empty.
	DownloadURL string
}

// provider caches the provider's endpoints. They are discovered at the first sign-in, so that a
// node can start while the provider is unreachable.
type provider struct {
	OIDC

	health *signinhealth.Record

	mu          sync.Mutex
	discovered  *oidc.Provider
	err         error
	cachedUntil time.Time

	// acceptedStyle holds the [oauth2.AuthStyle] of the last successful exchange.
	acceptedStyle atomic.Value
	// userInfoHasAddresses is set once the provider's UserInfo endpoint has given this node an
	// email address that an ID token lacked.
	userInfoHasAddresses atomic.Bool
	// userInfoIsOptional is set once a sign-in at this node has succeeded without UserInfo.
	userInfoIsOptional atomic.Bool
}

func (p *provider) withClient(ctx context.Context) context.Context {
	return oidc.ClientContext(ctx, &http.Client{Transport: p.Transport, Timeout: providerTimeout})
}

// withClientForSecrets is for requests that carry the client secret, a code or a token. Its client
// follows no redirect to another server. withClient needs no such rule, because it fetches only the
// provider's public configuration and keys.
func (p *provider) withClientForSecrets(ctx context.Context) context.Context {
	return oidc.ClientContext(ctx, &http.Client{Transport: outside.SameServer(p.Transport), Timeout: providerTimeout})
}

func (p *provider) discover(ctx context.Context) (*oidc.Provider, *oauth2.Config, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Now().After(p.cachedUntil) {
		p.fetchEndpoints(context.WithoutCancel(ctx))
	}
	if p.err != nil {
		return nil, nil, p.err
	}
	secret := ""
	if p.ClientSecret != nil {
		secret = p.ClientSecret()
	}
	return p.discovered, &oauth2.Config{
		ClientID: p.ClientID, ClientSecret: secret, RedirectURL: p.RedirectURL,
		Endpoint: p.discovered.Endpoint(),
	}, nil
}

// fetchEndpoints runs OIDC discovery and caches the result. The caller must hold p.mu.
func (p *provider) fetchEndpoints(ctx context.Context) {
	p.discovered, p.err = oidc.NewProvider(p.withClient(ctx), p.Issuer)
	if p.err != nil {
		p.err = p.recordDiscoveryFault(p.err)
		p.cachedUntil = time.Now().Add(discoveryRetry)
		return
	}
	p.cachedUntil = time.Now().Add(discoveryLifetime)
	p.health.End(signinhealth.Unreachable, signinhealth.WrongIssuer)
}

func (p *provider) forgetEndpoints() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cachedUntil = time.Time{}
}

// identify exchanges the code for an ID token, and verifies its signature, issuer, audience, expiry
// and nonce (OpenID Connect Core, section 3.1.3.7). Claims that the ID token lacks are fetched from
// the UserInfo endpoint.
func (p *provider) identify(ctx context.Context, code string, a attempt) (*identity, error) {
	// Ignore cancellation, so that a browser's disconnect is not recorded as a provider fault.
	ctx = context.WithoutCancel(ctx)
	discovered, client, err := p.discover(ctx)
	if err != nil {
		return nil, err
	}
	tokens, err := p.exchange(ctx, client, code, a.Verifier)
	if err != nil {
		return nil, err
	}
	raw, _ := tokens.Extra("id_token").(string)
	if raw == "" {
		// This is not recorded as a fault, because a person can remove the scope openid from the
		// provider's URL.
		return nil, errors.New("the provider sent no ID token")
	}
	token, err := discovered.Verifier(&oidc.Config{ClientID: p.ClientID}).Verify(ctx, raw)
	if err != nil {
		return nil, p.recordFault(signinhealth.InvalidToken, "invalid ID token: "+providerText(err.Error(), raw))
	}
	p.health.Pass(signinhealth.InvalidToken)
	id := &identity{subject: token.Subject, groupsClaim: p.GroupsClaim, emailDomains: p.EmailDomains}
	if token.Claims(&id.claims) != nil || token.Nonce != a.Nonce || token.Subject == "" {
		return nil, errors.New("invalid ID token: wrong nonce or no subject")
	}
	if id.hasEmail() {
		p.health.Pass(signinhealth.AddressSuspended)
	}
	hasAllClaims := id.hasEmail() && id.hasGroups()
	if hasAllClaims || discovered.UserInfoEndpoint() == "" {
		p.userInfoIsOptional.Store(true)
		p.health.Pass(signinhealth.UserInfoFails)
		return id, nil
	}
	var userInfoClaims map[string]any
	info, err := discovered.UserInfo(p.withClientForSecrets(ctx), oauth2.StaticTokenSource(tokens))
	switch {
	case err != nil: // checkUserInfo decides whether the ID token is enough.
		id.userInfoFailure = providerText(err.Error(), tokens.AccessToken)
	case info.Subject != token.Subject || info.Claims(&userInfoClaims) != nil:
		// See OpenID Connect Core, section 5.3.2.
		return nil, p.recordFault(signinhealth.UserInfoFails,
			"the provider's UserInfo and its ID token name different subjects")
	default:
		p.health.Pass(signinhealth.UserInfoFails, signinhealth.AddressSuspended)
	}
	before := id.user()
	id.addUserInfo(userInfoClaims)
	if before.LacksAddress() && !id.user().LacksAddress() {
		p.userInfoHasAddresses.Store(true)
	}
	return id, nil
}

// providerError describes an error response of OAuth 2.0 (RFC 6749, sections 4.1.2.1 and 5.2).
func providerError(code, description string) string {
	if description != "" {
		return code + " (" + description + ")"
	}
	return code
}

// providerText turns a text from the provider into one short line, and redacts the given secret in
// it.
func providerText(text, secret string) string { return outside.Secrets{secret}.Quote(text) }
