package access

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/api/internal/naming"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

// ErrPodRules is wrapped by every error about pod rules.
var ErrPodRules = errors.New("invalid pod rule")

// anyName matches all namespaces or service accounts.
const anyName = "*"

// PodRules lists the pods that may request keys, and how many keys each may request. Being
// authenticated by Kubernetes is not enough to get keys, because each key costs a deposit.
type PodRules []podRule

type podRule struct {
	namespace, account string // Either name can be anyName.
	maxKeys            int
	remoteOnly         bool // The pods get no keystores.
	// If set, the pods may use only these pools. Otherwise any pool that allows their namespace.
	pools []string
}

// podRuleSyntax describes the form of a rule in error messages.
const podRuleSyntax = "NAMESPACE/SERVICEACCOUNT[=MAXKEYS][:remote][:pool=NAME]"

// ParsePodRules parses entries of the form NAMESPACE/SERVICEACCOUNT[=MAXKEYS][:remote][:pool=NAME].
// An asterisk in place of either name matches all names. MAXKEYS limits the keys of one pod. It
// must be between 1 and maxKeys, and defaults to maxKeys. With :remote, the pods get no keystores.
// With :pool, which can be repeated, they may use only the named pools. The first entry that
// matches a pod applies. Errors wrap [ErrPodRules].
func ParsePodRules(entries []string, maxKeys int) (PodRules, error) {
	var rules PodRules
	for _, entry := range entries {
		r, err := parsePodRule(entry, maxKeys)
		if err != nil {
			return nil, fmt.Errorf("%w: %q: %w", ErrPodRules, entry, err)
		}
		if slices.ContainsFunc(rules, func(earlier podRule) bool { return earlier.name() == r.name() }) {
			return nil, fmt.Errorf("%w: %q: duplicate %s", ErrPodRules, entry, r.name())
		}
		rules = append(rules, r)
	}
	return rules, nil
}

func parsePodRule(entry string, maxKeys int) (podRule, error) {
	parts := strings.Split(entry, ":")
	names, number, limited := strings.Cut(parts[0], "=")
	namespace, account, hasSlash := strings.Cut(names, "/")
	r := podRule{namespace: namespace, account: account, maxKeys: maxKeys}
	badNamespace := namespace != anyName && !naming.IsLabel(namespace)
	badAccount := account != anyName && !naming.IsSubdomain(account)
	if !hasSlash || badNamespace || badAccount {
		return r, fmt.Errorf("expected %s; * can only replace a whole name", podRuleSyntax)
	}
	if limited {
		n, err := strconv.Atoi(number)
		if err != nil || n < 1 || n > maxKeys {
			return r, fmt.Errorf("expected 1 to %d keys", maxKeys)
		}
		r.maxKeys = n
	}
	for _, option := range parts[1:] {
		switch pool, isPool := strings.CutPrefix(option, "pool="); {
		case option == "remote" && !r.remoteOnly:
			r.remoteOnly = true
		case isPool && naming.IsLabel(pool):
			r.pools = append(r.pools, pool)
		default:
			return r, fmt.Errorf("invalid option %q: expected %s, with one :pool=NAME for each pool",
				option, podRuleSyntax)
		}
	}
	return r, nil
}

func (r podRule) name() string { return r.namespace + "/" + r.account }

// ruleFor returns the rule that applies to a pod, and whether there is one.
func (r PodRules) ruleFor(p podtoken.Pod) (podRule, bool) {
	for _, rule := range r {
		namespaceMatches := rule.namespace == anyName || rule.namespace == p.Namespace
		accountMatches := rule.account == anyName || rule.account == p.ServiceAccount
		if namespaceMatches && accountMatches {
			return rule, true
		}
	}
	return podRule{}, false
}

// podCaller returns the caller for a pod, or a problem if no rule lets the pod request keys.
func (r PodRules) podCaller(p podtoken.Pod) (Caller, *problem.Problem) {
	rule, allowed := r.ruleFor(p)
	if !allowed {
		return Caller{}, problem.New(problem.Forbidden,
			"pod %s/%s may not request keys: add %s/%s to the servers' --pods",
			p.Namespace, p.Name, p.Namespace, p.ServiceAccount)
	}
	return Caller{
		Name:           format.PodName(p.Namespace, p.Name),
		Role:           RolePod,
		Method:         byPodToken,
		Pod:            &p,
		MaxKeys:        rule.maxKeys,
		RemoteKeysOnly: rule.remoteOnly,
		Pools:          rule.pools,
		Credential:     credentialOf(p),
	}, nil
}

func credentialOf(p podtoken.Pod) string {
	return p.UID + " of system:serviceaccount:" + p.Namespace + ":" + p.ServiceAccount
}
