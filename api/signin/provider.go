package signin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/problem"
)

const (
	providerTimeout = 10 * time.Second
	// discoveryLife is how long the provider's addresses are used; discoveryRetry limits the requests that
	// anonymous callers cause while it fails.
	discoveryLife  = time.Hour
	discoveryRetry = time.Second
)

// OIDC describes an OpenID Connect provider and this cluster's client there.
type OIDC struct {
	Issuer, ClientID string
	// ClientSecret is empty for a public client.
	ClientSecret string
	// RedirectURL is [CallbackPath] as browsers reach it.
	RedirectURL string
	// Scopes are requested besides openid.
	Scopes      []string
	GroupsClaim string
	// Transport reaches the provider; nil is the default.
	Transport http.RoundTripper
}

// provider is discovered at the first sign-in, so that a node starts without it.
type provider struct {
	OIDC

	mu         sync.Mutex
	discovered *oidc.Provider
	err        error
	until      time.Time
}

func (p *provider) withClient(ctx context.Context) context.Context {
	return oidc.ClientContext(ctx, &http.Client{Transport: p.Transport, Timeout: providerTimeout})
}

func (p *provider) discover(ctx context.Context) (*oidc.Provider, *oauth2.Config, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Now().After(p.until) {
		p.discovered, p.err = oidc.NewProvider(p.withClient(context.WithoutCancel(ctx)), p.Issuer)
		if p.until = time.Now().Add(discoveryLife); p.err != nil {
			p.until = time.Now().Add(discoveryRetry)
		}
	}
	if p.err != nil {
		return nil, nil, fmt.Errorf("discover --oidc-issuer %s: %w", p.Issuer, p.err)
	}
	return p.discovered, &oauth2.Config{
		ClientID: p.ClientID, ClientSecret: p.ClientSecret, RedirectURL: p.RedirectURL,
		Endpoint: p.discovered.Endpoint(), Scopes: append([]string{oidc.ScopeOpenID}, p.Scopes...),
	}, nil
}

// user exchanges the code for an ID token, and verifies its signature, issuer, audience, expiry and
// nonce (OpenID Connect Core, section 3.1.3.7).
func (p *provider) user(ctx context.Context, code string, a attempt) (access.User, error) {
	discovered, client, err := p.discover(ctx)
	if err != nil {
		return access.User{}, err
	}
	tokens, err := client.Exchange(p.withClient(ctx), code, oauth2.VerifierOption(a.Verifier))
	if rejected, ok := errors.AsType[*oauth2.RetrieveError](err); ok { // its text can repeat the client secret
		return access.User{}, fmt.Errorf("the provider rejected the code with status %d and error %s: check --oidc-client-id and --oidc-client-secret-file",
			rejected.Response.StatusCode, problem.Quote(rejected.ErrorCode))
	}
	if err != nil {
		return access.User{}, fmt.Errorf("exchange the code: %w", err)
	}
	raw, _ := tokens.Extra("id_token").(string)
	token, err := discovered.Verifier(&oidc.Config{ClientID: p.ClientID}).Verify(ctx, raw)
	if err != nil {
		return access.User{}, fmt.Errorf("invalid ID token: %w", err)
	}
	var claims map[string]any
	if token.Claims(&claims) != nil || token.Nonce != a.Nonce || token.Subject == "" {
		return access.User{}, errors.New("invalid ID token: wrong nonce or no subject")
	}
	return userOf(token.Subject, claims, p.GroupsClaim), nil
}

func userOf(subject string, claims map[string]any, groupsClaim string) access.User {
	u := access.User{Subject: subject}
	if verified := claims["email_verified"]; verified == true || verified == "true" { // else users can choose it
		u.Email, _ = claims["email"].(string)
	}
	groups, isList := claims[groupsClaim].([]any)
	if !isList {
		groups = []any{claims[groupsClaim]}
	}
	for _, group := range groups {
		if name, ok := group.(string); ok {
			u.Groups = append(u.Groups, name)
		}
	}
	return u
}
