package checks

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/shell"
)

var (
	TokenExpiring = &Kind{
		Code: "token-expiring", Severity: warning, Area: wire.AreaCluster,
		Alert: "KeystewardTokenEnds", Runbook: "a-token-expires",
		When: "the token of a pod or of a pool's operator, or any other token in use, is in the " +
			"[last sixth of its lifetime](../operate/access.md#expiry) or has expired",
	}
	TokenExpired = &Kind{
		Code: "token-expired", Severity: critical, Area: wire.AreaKeys, LosesDuties: true,
		Alert: "KeystewardTokenExpired", Runbook: "a-token-expires",
		When: "a validator has sent an [expired token](../operate/access.md#expiry) within 10 minutes",
	}
)

// maxNamedTokens is the maximum number of tokens that one attention item lists by name.
const maxNamedTokens = 5

// tokenGroup has the tokens that share an attention item, in the order of their expiry.
type tokenGroup []access.ExpiringToken

var expiringTokens = Check{Kinds: []*Kind{TokenExpiring, TokenExpired}, Find: tokenItems}

// tokenItems returns the items about expiring tokens. The tokens of pods are often created
// together, so those with the same namespace, pools and state share one item.
func tokenItems(f *facts.Facts) (items []Item) {
	type groupKey struct {
		id, namespace, pools string
		expired, stopsDuties bool
	}
	groups := make(map[groupKey]tokenGroup)
	for _, t := range f.ExpiringTokens {
		key := groupKey{id: t.Caller.Credential}
		if pod := t.Caller.Pod; pod != nil {
			key = groupKey{
				namespace:   pod.Namespace,
				pools:       strings.Join(t.Caller.Pools, ","),
				expired:     !f.At.Before(t.Expires),
				stopsDuties: t.StopsDuties,
			}
		}
		groups[key] = append(groups[key], t)
	}
	for _, g := range groups {
		items = append(items, g.item(f.At))
	}
	return items
}

func (g tokenGroup) item(now time.Time) Item {
	first := g[0]
	expired := !now.Before(first.Expires)
	it := Item{
		Kind:   TokenExpiring,
		Object: first.Caller.Credential,
		Since:  first.Notice,
		Scope:  g.scope(), IsPublic: true,
		Title: g.subject() + g.singularOrPlural(" expires soon", " expire soon"),
		Text: g.singularOrPlural("It expires", "The first of "+g.names()+" expires") +
			" at " + format.Time(first.Expires) + ".",
		Action:  g.action(),
		Command: g.command(expired),
	}
	if expired {
		it.Since = first.Expires
		it.Title = g.subject() + g.singularOrPlural(" has expired", " have expired")
		it.Text = g.singularOrPlural("It expired", "The first of "+g.names()+" expired") +
			" at " + format.Time(first.Expires) + "."
	}
	switch {
	case first.StopsDuties:
		it.Kind = TokenExpired
		it.Text += " Validators still send " + g.singularOrPlural("it", "them") + ", and miss their duties."
	case first.Caller.Pod != nil:
		it.Text += " A pod cannot sign without a valid token."
	case first.MayWaitForExit():
		it.Text += " If it is an ejector's, exits are refused without it, even if none was requested so far."
	default:
		it.Text += " It was used recently."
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
	action := g.singularOrPlural("Extend the token; its holder does not need to change anything. "+
		"If it is no longer needed, revoke it.",
		"Extend the tokens; their holders do not need to change anything. Revoke those that are no longer needed.")
	if g[0].Caller.Pod != nil || g[0].MayWaitForExit() {
		action += " Add --expires-in 0 to remove the expiry."
	}
	return action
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

// scope is visible to a caller with limits if every token in the group is her own, or belongs to a
// pod that she sees.
func (g tokenGroup) scope() scope.Scope {
	tokens := make([]scope.Scope, len(g))
	for i, t := range g {
		tokens[i] = scope.Credential(t.Caller)
		if pod := t.Caller.Pod; pod != nil {
			tokens[i] = tokens[i].AlsoFor(scope.Pod(pod.Namespace, pod.Name))
		}
	}
	return scope.Cluster().AlsoForAllOf(tokens...)
}

// explainByExpiredTokens checks whether expired tokens may explain why a pool lacks working
// validator clients. If so, it changes the pool's attention item to advise extending those tokens.
func explainByExpiredTokens(f *facts.Facts, it *Item, pool string) {
	var refused tokenGroup
	for _, t := range f.ExpiringTokens {
		if t.StopsDuties && t.MayServe(f.View, pool) {
			refused = append(refused, t)
		}
	}
	if len(refused) == 0 {
		return
	}
	it.Text += " Its pods are refused with " + refused.singularOrPlural("an expired token", "expired tokens") + "."
	it.Action = "Extend the expired " + refused.singularOrPlural("token ", "tokens ") + refused.names() + "."
	it.Command = "keysteward tokens list --state expired"
	isInFile := func(t access.ExpiringToken) bool { return t.InFile }
	if len(refused) <= maxNamedTokens && !slices.ContainsFunc(refused, isInFile) {
		it.Command = refused.command(true)
	}
}
