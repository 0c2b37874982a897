package overview

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/internal/signinhealth"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/sleep"
)

// signInService finds out why people cannot sign in at this node.
type signInService interface {
	Check(ctx context.Context, v *fsm.View)
	Health() *signinhealth.Record
}

// watchSignIn keeps this node's record of sign-in failures up to date, until the context ends.
func (s *Service) watchSignIn(ctx context.Context) {
	for {
		for _, r := range s.cfg.Reports.all() {
			s.cfg.SignIn.Health().Learn(r.SignIn)
		}
		s.cfg.SignIn.Check(ctx, s.node.View())
		if sleep.For(ctx, reportInterval) != nil {
			return
		}
	}
}

// signInCause has the texts of the attention item for one cause.
type signInCause struct {
	cause                  signinhealth.Cause
	title, action, command string
}

var signInCauses = []signInCause{
	{
		cause: signinhealth.Unreachable, title: "the identity provider is unreachable, or --oidc-issuer is wrong",
		action: "Check the provider, --oidc-issuer, and the members' route, proxy and --oidc-ca-file.",
	},
	{
		cause: signinhealth.WrongIssuer, title: "the identity provider names another issuer",
		action: "Set --oidc-issuer to exactly the issuer that the provider names, with or without its final slash.",
	},
	{
		cause: signinhealth.ClientRejected, title: "the identity provider rejects the client secret",
		action: "The secret may have expired. " +
			"Put a valid one into --oidc-client-secret-file, and check --oidc-client-id.",
	},
	{
		cause: signinhealth.ExchangeFails, title: "the identity provider's token endpoint fails",
		action: "Repair the provider, or the members' route to that endpoint.",
	},
	{
		cause: signinhealth.InvalidToken, title: "the identity provider's ID tokens cannot be verified",
		action: "Check the members' clocks, their route to the provider's keys, and --oidc-issuer.",
	},
	{
		cause: signinhealth.UserInfoFails, title: "the identity provider's UserInfo fails",
		action: "Repair that endpoint or the members' route to it, " +
			"or let the provider put addresses and groups into its ID tokens.",
	},
	{
		cause: signinhealth.AddressSuspended, title: "an address is suspended, and the identity provider gives none",
		action: "Repair the provider's UserInfo, and sign in once. If it never works, " +
			"replace each suspended address: run keysteward people suspend --subject SUBJECT, " +
			"then keysteward people resume ADDRESS.",
		command: "keysteward people list",
	},
}

// signInItems returns at most one item. If several causes are present, it reports the one that a
// sign-in meets first.
func (ov *fullOverview) signInItems(own signInService) []item {
	if own == nil {
		return nil
	}
	failures := map[string]map[signinhealth.Cause]signinhealth.Failure{}
	for id, r := range ov.reports {
		if !r.unreachable {
			failures[id] = r.SignIn.Failures
		}
	}
	failures[ov.nodeID] = own.Health().Report().Failures
	for _, cause := range signInCauses {
		var names []string
		var found []signinhealth.Failure
		for _, m := range ov.cluster.Members {
			if f, fails := failures[m.ID][cause.cause]; fails {
				names = append(names, m.Name)
				found = append(found, f)
			}
		}
		if len(found) > 0 {
			return []item{cause.item(names, found)}
		}
	}
	return nil
}

func (c signInCause) item(members []string, failures []signinhealth.Failure) item {
	first := slices.MinFunc(failures, func(a, b signinhealth.Failure) int { return a.Since.Compare(b.Since) })
	last := slices.MaxFunc(failures, func(a, b signinhealth.Failure) int { return a.Last.Compare(b.Last) })
	it := item{
		kind: attention.SignInFails, title: "Sign-ins fail: " + c.title, since: first.Since.Truncate(time.Second),
		text: "People whose session has ended get no new one from " + strings.Join(members, ", ") + ". " +
			"The last failure was at " + format.Time(last.Last) + ": " + strings.TrimSuffix(last.Detail, ".") + ".",
		action: c.action, command: c.command,
	}
	needsSignIn := slices.ContainsFunc(failures, func(f signinhealth.Failure) bool { return !f.Checked })
	if needsSignIn && c.cause != signinhealth.AddressSuspended {
		it.action += " Then sign in once, which ends this item."
	}
	return it
}
