package rsync

import (
	"cmp"
	"context"
)

// This file removes an AppContext: a set of Kubernetes objects in etcd that rsync, the deployment
// service of the EMCO orchestrator, has applied.

// Remove takes the next step toward deleting the objects of an AppContext, and then the AppContext
// itself.
//
// An AppContext with a Namespace is only deleted from etcd, and never uninstalled. Uninstalling
// would make rsync delete the namespace with all its content, even if another party has recreated
// the namespace in the meantime.
func (c *Cluster) Remove(ctx context.Context, id string) (Progress, error) {
	t := c.contexts[id]
	s, err := c.read(ctx, id)
	if err != nil {
		return Progress{}, err
	}
	if t.Emptied {
		t.problem = t.notDeletedReason()
	}
	if !t.finished(s) {
		return t.progress(s, false, c.uninstall(ctx, s, t))
	}
	err = c.commit(ctx, s, deletePrefixOp(s.root), deleteOp(c.prefix+id))
	if err == nil {
		delete(c.contexts, id)
	}
	return t.progress(s, true, err)
}

// finished reports whether the removal is complete, so that the AppContext can be deleted from
// etcd.
func (t *trackedContext) finished(s *contextState) bool {
	if s.busy() {
		return false
	}
	if t.isNamespace() {
		return true
	}
	nothingInstalled := !s.started() && !t.patches()
	allRemoved := s.uninstalled() && s.removed(&t.Record)
	return nothingInstalled || allRemoved
}

// patches reports whether the AppContext may update existing objects instead of creating new ones.
// If so, there can be objects to delete even if rsync has never applied this AppContext.
func (r *Record) patches() bool { return r.Emptied || r.Version != "" }

func (t *trackedContext) notDeletedReason() string {
	return "rsync cannot delete " + cmp.Or(t.Slot, t.Resources[0]) +
		": its log has the reason; if the namespace was deleted, create it again"
}

func (c *Cluster) uninstall(ctx context.Context, s *contextState, t *trackedContext) error {
	switch {
	case t.isNamespace():
		return nil
	case s.busy():
		if t.Emptied || !s.unreachable() || s.status() != instantiating {
			return nil
		}
		// rsync is waiting for an unreachable cluster. Interrupt it with the uninstall call below.
		// Otherwise it would apply the AppContext when the cluster is reachable again.
	case s.status() == terminated:
		// rsync finished, but failed to delete some objects. Either they still exist or they were
		// already missing; rsync does not say which, and it does not uninstall twice. So apply the
		// objects again with empty content. That withdraws any access they grant, and ensures that
		// they exist for the next attempt to delete them.
		if !c.backoffHasPassed(&t.rewrite) {
			return nil
		}
		return c.write(ctx, s, t, s.emptied(&t.Record))
	case s.status() == terminateFailed:
		t.problem = t.notDeletedReason()
	case t.Emptied && !t.Retired && s.status() != instantiated, !s.started():
		return c.installAgain(ctx, s, t)
	}
	if err := c.markRemoving(ctx, s, t); err != nil {
		return err
	}
	return c.callIfDue(ctx, &t.uninstall, methodUninstall, t.ID)
}

// markRemoving records in etcd that the AppContext is being removed, so that every later leader
// finishes the removal. A removal can never be canceled, because an UninstallApp call of a former
// leader may still reach rsync at any time.
func (c *Cluster) markRemoving(ctx context.Context, s *contextState, t *trackedContext) error {
	if t.Retired {
		return nil
	}
	r := t.Record
	r.Incomplete = !r.patches() && !s.uninstalled() && !s.mayHaveTakenEffect(&r)
	r.Retired = true
	if err := c.commit(ctx, s, putOp(c.prefix+r.ID, r)); err != nil {
		return err
	}
	t.Record = r
	if !r.Emptied {
		t.problem = ""
	}
	return nil
}
