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

// obsoleteAccounts are the service accounts that one attempt to apply a cloud must remove. The two
// function fields do their work only on the first call.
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

// haveAccess deletes the obsolete accounts, and reports whether one of a binding's surplus
// subjects, which are no longer in the plan, can still log in. If it reports true, the caller
// deletes the binding, which takes the access of all its users. So after a transient failure it
// reports false, and the next attempt decides.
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

// isTransient reports whether a request has failed without being refused by the API server, so that
// a retry may succeed.
func isTransient(err error) bool {
	unanswered := explain(err).isUnreachable() && !apierrors.IsInternalError(err)
	return unanswered || apierrors.IsConflict(err)
}

// currentRoster returns the cloud's accounts according to the latest state, because a person's
// suspension may have been lifted since the attempt began.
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

// nonMembers implements obsoleteAccounts.nonMembers. It lists accounts without a label selector,
// because the tokens of an account that has lost our labels still work.
func (t *cloudTask) nonMembers(ctx context.Context, c *clusterConnection) (map[string]bool, error) {
	accounts, err := c.selectAccounts(ctx, "")
	teams := t.currentRoster()
	names := make(map[string]bool)
	for _, account := range accounts {
		// An account that is being deleted does not count. Even if a finalizer holds it, Kubernetes
		// rejects its tokens a minute after the deletion.
		names[account.GetName()] = account.GetDeletionTimestamp() == nil && teams.teamOf(account) == ""
	}
	return names, err
}
