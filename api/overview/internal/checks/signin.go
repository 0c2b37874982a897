package checks

import (
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/internal/signinhealth"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/format"
)

var SignInFails = &Kind{
	Code: "sign-in-fails", Severity: warning, Area: wire.AreaCluster,
	Alert: "KeystewardSignInFails", Runbook: "people-cannot-sign-in",
	When: "people cannot sign in with [OIDC](../operate/access.md#oidc) at some member, " +
		"because of the provider or the configuration",
	Notes: []string{
		"Each member reads the provider's configuration every 30 seconds. " +
			"Other causes are detected only when a person signs in.",
		"An error that the provider sends through the browser raises no item, because any caller can forge it.",
	},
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
		cause: signinhealth.WrongIssuer, title: "the identity provider reports a different issuer",
		action: "Set --oidc-issuer to exactly the issuer that the provider reports, including any trailing slash.",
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
		cause: signinhealth.UserInfoFails, title: "the identity provider's UserInfo endpoint fails",
		action: "Repair that endpoint or the members' route to it, " +
			"or configure the provider to include email addresses and groups in its ID tokens.",
	},
	{
		cause: signinhealth.AddressSuspended, title: "an email address is suspended, " +
			"and the identity provider returns no addresses",
		action: "Repair the provider's UserInfo endpoint, and sign in once. If the endpoint cannot be repaired, " +
			"suspend each person by subject instead of by address: run keysteward people suspend --subject " +
			"SUBJECT, then keysteward people resume ADDRESS.",
		command: "keysteward people list",
	},
}

var signIns = Check{Kinds: []*Kind{SignInFails}, Find: signInItems}

// signInItems returns at most one item. If several causes are present, it reports the one that a
// sign-in meets first.
func signInItems(f *facts.Facts) []Item {
	if f.SignIn == nil {
		return nil
	}
	failures := map[string]map[signinhealth.Cause]signinhealth.Failure{}
	for id, r := range f.Reports {
		if !r.Unreachable {
			failures[id] = r.SignIn.Failures
		}
	}
	failures[f.Status.NodeID] = f.SignIn.Failures
	for _, cause := range signInCauses {
		var names []string
		var found []signinhealth.Failure
		for _, m := range f.Cluster.Members {
			if failure, fails := failures[m.ID][cause.cause]; fails {
				names = append(names, m.Name)
				found = append(found, failure)
			}
		}
		if len(found) > 0 {
			return []Item{cause.item(names, found)}
		}
	}
	return nil
}

func (c signInCause) item(members []string, failures []signinhealth.Failure) Item {
	first := slices.MinFunc(failures, func(a, b signinhealth.Failure) int { return a.Since.Compare(b.Since) })
	last := slices.MaxFunc(failures, func(a, b signinhealth.Failure) int { return a.Last.Compare(b.Last) })
	it := Item{
		Kind: SignInFails, Title: "Sign-ins fail: " + c.title, Since: first.Since.Truncate(time.Second),
		Text: "People whose session has ended cannot sign in again at " + strings.Join(members, ", ") + ". " +
			"The last failure was at " + format.Time(last.Last) + ": " + strings.TrimSuffix(last.Detail, ".") + ".",
		Action: c.action, Command: c.command,
	}
	needsSignIn := slices.ContainsFunc(failures, func(f signinhealth.Failure) bool { return !f.Checked })
	if needsSignIn && c.cause != signinhealth.AddressSuspended {
		it.Action += " Then sign in once to clear this item."
	}
	return it
}
