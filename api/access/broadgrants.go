package access

import (
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm"
)

// BroadGrant is a rule of --pods, or the tokens of one namespace, that can take the keys of several pools although they
// name none. Every namespace may use the pool default, so one named pool that lists the namespace is enough for that.
type BroadGrant struct {
	// Rule is NAMESPACE/SERVICEACCOUNT, or empty for tokens.
	Rule      string
	Namespace string
	// Tokens has their names in order.
	Tokens []string
	// Pools begins with the pool default.
	Pools []string
}

// BroadGrants returns the rules and tokens that can take the keys of several owners. Admins and operators without any
// limit are meant to, and are left out.
func (g *Gate) BroadGrants(view *fsm.View, now time.Time) (grants []BroadGrant) {
	named := poolsByNamespace(view)
	if len(named) == 0 {
		return nil
	}
	for _, rule := range g.cfg.Pods {
		if pools := named.reachedFrom(rule.namespace); len(rule.pools) == 0 && len(pools) > 1 {
			grants = append(grants, BroadGrant{Rule: rule.name(), Namespace: rule.namespace, Pools: pools})
		}
	}
	tokens := g.tokensWithoutPool(view, now)
	for _, namespace := range slices.Sorted(maps.Keys(tokens)) {
		if pools := named.reachedFrom(namespace); len(pools) > 1 {
			grants = append(grants, BroadGrant{Namespace: namespace, Tokens: slices.Sorted(slices.Values(tokens[namespace])), Pools: pools})
		}
	}
	return grants
}

// tokensWithoutPool returns, by namespace, the names of valid tokens that may request keys there from any pool.
func (g *Gate) tokensWithoutPool(view *fsm.View, now time.Time) map[string][]string {
	tokens := make(map[string][]string)
	add := func(c Caller) {
		if len(c.Pools) > 0 || !slices.Contains(holderRule.Roles, c.Role) {
			return
		}
		for _, namespace := range c.Namespaces {
			tokens[namespace] = append(tokens[namespace], c.Name)
		}
	}
	for t := range view.Tokens("") {
		if t.GetExpiresWallMs() == 0 || now.UnixMilli() < t.GetExpiresWallMs() {
			add(Caller{Name: t.GetName(), Role: Role(t.GetRole()), Namespaces: t.GetNamespaces(), Pools: t.GetPools()})
		}
	}
	for _, t := range g.cfg.Tokens.all() {
		if t.expires.IsZero() || now.Before(t.expires) {
			add(t.caller)
		}
	}
	return tokens
}

// namespacePools has the named pools that list each namespace, or [anyName].
type namespacePools map[string][]string

func poolsByNamespace(view *fsm.View) namespacePools {
	pools := make(namespacePools)
	for p := range view.Pools() {
		for _, namespace := range p.GetSettings().GetNamespaces() {
			pools[namespace] = append(pools[namespace], p.GetName())
		}
	}
	return pools
}

// reachedFrom returns the pools that pods of a namespace, or of any, may use.
func (n namespacePools) reachedFrom(namespace string) []string {
	named := slices.Concat(n[namespace], n[anyName])
	if namespace == anyName {
		named = slices.Concat(slices.Collect(maps.Values(n))...)
	}
	slices.Sort(named)
	return append([]string{fsm.DefaultPool}, slices.Compact(named)...)
}
