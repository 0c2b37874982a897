package access

import (
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm"
)

// BroadGrant describes credentials that can take keys from more than one pool. They are either one
// rule of the --pods flag, or the access tokens of one namespace. Credentials without a pool
// restriction can always use the default pool. So they count as broad as soon as a second pool
// allows their namespace.
type BroadGrant struct {
	// Rule is the entry of the --pods flag, as NAMESPACE/SERVICEACCOUNT. It is empty if the grant
	// consists of access tokens.
	Rule      string
	Namespace string
	// Tokens lists the names of the access tokens, sorted.
	Tokens []string
	// Pools lists the pools that the credentials can use. The default pool is first.
	Pools []string
}

// BroadGrants returns the rules and tokens that can take keys from several pools. It leaves out
// admins and operators without any limit, because they are meant to have that access.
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
			grants = append(grants, BroadGrant{
				Namespace: namespace,
				Tokens:    slices.Sorted(slices.Values(tokens[namespace])),
				Pools:     pools,
			})
		}
	}
	return grants
}

// tokensWithoutPool maps each namespace to the names of the unexpired tokens that are scoped to it,
// may request keys, and have no pool restriction.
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

// namespacePools maps a namespace to the pools that its pods may use, apart from the default pool.
// Pools that allow all namespaces are stored under the key [anyName].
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

// reachedFrom returns the pools that the pods of a namespace may use. For [anyName] it returns the
// pools of all namespaces.
func (n namespacePools) reachedFrom(namespace string) []string {
	named := slices.Concat(n[namespace], n[anyName])
	if namespace == anyName {
		named = slices.Concat(slices.Collect(maps.Values(n))...)
	}
	slices.Sort(named)
	return append([]string{fsm.DefaultPool}, slices.Compact(named)...)
}
