package clouds

import (
	"context"
	"slices"
	"sync"

	rbac "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// obsoleteAccounts are the service accounts that one attempt to apply a cloud must remove. Both
// functions do their work only once.
type obsoleteAccounts struct {
	// staying has the accounts that the attempt binds, whether or not they exist yet.
	staying        map[string]bool
	deleteAccounts func() error
	// nonMembers returns the accounts in AccountNamespace that exist, and are in none of the
	// cloud's teams.
	nonMembers func() (map[string]bool, error)
}

func (t *cloudTask) newObsoleteAccounts(
	ctx context.Context, c *clusterConnection, accounts *accountRoster,
) *obsoleteAccounts {
	staying := accounts.names()
	return &obsoleteAccounts{
		staying:        staying,
		deleteAccounts: sync.OnceValue(func() error { return t.deleteAccounts(ctx, c, staying) }),
		nonMembers:     sync.OnceValues(func() (map[string]bool, error) { return t.nonMembers(ctx, c) }),
	}
}

// haveAccess deletes the obsolete accounts, and reports whether one of a binding's surplus subjects
// can still log in. After a transient failure it reports false and leaves the question to the next
// attempt, because true costs all users their binding.
func (o *obsoleteAccounts) haveAccess(surplus []rbac.Subject) bool {
	isNotObsolete := func(s rbac.Subject) bool {
		return s.Kind != rbac.ServiceAccountKind || s.Namespace != AccountNamespace || o.staying[s.Name]
	}
	switch {
	case len(surplus) == 0:
		return false
	case slices.ContainsFunc(surplus, isNotObsolete):
		return true
	case isTransient(o.deleteAccounts()):
		return false
	}
	existing, err := o.nonMembers()
	if err != nil {
		return !isTransient(err)
	}
	return slices.ContainsFunc(surplus, func(s rbac.Subject) bool { return existing[s.Name] })
}

// isTransient reports whether a request has failed without the API server's refusal, so that a
// repetition may succeed.
func isTransient(err error) bool {
	unanswered := explain(err).isUnreachable() && !apierrors.IsInternalError(err)
	return unanswered || apierrors.IsConflict(err)
}

// currentRoster compares accounts with the latest state, because a person can have been resumed
// since the attempt began.
func (t *cloudTask) currentRoster() *accountRoster {
	view, row, _, ok := t.current()
	if !ok {
		return &accountRoster{}
	}
	return newAccountRoster(view, row, t.worker.cfg.Now())
}

func (t *cloudTask) deleteAccounts(ctx context.Context, c *clusterConnection, staying map[string]bool) error {
	var obsolete []metav1.Object
	kinds := []schema.GroupVersionResource{serviceAccounts}
	err := t.eachObject(ctx, c, kinds, func(id objectID, found *metav1.PartialObjectMetadata, generation uint64) error {
		if !staying[id.name] && generation <= t.key.generation {
			obsolete = append(obsolete, found)
		}
		return nil
	})
	if err != nil {
		return err
	}
	teams := t.currentRoster()
	obsolete = slices.DeleteFunc(obsolete, func(account metav1.Object) bool { return teams.teamOf(account) != "" })
	errs := inParallel(obsolete, func(account metav1.Object) error {
		return c.deleteObject(ctx, objectID{serviceAccounts, AccountNamespace, account.GetName()}, account)
	})
	return mainError(errs)
}

// nonMembers uses no selector, because an account that has lost our labels still has its tokens.
func (t *cloudTask) nonMembers(ctx context.Context, c *clusterConnection) (map[string]bool, error) {
	accounts, err := c.selectAccounts(ctx, "")
	teams := t.currentRoster()
	names := make(map[string]bool)
	for _, account := range accounts {
		// Kubernetes rejects the tokens of an account that a finalizer holds, a minute after its
		// deletion.
		names[account.GetName()] = account.GetDeletionTimestamp() == nil && teams.teamOf(account) == ""
	}
	return names, err
}
