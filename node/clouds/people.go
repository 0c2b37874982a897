package clouds

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"time"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
)

// This file gives service-account tokens to people who have signed in with OIDC. A cloud's user can
// stand for one person or for a team. Each member of a team has her own service account.
//
// A person's account is annotated with her identity before she gets a token for it, so that a
// suspension finds every account for which she has a token.
//
// A member's request creates only her account. Only the cloud's task writes the role bindings, so a
// request that began before a right was withdrawn cannot restore that right. If the leader dies
// between the two steps, her next request or a drift check binds the account.

// MaxMembers is how many members of teams a cloud can have in one cluster. It keeps a binding far
// below Kubernetes' size limit for objects.
const MaxMembers = 2000

// maxApplyAttempts is how many attempts to apply the cloud a person's request waits for. One is not
// enough, because it may have listed the accounts before her account was created.
const maxApplyAttempts = 3

// Person is a user who has signed in at the OIDC provider.
type Person struct {
	Subject, Email string
	EmailVerified  bool
}

func (p Person) annotations(now time.Time) map[string]string {
	return map[string]string{
		certificate.AnnotationSubject:  p.Subject,
		certificate.AnnotationEmail:    p.Email,
		certificate.AnnotationLastUsed: now.UTC().Format(time.DateOnly),
	}
}

// lastTokenHolder returns the person who most recently got a token for an account. Her address does
// not count as verified.
func lastTokenHolder(account metav1.Object) Person {
	annotations := account.GetAnnotations()
	return Person{Subject: annotations[certificate.AnnotationSubject], Email: annotations[certificate.AnnotationEmail]}
}

// PersonToken is [Controller.Token] for a person who has signed in. She must match the identity of
// the cloud's user whose progress record is row. A member of a team gets a token for her own
// account. The caller must check afterwards that she is still allowed to have the token. The error
// is a [*Problem].
func (c *Controller) PersonToken(ctx context.Context, row *fsmpb.Certificate, p Person) (string, error) {
	conn, view, err := c.connection(ctx, clusterOf(row))
	if err != nil {
		return "", problemOf(err)
	}
	w, err := c.worker(ctx, clusterOf(row))
	if err != nil {
		return "", problemOf(err)
	}
	main := view.Certificate(row.GetProject(), row.GetCloud(), row.GetReference())
	request := accountRequest{worker: w, c: conn, view: view, row: row, main: main, person: p}
	account, err := request.prepare(ctx)
	if err != nil {
		return "", problemOf(err)
	}
	token, err := conn.token(ctx, view, row, account)
	if err == nil {
		c.metrics.personTokens.Inc()
	}
	return token, err
}

// accountRequest is a person's request for a service account. row is the progress record of the
// user as whom she acts, and main is the cloud's main record for the same cluster.
type accountRequest struct {
	worker    *clusterWorker
	c         *clusterConnection
	view      *fsm.View
	row, main *fsmpb.Certificate
	person    Person
}

// prepare returns the name of the person's account, once the account has her rights.
func (r accountRequest) prepare(ctx context.Context) (string, error) {
	cloud := cloudOf(r.view, r.row)
	if r.main.GetCode() == CodeNamespaceNotOwned {
		return "", notOwnedError(cloud, r.worker.key)
	}
	account := AccountName(r.view, r.row)
	isReady := func() (bool, error) { return r.annotate(ctx, account) }
	if fsm.IsTeam(cloud, r.row.GetGeneration()) {
		account = memberAccountName(cloud.GetUser(), teamLabel(r.view, r.row), r.person)
		isReady = func() (bool, error) { return r.worker.boundMembers(r.main)[account], nil }
		if err := r.applyMember(ctx, account); err != nil {
			return "", err
		}
	}
	for round := 0; ; round++ {
		if ready, err := isReady(); ready || err != nil {
			return account, err
		}
		if round == maxApplyAttempts || !r.worker.reapplyAndWait(ctx, r.main) {
			return "", reasonErrorf(CodeApplyFailed, "the service account %s does not have its rights yet", account)
		}
	}
}

