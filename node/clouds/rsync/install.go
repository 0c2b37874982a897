package rsync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	etcd "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/keysteward/keysteward/node/clouds/monitor"
)

// This file gets an AppContext (a set of Kubernetes objects in etcd) applied by rsync, the
// deployment service of the EMCO orchestrator.

// rereadAfter is how long we assume that an applied AppContext is still applied before we read it
// from etcd again.
const rereadAfter = time.Minute

// Progress says how far rsync has got with an AppContext.
type Progress struct {
	Done bool
	// Unreachable means that rsync cannot connect to the Kubernetes cluster.
	Unreachable bool
	// Problem describes the last failure.
	Problem string
	// Reported has the status of the AppContext's CSRs, as EMCO's monitor reported it.
	Reported monitor.Status
	// Labels is set only for an AppContext that applies a namespace. It has the labels that
	// Keysteward has set on that namespace.
	Labels map[string]string
	// Annotations is like Labels, but has the annotations.
	Annotations map[string]string
	// Ours is set only with Done. It means that Keysteward created the namespace for the project
	// that wants it.
	Ours bool
}

// Install takes the next step toward getting an AppContext applied. It does not wait for rsync, so
// the caller repeats it until the result is Done.
func (c *Cluster) Install(ctx context.Context, want *Context) (Progress, error) {
	t := c.contexts[want.ID]
	switch {
	case t == nil:
		t = &trackedContext{}
	case t.Retired || t.Emptied:
		// The AppContext is being removed but is wanted again, for example after a backup was
		// restored. The removal must finish before it can be installed again.
		p, err := c.Remove(ctx, want.ID)
		p.Done = false
		return p, err
	case t.Version == want.Version && time.Since(t.appliedAt) < rereadAfter && !t.Has(KindRequest):
		return Progress{Done: true}, nil
	}
	s, err := c.read(ctx, want.ID)
	if err != nil {
		return Progress{}, err
	}
	done := false
	switch {
	case s.busy():
	case t.ID == "", t.Version != want.Version, s.uninstalled(), s.revision(s.root) == 0:
		t.problem = ""
		err = c.write(ctx, s, t, want)
	case s.status() == instantiated:
		done = true
		t.appliedAt = time.Now()
		t.problem = ""
	default:
		err = c.installAgain(ctx, s, t)
	}
	return t.progress(s, done, err)
}

// progress builds the result of an installation or removal step. An error that affects only this
// AppContext is not returned. That way, the caller continues with the other AppContexts.
func (t *trackedContext) progress(s *contextState, done bool, err error) (Progress, error) {
	p := Progress{Done: done && err == nil, Unreachable: !done && s.unreachable(), Reported: s.bundleStatus()}
	if errors.Is(err, errRejected) {
		t.problem = err.Error()
		err = nil
	}
	if t.problem != "" {
		p.Problem = "AppContext " + t.ID + ": " + t.problem
	}
	if errors.Is(err, errChanged) {
		err = nil
	}
	return p, err
}

// write replaces the record and all etcd keys of an AppContext in one transaction. It then asks
// rsync to install the AppContext.
func (c *Cluster) write(ctx context.Context, s *contextState, t *trackedContext, want *Context) error {
	values := want.values(s.keyLayout)
	writes := []*etcd.RequestOp{putOp(c.prefix+want.ID, want.Record)}
	for key, v := range values {
		writes = append(writes, putOp(key, v))
	}
	for key := range s.entries {
		if strings.HasPrefix(key, s.root) && values[key] == nil {
			writes = append(writes, deleteOp(key))
		}
	}
	if err := c.commit(ctx, s, writes...); err != nil {
		return err
	}
	*t = trackedContext{Record: want.Record, rewrite: t.rewrite, problem: t.problem}
	c.contexts[t.ID] = t
	return c.callIfDue(ctx, &t.install, methodInstall, t.ID)
}

// installAgain asks rsync again to install an AppContext. This is needed if the installation
// failed, or if the AppContext was written to etcd but rsync never queued it.
func (c *Cluster) installAgain(ctx context.Context, s *contextState, t *trackedContext) error {
	if s.status() == instantiateFailed {
		if !t.Emptied {
			t.problem = fmt.Sprintf("rsync cannot apply %s to cluster %s: its log has the reason",
				cmp.Or(t.Slot, t.Resources[0]), c.name)
		}
		if t.Has(KindRequest) {
			// Do not retry a CSR. rsync would approve it again, and Kubernetes rejects a second
			// approval.
			return nil
		}
	}
	return c.callIfDue(ctx, &t.install, methodInstall, t.ID)
}

func (c *Cluster) callIfDue(ctx context.Context, a *attempts, method, id string) error {
	if !c.backoffHasPassed(a) {
		return nil
	}
	return c.client.call(ctx, method, id)
}
