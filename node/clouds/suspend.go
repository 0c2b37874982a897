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
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/sleep"
)

// This file ends the Kubernetes access of suspended people by deleting their service accounts.

// unbindTimeout limits the wait for deleted service accounts to be removed from their role
// bindings. Deleting an account is not enough to end its access at once, because an API server
// caches an accepted token for 10 seconds.
const unbindTimeout = 2 * time.Second

// Sweep is the result of [Controller.SweepSuspendedAfter] in one Kubernetes cluster. A sweep is a
// drift check (a comparison of the cluster's objects with the desired ones) that runs at once to
// delete the accounts of suspended people.
type Sweep struct {
	Provider, Cluster string
	// Deleted is the number of service accounts that were deleted.
	Deleted int
	// Holders has, for each suspended account that was found, the person who most recently got a
	// token for it.
	Holders []Person
	// Problem is nil if no suspended person has an account there any more.
	Problem *Problem
}

// NoteHolders is a callback that receives all people who have a service account in one cluster,
// whether or not they are suspended. It is called concurrently for different clusters. It may
// suspend some of these people, and the same sweep then deletes their accounts too.
type NoteHolders func([]Person) error

// SweepSuspendedAfter deletes the service accounts of suspended people in each cluster that can
// have some. Every drift check does the same, so nothing is lost if this call fails or never
// happens.
//
// It deletes nothing in a cluster until note has succeeded. An account's annotations link a
// person's email address to her OIDC subject. note can store that link first, so that it is not
// lost if the leader dies after deleting the account.
func (c *Controller) SweepSuspendedAfter(ctx context.Context, view *fsm.View, note NoteHolders) []Sweep {
	var results []Sweep
	history := newIdentityHistory(view)
	for cluster := range view.AllKubernetesClusters() {
		key := clusterKey{cluster.GetProvider(), cluster.GetMetadata().GetName()}
		rows := slices.Collect(view.CertificatesOn(key.provider, key.name))
		if rsyncOf(view, key) == nil && slices.ContainsFunc(rows, history.mayHaveTokens) {
			results = append(results, Sweep{Provider: key.provider, Cluster: key.name})
		}
	}
	var all sync.WaitGroup
	for i := range results {
		all.Go(func() {
			if err := c.deleteSuspendedAccounts(ctx, &results[i], note); err != nil {
				results[i].Problem = problemOf(err)
			}
		})
	}
	all.Wait()
	return results
}

// deleteSuspendedAccounts runs a drift check, and then checks the accounts that remain.
func (c *Controller) deleteSuspendedAccounts(ctx context.Context, s *Sweep, note NoteHolders) error {
	key := clusterKey{s.Provider, s.Cluster}
	conn, _, err := c.connection(ctx, key)
	if err != nil {
		return err
	}
	w, err := c.worker(ctx, key)
	if err != nil {
		return err
	}
	accounts, err := w.allAccounts(ctx, conn)
	if err != nil {
		return err
	}
	if err := note(holdersOf(accounts)); err != nil {
		return err
	}
	before := w.onlySuspended(accounts)
	if len(before) == 0 {
		return nil
	}
	s.Holders = holdersOf(before)
	failure := w.checkDrift(ctx, conn)
	accounts, err = w.allAccounts(ctx, conn)
	if err != nil {
		return err
	}
	left := w.onlySuspended(accounts)
	s.Deleted = max(0, len(before)-len(left))
	if len(left) > 0 {
		count := format.Plural(len(left), "service account")
		return errors.Join(failure, reasonErrorf(CodeApplyFailed, "not deleted yet: %s", count))
	}
	w.awaitReapplied(ctx)
	return nil
}

func holdersOf(accounts []metav1.Object) (holders []Person) {
	for _, account := range accounts {
		if holder := lastTokenHolder(account); holder.Subject != "" {
			holders = append(holders, holder)
		}
	}
	return holders
}

func (w *clusterWorker) allAccounts(ctx context.Context, c *clusterConnection) ([]metav1.Object, error) {
	needsAccounts := false
	for row := range w.session.View().CertificatesOn(w.key.provider, w.key.name) {
		needsAccounts = needsAccounts || row.GetAccountRevision() != 0
	}
	accounts, err := c.listAccounts(ctx, "")
	if !needsAccounts && lacksOptionalRight(serviceAccounts, err) {
		return nil, nil
	}
	return accounts, err
}

func (w *clusterWorker) onlySuspended(accounts []metav1.Object) []metav1.Object {
	view := w.session.View()
	suspended := make(map[string]bool)
	for row := range view.CertificatesOn(w.key.provider, w.key.name) {
		if !row.GetUserOnly() { // The cloud's main record covers all its users.
			maps.Copy(suspended, newAccountRoster(view, row, w.cfg.Now()).suspended)
		}
	}
	return slices.DeleteFunc(accounts, func(a metav1.Object) bool {
		return !suspended[a.GetName()] && !isOfSuspendedPerson(view, a)
	})
}

// awaitReapplied waits until all drifted clouds have been applied again, which updates their role
// bindings. It waits no longer than unbindTimeout.
func (w *clusterWorker) awaitReapplied(ctx context.Context) {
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
