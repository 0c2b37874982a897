package signin

import (
	"context"
	"errors"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/keysteward/keysteward/api/internal/signinhealth"
	"github.com/keysteward/keysteward/fsm"
)

// A browser that is sent to an unreachable OIDC provider never returns, so sign-ins do not reveal
// that failure. The node therefore probes the provider itself.
const (
	checkInterval = 30 * time.Second
	// recheckInterval is the pause after a failed check.
	recheckInterval = 10 * time.Second
)

// fault is a failure of a sign-in for which the person is not to blame.
type fault struct {
	cause  signinhealth.Cause
	detail string
}

func (f *fault) Error() string { return f.detail }

// recordFault records a fault that only a person's sign-in can reproduce.
func (p *provider) recordFault(cause signinhealth.Cause, detail string) error {
	p.health.Fail(cause, detail, false)
	return &fault{cause, detail}
}

// recordDiscoveryFault records why the provider's configuration is unusable.
func (p *provider) recordDiscoveryFault(err error) error {
	f := &fault{signinhealth.Unreachable, "discover --oidc-issuer " + p.Issuer + ": " + providerText(err.Error(), "")}
	other := signinhealth.WrongIssuer
	if _, differs := errors.AsType[*oidc.IssuerMismatchError](err); differs {
		f.cause = signinhealth.WrongIssuer
		other = signinhealth.Unreachable
	}
	p.health.Fail(f.cause, f.detail, true)
	p.health.End(other)
	return f
}

// Health returns the record of why people cannot sign in at this node.
func (s *Service) Health() *signinhealth.Record { return s.provider.health }

// Check brings [Service.Health] up to date. Call it every few seconds, from one goroutine; it
// limits its requests to the provider.
func (s *Service) Check(ctx context.Context, v *fsm.View) {
	p := &s.provider
	if p.Issuer == "" {
		return
	}
	if !suspendsAnAddress(v) {
		p.health.End(signinhealth.AddressSuspended)
	}
	failures := p.health.Report().Failures
	exchangeFails := failures[signinhealth.ClientRejected].Checked || failures[signinhealth.ExchangeFails].Checked
	interval := checkInterval
	if len(failures) > 0 || s.lastCheckFailed {
		interval = recheckInterval
	}
	if time.Since(s.lastCheck) < interval {
		return
	}
	if s.checkDiscovery(ctx) && exchangeFails {
		p.checkExchange(ctx)
	}
	s.lastCheck = time.Now()
}

// checkDiscovery reports whether the provider's configuration is usable. Only the second failed
// check in a row is recorded as a fault.
func (s *Service) checkDiscovery(ctx context.Context) bool {
	p := &s.provider
	_, err := oidc.NewProvider(p.withClient(ctx), p.Issuer)
	switch {
	case err == nil:
		p.health.End(signinhealth.Unreachable, signinhealth.WrongIssuer)
	case s.lastCheckFailed && !p.worksWithoutDiscovery(ctx, err) && ctx.Err() == nil:
		_ = p.recordDiscoveryFault(err)
		// Without endpoints, people see our page that says whom to ask, instead of being sent to
		// the provider and getting a browser error.
		p.forgetEndpoints()
	}
	s.lastCheckFailed = err != nil
	return err == nil
}

// worksWithoutDiscovery reports whether people can still sign in with the remembered endpoints,
// although the configuration is unavailable.
func (p *provider) worksWithoutDiscovery(ctx context.Context, failure error) bool {
	if _, differs := errors.AsType[*oidc.IssuerMismatchError](failure); differs {
		return false
	}
	_, client, err := p.discover(ctx)
	if err != nil {
		return false
	}
	found := p.tryInventedCode(ctx, client)
	return found == nil || found.cause != signinhealth.ExchangeFails
}

// checkExchange probes the token endpoint with a made-up authorization code. It runs only during a
// failure, because each such code leaves an error in the provider's log.
func (p *provider) checkExchange(ctx context.Context) {
	_, client, err := p.discover(ctx)
	if err != nil {
		return
	}
	found := p.tryInventedCode(ctx, client)
	for _, cause := range []signinhealth.Cause{signinhealth.ClientRejected, signinhealth.ExchangeFails} {
		if found != nil && found.cause == cause {
			p.health.Fail(cause, found.detail, true)
		} else if p.health.Report().Failures[cause].Checked {
			p.health.End(cause)
		}
	}
}
