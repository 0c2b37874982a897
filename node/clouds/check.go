package clouds

import (
	"context"
	"errors"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/sleep"
)

// Report is the result of [Controller.Check].
type Report struct {
	Version    string
	Credential fsmpb.UserCredential
	// Problems prevent logical clouds from working. Notes are only information.
	Problems []*Problem
	Notes    []string
	// Moved names the logical clouds that [Controller.MoveClouds] has moved, as PROJECT/CLOUD.
	Moved []string
}

// checkUser is the name of the user without permissions as whom the leader tests logins.
const checkUser = "keysteward-check"

// checkTimeout limits how long Controller.Check may take, not counting the wait for the signer
// (Config.SilentAfter).
const checkTimeout = 10 * time.Second

// Check tests whether logical clouds can use a registered cluster. It records the cluster's health
// in the replicated state, and also whether users log in with certificates or with tokens.
func (c *Controller) Check(ctx context.Context, provider, cluster string) Report {
	return c.check(ctx, clusterKey{provider, cluster}, nil)
}

// MoveClouds is like [Controller.Check], but accepts that the registration leads to another
// Kubernetes cluster than before. If that cluster passes the check, the logical clouds are moved to
// it on behalf of the caller.
func (c *Controller) MoveClouds(ctx context.Context, provider, cluster string, caller *fsmpb.Caller) Report {
	return c.check(ctx, clusterKey{provider, cluster}, caller)
}

func (c *Controller) check(ctx context.Context, key clusterKey, mover *fsmpb.Caller) Report {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout+c.cfg.SilentAfter)
	defer cancel()
	var r Report
	w, err := c.worker(ctx, key)
	if err == nil {
		err = w.route.check(ctx, &r, mover)
	}
	if err != nil {
		r.Problems = append(r.Problems, problemOf(err))
	}
	return r
}

func (w directRoute) check(ctx context.Context, r *Report, mover *fsmpb.Caller) error {
	// The check opens a connection of its own, because the worker may be backing off after a
	// failure.
	c, err := w.openConnection(ctx, w.registration())
	if err != nil {
		return err
	}
	defer c.close()
	err = w.identify(ctx, c)
	if mover != nil && explain(err).code == CodeOtherCluster {
		return w.moveClouds(ctx, c, r, mover)
	}
	if err == nil {
		r.Version, err = c.probe(ctx)
	}
	if err != nil {
		w.recordHealth(ctx, r.Version, explain(err))
	}
	if err != nil && !apierrors.IsForbidden(err) {
		return err
	}
	w.reconnectIfUnreachable()
	err = w.checkUsable(ctx, c, r, w.registration().GetUserCredential())
	if why := explain(err); why.code == CodeLoginRefused || why.code == CodeLoginFailed {
		w.recordCheck(ctx, c, r.Version, why)
	}
	if err != nil || len(r.Problems) > 0 {
		return err
	}
	if err := w.observeCluster(ctx, &fsmpb.ObserveCluster{UserCredential: r.Credential}); err != nil {
		return err
	}
	err = w.checkLogins(ctx, c)
	failure := c.loginFailure()
	w.recordCheck(ctx, c, r.Version, failure)
	if failure.code != "" {
		return &reasonError{reason: failure}
	}
	return err
}

// recordCheck records the cluster's health after the test logins of a check. It also copies the
// result of the logins to the worker's own connection, because the worker would otherwise record
// its older result again.
func (w directRoute) recordCheck(ctx context.Context, checked *clusterConnection, version string, why reason) {
	if c, _ := w.connection(); c != nil {
		c.logins.failure.Store(checked.logins.failure.Load())
	}
	w.recordHealth(ctx, version, why)
}

// checkUsable tests our permissions and the logins of users, and records nothing. before is the
// kind of credential that users have been given in this cluster so far.
func (w *clusterWorker) checkUsable(
	ctx context.Context, c *clusterConnection, r *Report, before fsmpb.UserCredential,
) (err error) {
	r.Problems, err = c.missingRights(ctx, c.neededRights())
	if err != nil || len(r.Problems) > 0 {
		return err
	}
	for _, optional := range optionalRights {
		missing, err := c.missingRights(ctx, optional.rights)
		if err != nil {
			return err
		}
		for _, p := range missing {
			r.Notes = append(r.Notes, optional.purpose+", "+p.Detail)
		}
	}
	err = w.checkCredential(ctx, c, r, before)
	if why := c.logins.endpointProblem.Load(); why != nil {
		r.Notes = append(r.Notes, "could not test a login at "+c.userEndpoint+", so try a user's kubeconfig: "+*why)
	}
	return err
}

