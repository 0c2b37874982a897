package access

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/api/naming"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

// ErrPodRules is wrapped by every error about pod rules.
var ErrPodRules = errors.New("invalid pod rule")

// anyName matches all namespaces or service accounts.
const anyName = "*"

// PodRules lists the pods that may request keys, and how many. Authentication by Kubernetes is not
// enough, because each key costs a deposit.
type PodRules []podRule

type podRule struct {
	namespace, account string // or anyName
	keys               int
	remoteOnly         bool // no keystores
}

// remoteSuffix ends a rule for pods that use keys through the remote signer only.
const remoteSuffix = ":remote"

// ParsePodRules reads entries of the form NAMESPACE/SERVICEACCOUNT[=MAXKEYS][:remote]. An asterisk as
// either name matches all. MAXKEYS limits the keys of one pod: 1 to most, by default most. With
// :remote the pods get no keystores. The first matching entry counts. Errors wrap [ErrPodRules].
func ParsePodRules(entries []string, most int) (PodRules, error) {
	var rules PodRules
	for _, entry := range entries {
		rule, remoteOnly := strings.CutSuffix(entry, remoteSuffix)
		names, number, limited := strings.Cut(rule, "=")
		namespace, account, both := strings.Cut(names, "/")
		r := podRule{namespace: namespace, account: account, keys: most, remoteOnly: remoteOnly}
		switch {
		case !both, namespace != anyName && !naming.IsLabel(namespace),
			account != anyName && !naming.IsSubdomain(account):
			return nil, fmt.Errorf("%w: %q: expected NAMESPACE/SERVICEACCOUNT[=MAXKEYS][:remote]; * can only replace a whole name",
				ErrPodRules, entry)
		case slices.ContainsFunc(rules, func(o podRule) bool { return o.namespace == namespace && o.account == account }):
			return nil, fmt.Errorf("%w: %q: duplicate %s", ErrPodRules, entry, names)
		}
		if limited {
			n, err := strconv.Atoi(number)
			if err != nil || n < 1 || n > most {
				return nil, fmt.Errorf("%w: %q: expected 1 to %d keys", ErrPodRules, entry, most)
			}
			r.keys = n
		}
		rules = append(rules, r)
	}
	return rules, nil
}

// ruleFor returns the rule that applies to a pod, and whether there is one.
func (r PodRules) ruleFor(p podtoken.Pod) (podRule, bool) {
	for _, rule := range r {
		if (rule.namespace == anyName || rule.namespace == p.Namespace) && (rule.account == anyName || rule.account == p.ServiceAccount) {
			return rule, true
		}
	}
	return podRule{}, false
}

// podCaller returns the caller for a pod, if it may request keys.
func (r PodRules) podCaller(p podtoken.Pod) (Caller, *problem.Problem) {
	rule, allowed := r.ruleFor(p)
	if !allowed {
		return Caller{}, problem.New(problem.Forbidden, "pod %s/%s may not request keys: add %s/%s to the servers' --pods",
			p.Namespace, p.Name, p.Namespace, p.ServiceAccount)
	}
	return Caller{
		Name: p.Namespace + "/" + p.Name, Role: RolePod, Method: byPodToken, Pod: &p, MaxKeys: rule.keys, RemoteKeysOnly: rule.remoteOnly,
		Credential: p.UID + " of system:serviceaccount:" + p.Namespace + ":" + p.ServiceAccount,
	}, nil
}