// annotate records the person on an account of the cloud's plan, and reports whether that account
// exists. It may be missing because an earlier suspension deleted it.
func (r accountRequest) annotate(ctx context.Context, account string) (bool, error) {
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"annotations": r.person.annotations(r.worker.cfg.Now())},
	})
	if err != nil {
		return false, fmt.Errorf("annotate service account %s: %w", account, err)
	}
	// Use a separate field manager. Otherwise the next apply of the plan would remove the
	// annotations.
	options := metav1.PatchOptions{FieldManager: certificate.FieldManager + "-sign-in"}
	_, err = r.c.metadata.Resource(serviceAccounts).Namespace(AccountNamespace).Patch(ctx, account,
		types.MergePatchType, patch, options)
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("annotate service account %s: %w", account, err)
	}
	return true, nil
}

func (r accountRequest) applyMember(ctx context.Context, account string) error {
	if bound := r.worker.boundMembers(r.main); !bound[account] && len(bound) >= MaxMembers {
		return reasonErrorf(CodeTooManyMembers, "the cloud has %d members in this cluster, which is the limit: "+
			"its operator can give a team a cloud of its own", MaxMembers)
	}
	who := ownerOf(r.view, r.main)
	meta := kubeclient.ApplyMeta{
		Name:        account,
		Namespace:   AccountNamespace,
		Labels:      who.Labels(),
		Annotations: who.Annotations(),
	}
	meta.Labels[certificate.LabelTeam] = teamLabel(r.view, r.row)
	maps.Copy(meta.Annotations, r.person.annotations(r.worker.cfg.Now()))
	object := kubeclient.NewApplyConfiguration(core.SchemeGroupVersion, "ServiceAccount", meta)
	if err := r.c.applyAccount(ctx, object); err != nil {
		return fmt.Errorf("apply service account %s: %w", account, err)
	}
	return nil
}

// lastAttempt tells people's requests the result of the latest attempt to apply a cloud, and lets
// them wait for the next attempt.
type lastAttempt struct {
	// members has the accounts that the attempt has put into the bindings. It is never changed.
	members map[string]bool
	// next is closed when the next attempt has ended. It is nil while no request waits for that.
	next chan struct{}
}

func (w *clusterWorker) boundMembers(main *fsmpb.Certificate) map[string]bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.attempts[rowKeyOf(main)].members
}

// noteAttempt remembers which members an attempt has bound, and wakes the waiting requests. It is
// also called if some object failed to apply. As for other users, such a failure is reported in the
// cloud's status, and does not withhold the rights that could be applied.
func (w *clusterWorker) noteAttempt(main *fsmpb.Certificate, members map[string]bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if next := w.attempts[rowKeyOf(main)].next; next != nil {
		close(next)
	}
	delete(w.attempts, rowKeyOf(main))
	if len(members) > 0 {
		w.attempts[rowKeyOf(main)] = lastAttempt{members: members}
	}
}

// reapplyAndWait makes the cloud's task apply the plan again, without a backoff, and waits until an
// attempt has ended. It returns false if ctx ends first.
func (w *clusterWorker) reapplyAndWait(ctx context.Context, main *fsmpb.Certificate) bool {
	w.mu.Lock()
	last := w.attempts[rowKeyOf(main)]
	if last.next == nil {
		last.next = make(chan struct{})
		w.attempts[rowKeyOf(main)] = last
	}
	w.mu.Unlock()
	w.scheduleReapply(main)
	w.endBackoff(main)
	select {
	case <-last.next:
		return true
	case <-ctx.Done():
		return false
	}
}

func (w *clusterWorker) endBackoff(main *fsmpb.Certificate) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if t := w.tasks[taskKey{rowKeyOf(main), taskObjects, main.GetGeneration()}]; t != nil {
		t.endBackoff()
	}
}