// errNotSigned means that an approved CSR got no certificate.
var errNotSigned = errors.New("the cluster does not sign client certificates")

// checkCredential finds out whether users can log in to the cluster with certificates, or need
// service-account tokens.
func (w *clusterWorker) checkCredential(
	ctx context.Context, c *clusterConnection, r *Report, before fsmpb.UserCredential,
) error {
	err := w.tryCertificate(ctx, c)
	switch {
	case err == nil:
		r.Credential = fsmpb.UserCredential_USER_CREDENTIAL_CERTIFICATE
		return nil
	case !errors.Is(err, errNotSigned) && !errors.Is(err, errNotAuthenticated):
		return err
	case errors.Is(err, errNotSigned) && before == fsmpb.UserCredential_USER_CREDENTIAL_CERTIFICATE:
		return reasonErrorf(CodeSignerSilent, "%v, although it did before: check kube-controller-manager", err)
	}
	r.Notes = append(r.Notes, "certificates do not work: "+err.Error())
	r.Problems, err = c.missingRights(ctx, tokenRights)
	if err != nil || len(r.Problems) > 0 {
		return err
	}
	if err := c.tryToken(ctx); err != nil {
		return err
	}
	r.Credential = fsmpb.UserCredential_USER_CREDENTIAL_TOKEN
	r.Notes = append(r.Notes,
		"users get service account tokens instead; to renew the tokens automatically, use a kubeconfig from "+
			"keysteward kubeconfig get --exec")
	return nil
}

// tryCertificate obtains a certificate for a test user who has no permissions, and logs in with it.
// If the leader stops in between, the private key is lost, and a later drift check deletes the CSR.
func (w *clusterWorker) tryCertificate(ctx context.Context, c *clusterConnection) error {
	key, err := certificate.GenerateKey(certificate.ECDSAP256)
	if err != nil {
		return err
	}
	defer key.Zero()
	view := w.session.View()
	who := ownerOf(view, nil)
	wanted := certificate.Wanted{
		Name: nextRequest(view, nil).GetName(), Owner: who, CommonName: who.CommonName(checkUser),
		SPKI: key.SPKI(), ExpirationSeconds: certificate.MinExpirationSeconds,
	}
	wanted.Request, err = certificate.Request(key, wanted.CommonName)
	if err != nil {
		return err
	}
	sign := w.awaitSigner
	if c.monitor != nil {
		sign = w.signThroughMonitor
	}
	chain, err := sign(ctx, c, wanted)
	if err != nil {
		return err
	}
	return c.logInWithCertificate(ctx, wanted.CommonName, key, chain)
}

// awaitSigner creates and approves a CSR, and returns its certificate.
func (w *clusterWorker) awaitSigner(
	ctx context.Context, c *clusterConnection, wanted certificate.Wanted,
) ([]byte, error) {
	got, err := c.requests.Create(ctx, certificate.Object(wanted),
		metav1.CreateOptions{FieldManager: certificate.FieldManager})
	if err != nil {
		return nil, fmt.Errorf("create CSR %s: %w", wanted.Name, err)
	}
	defer func() { _ = c.requests.Delete(ctx, wanted.Name, metav1.DeleteOptions{}) }()
	wanted.UID = got.UID
	for began := time.Now(); ; sleep.UnlessCalled(ctx, pollPause(began), nil) {
		got, err := c.requests.Get(ctx, wanted.Name, metav1.GetOptions{})
		if err != nil {
			return nil, fmt.Errorf("get CSR %s: %w", wanted.Name, err)
		}
		switch state, why := certificate.Progress(wanted, got); state {
		case certificate.StateIssued:
			return got.Status.Certificate, nil
		case certificate.StateForeign:
			return nil, reasonErrorf(CodeForeignRequest, "%s", why)
		case certificate.StateDenied:
			return nil, reasonErrorf(CodeDenied, "%s", why)
		case certificate.StateFailed:
			return nil, fmt.Errorf("%w: %s", errNotSigned, why)
		case certificate.StatePending:
			_, err := c.requests.UpdateApproval(ctx, got.Name, certificate.Approval(got, w.cfg.Now()),
				metav1.UpdateOptions{FieldManager: certificate.FieldManager})
			if err != nil && !apierrors.IsConflict(err) {
				return nil, fmt.Errorf("approve CSR %s: %w", wanted.Name, err)
			}
		case certificate.StateApproved:
			if time.Since(began) > w.cfg.SilentAfter {
				return nil, fmt.Errorf("%w: none was issued within %s", errNotSigned, w.cfg.SilentAfter)
			}
		}
	}
}
