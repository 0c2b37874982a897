package signin

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"golang.org/x/oauth2"

	"github.com/keysteward/keysteward/api/internal/signinhealth"
	"github.com/keysteward/keysteward/node/outside"
)

// This file exchanges an authorization code for tokens, and decides who is to blame if that fails.
// Any caller can make a node send any text as a code, and providers answer invalid codes in many
// ways. So a failed exchange counts as a fault only if the provider rejects the OAuth client
// outright, or if a well-formed code that the node makes up causes a fault too.

// rejection is one failed request to the token endpoint.
type rejection struct {
	// status is 0 if there was no answer.
	status int
	// code is the error code of OAuth 2.0 (RFC 6749, section 5.2).
	code string
	text string
}

func (r rejection) concernsGrant() bool { return r.code == "invalid_grant" }

func (r rejection) concernsClient() bool {
	namesClient := r.code == "invalid_client" || r.code == "unauthorized_client"
	return !r.concernsGrant() && (namesClient || r.status == http.StatusUnauthorized)
}

// isOutage reports whether the token endpoint is down or overloaded. Status 500 does not count,
// because some providers answer every unknown code with it.
func (r rejection) isOutage() bool {
	overloaded := r.status == http.StatusTooManyRequests || r.status > http.StatusInternalServerError
	speaksOAuth := r.code != "" || r.status == http.StatusBadRequest || r.status == http.StatusInternalServerError
	return !r.concernsClient() && (overloaded || !speaksOAuth)
}

// rejections has one entry for each way in which the client has sent its secret. Many providers
// accept only one of these ways.
type rejections []rejection

// fault returns nil if the provider has only rejected the code.
func (all rejections) fault() *fault {
	if slices.ContainsFunc(all, rejection.concernsGrant) {
		return nil
	}
	if i := slices.IndexFunc(all, rejection.isOutage); i >= 0 {
		return &fault{signinhealth.ExchangeFails, all[i].text}
	}
	if i := slices.IndexFunc(all, rejection.concernsClient); i >= 0 {
		return &fault{signinhealth.ClientRejected, all[i].text}
	}
	return nil
}

func (all rejections) allConcernClient() bool {
	return !slices.ContainsFunc(all, func(r rejection) bool { return !r.concernsClient() })
}

func (all rejections) mostInformative() rejection {
	if i := slices.IndexFunc(all, rejection.concernsGrant); i >= 0 {
		return all[i]
	}
	return all[len(all)-1]
}

// exchange redeems a person's code. The error is a [fault] unless the code may be to blame.
func (p *provider) exchange(ctx context.Context, client *oauth2.Config, code, verifier string) (*oauth2.Token, error) {
	tokens, rejected := p.requestTokens(ctx, client, code, verifier)
	if tokens != nil {
		p.health.Pass(signinhealth.ClientRejected, signinhealth.ExchangeFails)
		return tokens, nil
	}
	if rejected.fault() == nil {
		return nil, errors.New(rejected.mostInformative().text)
	}
	if confirmed := p.tryInventedCode(ctx, client); confirmed != nil {
		p.health.Fail(confirmed.cause, confirmed.detail, true)
		return nil, confirmed
	}
	if rejected.allConcernClient() { // This provider checks the code before the secret.
		return nil, p.recordFault(signinhealth.ClientRejected, rejected.mostInformative().text)
	}
	return nil, errors.New(rejected.mostInformative().text)
}

// tryInventedCode sends a made-up code to the token endpoint. It returns nil if the provider
// rejects only that code, as a working provider does.
func (p *provider) tryInventedCode(ctx context.Context, client *oauth2.Config) *fault {
	_, rejected := p.requestTokens(ctx, client, rand.Text(), oauth2.GenerateVerifier())
	return rejected.fault()
}

// requestTokens sends the client secret in the Authorization header and, if that fails, in the form
// body. Package oauth2 can do that too, but it discards the first error. Once the provider has
// accepted one way, a rejection of the other way is meaningless, and is left out of the result.
func (p *provider) requestTokens(
	ctx context.Context, client *oauth2.Config, code, verifier string,
) (*oauth2.Token, rejections) {
	basic := url.QueryEscape(client.ClientID) + ":" + url.QueryEscape(client.ClientSecret)
	secrets := outside.Secrets{client.ClientSecret, base64.StdEncoding.EncodeToString([]byte(basic)), code}
	var rejected rejections
	accepted := p.acceptedStyle.Load()
	for _, style := range []oauth2.AuthStyle{oauth2.AuthStyleInHeader, oauth2.AuthStyleInParams} {
		client.Endpoint.AuthStyle = style
		tokens, err := client.Exchange(p.withClientForSecrets(ctx), code, oauth2.VerifierOption(verifier))
		if err == nil {
			p.acceptedStyle.Store(style)
			return tokens, nil
		}
		r := newRejection(err, secrets)
		if failed, ok := errors.AsType[*url.Error](err); ok && failed.Timeout() {
			return nil, append(rejected, r)
		}
		if accepted == nil || accepted == style {
			rejected = append(rejected, r)
		}
	}
	return nil, rejected
}

func newRejection(err error, secrets outside.Secrets) rejection {
	answer, answered := errors.AsType[*oauth2.RetrieveError](err)
	if !answered {
		return rejection{text: "exchange the code: " + secrets.Quote(err.Error())}
	}
	r := rejection{status: answer.Response.StatusCode, code: answer.ErrorCode}
	r.text = fmt.Sprintf("the provider answered the code exchange with status %d", r.status)
	if r.code != "" {
		r.text += " and error " + secrets.Quote(providerError(r.code, answer.ErrorDescription))
	}
	return r
}
