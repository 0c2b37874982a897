package overview

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/shell"
)

// maxNamedTokens is the maximum number of tokens that one attention item lists by name.
const maxNamedTokens = 5

// tokenGroup has the tokens that share an attention item, in the order of their expiry.
type tokenGroup []access.ExpiringToken

// tokenItems returns the items about expiring tokens. The tokens of pods are often created
// together, so those with the same namespace, pools and state share one item.
func (ov *fullOverview) tokenItems() (items []item) {
	type groupKey struct {
		id, namespace, pools string
		expired, stopsDuties bool
	}
	groups := make(map[groupKey]tokenGroup)
	for _, t := range ov.tokens {
		key := groupKey{id: t.Caller.Credential}
		if pod := t.Caller.Pod; pod != nil {
			key = groupKey{
				namespace:   pod.Namespace,
				pools:       strings.Join(t.Caller.Pools, ","),
				expired:     !ov.at.Before(t.Expires),
				stopsDuties: t.StopsDuties,
			}
		}
		groups[key] = append(groups[key], t)
	}
	for _, g := range groups {
		items = append(items, g.item(ov.at))
	}
	return items
}

func (g tokenGroup) item(now time.Time) item {
	first := g[0]
	expired := !now.Before(first.Expires)
	it := item{
		kind:             attention.TokenExpiring,
		object:           first.Caller.Credential,
		since:            first.Notice,
		visibleToLimited: g.visibleToLimited,
		title:            g.subject() + g.singularOrPlural(" expires soon", " expire soon"),
		text: g.singularOrPlural("It expires", "The first of "+g.names()+" expires") +
			" at " + format.Time(first.Expires) + ".",
		action:  g.action(),
		command: g.command(expired),
	}
	if expired {
		it.since = first.Expires
		it.title = g.subject() + g.singularOrPlural(" has expired", " have expired")
		it.text = g.singularOrPlural("It expired", "The first of "+g.names()+" expired") +
			" at " + format.Time(first.Expires) + "."
	}
	switch {
	case first.StopsDuties:
		it.kind = attention.TokenExpired
		it.text += " Validators still send " + g.singularOrPlural("it", "them") + ", and miss their duties."
	case first.Caller.Pod != nil:
		it.text += " A pod cannot sign without a valid token."
	default:
		it.text += " It was in use lately."
	}
	return it
}

// singularOrPlural returns the singular wording if the group has one token, and the plural wording
// otherwise.
func (g tokenGroup) singularOrPlural(one, several string) string {
	if len(g) == 1 {
		return one
	}
	return several
}

func (g tokenGroup) subject() string {
	c := g[0].Caller
	if len(g) == 1 {
		return "Token " + c.Name + c.OfPod()
	}
	return fmt.Sprintf("%d tokens of pods in namespace %s", len(g), c.Pod.Namespace)
}

func (g tokenGroup) names() string {
	var names []string
	for _, t := range g[:min(len(g), maxNamedTokens)] {
		names = append(names, t.Caller.Name)
	}
	if len(g) > maxNamedTokens {
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), len(g)-maxNamedTokens)
	}
	return strings.Join(names, ", ")
}

func (g tokenGroup) action() string {
	if g[0].InFile {
		return "Change its expiry in the file of --token-hashes on every node, " +
			"or remove it there if it is no longer needed."
	}
	return g.singularOrPlural("Extend it: its holder needs no change. If it is no longer needed, revoke it.",
		"Extend them: their holders need no change. Revoke those that are no longer needed.")
}

// command returns the CLI command that extends the group's tokens. It returns "" if the tokens are
// defined in the token file. The command names up to maxNamedTokens tokens individually. For a
// larger group it selects all pod tokens of a namespace. That covers the group, because a larger
// group contains only tokens of pods in one namespace.
func (g tokenGroup) command(expired bool) string {
	words := []string{"keysteward", "tokens", "extend"}
	switch {
	case g[0].InFile:
		return ""
	case len(g) <= maxNamedTokens:
		for _, t := range g {
			words = append(words, t.Caller.Credential)
		}
	case expired:
		words = append(words, "--all-pods", "--namespace", g[0].Caller.Pod.Namespace, "--include-expired")
	default:
		words = append(words, "--all-pods", "--namespace", g[0].Caller.Pod.Namespace)
	}
	return shell.Join(words...)
}

// visibleToLimited reports whether the expiry warning for these tokens is shown to a caller with
// restricted access. Every token in the group must be the caller's own, or belong to a pod that the
// caller may see.
func (g tokenGroup) visibleToLimited(c *access.Caller) bool {
	return !slices.ContainsFunc(g, func(t access.ExpiringToken) bool {
		pod := t.Caller.Pod
		return c.Key() != t.Caller.Key() && (pod == nil || !c.Sees(pod.Namespace, pod.Name))
	})
}

// explainByExpiredTokens checks whether expired tokens may explain why a pool lacks working
// validator clients. If so, it changes the pool's attention item to advise extending those tokens.
func (ov *fullOverview) explainByExpiredTokens(it *item, view *fsm.View, pool string) {
	var refused tokenGroup
	for _, t := range ov.tokens {
		if t.StopsDuties && t.MayServe(view, pool) {
			refused = append(refused, t)
		}
	}
	if len(refused) == 0 {
		return
	}
	it.text += " Its pods are refused with " + refused.singularOrPlural("an expired token", "expired tokens") + "."
	it.action = "Extend the expired " + refused.singularOrPlural("token ", "tokens ") + refused.names() + "."
	it.command = "keysteward tokens list --state expired"
	isInFile := func(t access.ExpiringToken) bool { return t.InFile }
	if len(refused) <= maxNamedTokens && !slices.ContainsFunc(refused, isInFile) {
		it.command = refused.command(true)
	}
}

// clientCertificateItems returns an attention item for each expiring client certificate that a
// validator uses. A certificate is listed once, even if several members report it.
func (ov *fullOverview) clientCertificateItems() (items []item) {
	bySerial := make(map[string]access.CertificateUse)
	for _, m := range ov.cluster.Members {
		// Skip an unreachable member. Its last report is stale, and would keep warning about
		// certificates that have been replaced since.
		if m.State == wire.MemberStateUnreachable {
			continue
		}
		for _, c := range ov.reports[m.ID].Uses.Certificates {
			bySerial[c.Serial] = c
		}
	}
	for _, c := range bySerial {
		items = append(items, item{
			kind:   attention.ClientCertificate,
			object: c.Serial,
			title:  "Validator client " + c.Name + " needs a new certificate",
			text: "Its client certificate is valid until " + format.Time(c.Expires) +
				". It gets no signatures after that.",
			action: "Issue a new one, for example with keysteward tls client, " +
				"and replace the files. signer-proxy reloads them.",
		})
	}
	return items
}
