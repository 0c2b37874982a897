package rsync

import (
	"cmp"
	"context"
)

// Remove takes the next step to delete the objects of a context, and then the context.
//
// A context with a Namespace is never uninstalled, only deleted from etcd: rsync would delete the
// namespace with its content, even if another party has created it again.
func (c *Cluster) Remove(ctx context.Context, id string) (Progress, error) {
	t := c.contexts[id]
	s, err := c.read(ctx, id)
	if err != nil {
		return Progress{}, err
	}
	if t.Emptied {
		t.problem = t.notDeleted()
	}
	if !t.finished(s) {
		return t.progress(s, false, c.uninstall(ctx, s, t))
	}
	err = c.commit(ctx, s, dropAll(s.root), drop(c.prefix+id))
	if err == nil {
		delete(c.contexts, id)
	}
	return t.progress(s, true, err)
}

// finished reports whether the context can be deleted from etcd.
func (t *tracked) finished(s *state) bool {
	return !s.busy() && (t.isNamespace() || !s.started() && !t.patches() || s.uninstalled() && s.removed(&t.Record))
}

// patches reports whether the objects may exist although rsync has not applied the context.
func (r *Record) patches() bool { return r.Emptied || r.Version != "" }

func (t *tracked) notDeleted() string {
	return "rsync cannot delete " + cmp.Or(t.Slot, t.Resources[0]) + ": its log has the reason; if the namespace was deleted, create it again"
}

func (c *Cluster) uninstall(ctx context.Context, s *state, t *tracked) error {
	switch {
	case t.isNamespace():
		return nil
	case s.busy():
		if t.Emptied || !s.unreachable() || s.status() != instantiating {
			return nil
		}
		// Interrupt rsync, or it would apply the context when the cluster returns.
	case s.status() == terminated:
		// The objects may remain, or may have been missing. rsync does not say which, and does not
		// uninstall twice. Applying them without content withdraws access, and makes them exist.
		if !c.due(&t.rewrite) {
			return nil
		}
		return c.write(ctx, s, t, s.emptied(&t.Record))
	case s.status() == terminateFailed:
		t.problem = t.notDeleted()
	case t.Emptied && !t.Retired && s.status() != instantiated, !s.started():
		return c.installAgain(ctx, s, t)
	}
	if err := c.retire(ctx, s, t); err != nil {
		return err
	}
	return c.callIfDue(ctx, &t.uninstall, methodUninstall, t.ID)
}

// retire records in etcd that the context is being removed, so that all later leaders finish the removal. They must,
// because calls to rsync cannot be fenced: a former leader's UninstallApp may still arrive.
func (c *Cluster) retire(ctx context.Context, s *state, t *tracked) error {
	if t.Retired {
		return nil
	}
	r := t.Record
	r.Incomplete = !r.patches() && !s.uninstalled() && !s.complete(&r)
	r.Retired = true
	if err := c.commit(ctx, s, put(c.prefix+r.ID, r)); err != nil {
		return err
	}
	t.Record = r
	if !r.Emptied {
		t.problem = ""
	}
	return nil
}
