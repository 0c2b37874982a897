package clouds

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/sleep"
)

// unbindTimeout limits the wait for the bindings after accounts were deleted. Without that step, a token would keep working for
// the 10 seconds for which an API server caches its check.
const unbindTimeout = 2 * time.Second

// Sweep is the result of [Controller.SweepSuspended] in one Kubernetes cluster.
type Sweep struct {
	Provider, Cluster string
	// Deleted counts the service accounts.
	Deleted int
	// Holders are the people who last had a token of each account that was found.
	Holders []Person
	// Problem is nil if no suspended person has an account there any more.
	Problem *Problem
}

// SweepSuspended deletes the service accounts of suspended people in each cluster that has clouds. Every drift check does the same,
// so nothing is lost if this call fails or never happens.
func (c *Controller) SweepSuspended(ctx context.Context, view *fsm.View) []Sweep {
	var sweeps []Sweep
	for cluster := range view.AllKubernetesClusters() {
		key := clusterKey{cluster.GetProvider(), cluster.GetMetadata().GetName()}
		rows := slices.Collect(view.CertificatesOn(key.provider, key.name))
		mayHaveAccounts := func(row *fsmpb.Certificate) bool { return !row.GetRemoved() }
		if rsyncOf(view, key) == nil && slices.ContainsFunc(rows, mayHaveAccounts) {
			sweeps = append(sweeps, Sweep{Provider: key.provider, Cluster: key.name})
		}
	}
	var all sync.WaitGroup
	for i := range sweeps {
		all.Go(func() {
			if err := c.sweep(ctx, &sweeps[i]); err != nil {
				sweeps[i].Problem = problemOf(err)
			}
		})
	}
	all.Wait()
	return sweeps
}

// sweep runs a drift check, and judges it by the accounts that remain.
func (c *Controller) sweep(ctx context.Context, s *Sweep) error {
	key := clusterKey{s.Provider, s.Cluster}
	conn, _, err := c.connection(ctx, key)
	if err != nil {
		return err
	}
	w, err := c.worker(ctx, key)
	if err != nil {
		return err
	}
	before, err := w.suspendedAccounts(ctx, conn)
	if err != nil || len(before) == 0 {
		return err
	}
	for _, account := range before {
		if holder := holderOf(account); holder.Subject != "" {
			s.Holders = append(s.Holders, holder)
		}
	}
	failure := w.checkDrift(ctx, conn)
	left, err := w.suspendedAccounts(ctx, conn)
	if err != nil {
		return err
	}
	s.Deleted = max(0, len(before)-len(left))
	if len(left) > 0 {
		return errors.Join(failure, reasonErrorf(CodeApplyFailed, "not deleted yet: %s", format.Plural(len(left), "service account")))
	}
	w.awaitReapplied(ctx)
	return nil
}

func (w *worker) suspendedAccounts(ctx context.Context, c *connection) ([]metav1.Object, error) {
	view := w.session.View()
	barred := make(map[string]bool)
	needsAccounts := false
	for row := range view.CertificatesOn(w.key.provider, w.key.name) {
		needsAccounts = needsAccounts || row.GetAccountRevision() != 0
		if !row.GetUserOnly() {
			maps.Copy(barred, newRoster(view, row, w.cfg.Now()).barred)
		}
	}
	accounts, err := c.listAccounts(ctx, "")
	if !needsAccounts && lacksOptionalRight(serviceAccounts, err) {
		return nil, nil
	}
	return slices.DeleteFunc(accounts, func(a metav1.Object) bool { return !barred[a.GetName()] && !isOfSuspendedPerson(view, a) }), err
}

func (w *worker) awaitReapplied(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, unbindTimeout)
	defer cancel()
	for {
		w.mu.Lock()
		done := len(w.drifted) == 0
		w.mu.Unlock()
		if done || !sleep.UnlessCalled(ctx, pollEvery, nil) {
			return
		}
	}
}
