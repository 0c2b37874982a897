package clouds

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	healthEvery = 5 * time.Second
	// loginsEvery is how often the worker logs in with the users' certificates, to check that
	// Kubernetes still accepts them. The interval applies while the connection to the Kubernetes
	// cluster stays healthy.
	loginsEvery = time.Minute
)

// reportHealth probes the cluster and records its health when that changes. The watch of CSRs
// cannot replace the probe, because a watch stays open after its credentials were revoked.
func (w directRoute) reportHealth(ctx context.Context) {
	// tested is the connection on which testUsers last ran. A failed probe resets tested, so that
	// testUsers runs again after an outage.
	var tested *clusterConnection
	var testedAt time.Time
	for ctx.Err() == nil {
		wake := w.connectionChanged()
		pause := healthEvery
		encrypted := w.registration().GetSealed()
		c, why := w.connection()
		version := ""
		if c != nil {
			var err error
			version, err = c.probe(ctx)
			why = explain(err)
		}
		switch {
		case c == nil || why.code != "":
			tested = nil
		case c != tested || time.Since(testedAt) > loginsEvery || w.loginFailure(c).code != "":
			tested = c
			testedAt = time.Now()
			why = w.testUsers(ctx, c)
		default:
			why = cmp.Or(w.loginRefusal(), w.loginFailure(c))
		}
		// The result says nothing about a kubeconfig that was registered meanwhile.
		current := bytes.Equal(encrypted, w.registration().GetSealed())
		if !current || !w.recordHealth(ctx, version, why) {
			pause = reportEvery
			tested = nil
		}
		sleep.UnlessCalled(ctx, pause, wake)
	}
}

// testUsers returns why users' kubeconfigs do not work, or may not work, in a cluster that answers.
// It also replaces the certificates that are rejected.
func (w *clusterWorker) testUsers(ctx context.Context, c *clusterConnection) reason {
	// A cluster that is rebuilt with the same address and CA does not break the connection.
	if why := explain(w.identify(ctx, c)); why.code == CodeOtherCluster {
		w.reconnect()
		return why
	}
	if err := w.checkLogins(ctx, c); err != nil && ctx.Err() == nil && explain(err).code != CodeLoginFailed {
		w.log.Warn("cannot test certificates", "error", err)
	}
	if !w.reliesOnTokens() && w.loginRefusal().code == "" {
		return w.loginFailure(c)
	}
	why := explain(c.tryToken(ctx))
	switch why.code {
	case "":
		return w.loginFailure(c)
	case CodeLoginRefused:
		return why
	case CodeLoginFailed: // The cluster's health reports it.
	default:
		w.log.Warn("cannot test tokens", "code", why.code, "reason", why.detail)
	}
	return cmp.Or(w.loginRefusal(), w.loginFailure(c))
}

// reliesOnTokens reports whether users' logins must be tested with a token. This is the case if the
// cluster gives its users tokens. It is also the case if the cluster signs certificates, but its
// users have only service accounts.
func (w *clusterWorker) reliesOnTokens() bool {
	if w.registration().GetUserCredential() == fsmpb.UserCredential_USER_CREDENTIAL_TOKEN {
		return true
	}
	hasAccounts := false
	for row := range w.session.View().CertificatesOn(w.key.provider, w.key.name) {
		if row.GetNotAfterWallMs() > w.cfg.Now().UnixMilli() {
			return false
		}
		hasAccounts = hasAccounts || row.GetAccountRevision() != 0
	}
	return hasAccounts
}

// loginFailure returns a reason with CodeLoginFailed if the last login has failed. Before the first
// login on this connection, it takes the result from the cluster's recorded health.
func (w *clusterWorker) loginFailure(c *clusterConnection) reason {
	if h := w.registration().GetHealth(); c.logins.failure.Load() == nil && h.GetCode() == CodeLoginFailed {
		return reason{h.GetCode(), h.GetDetail()}
	}
	return c.loginFailure()
}

// recordLoginFailure records a failed login at once. A task calls it before it reports a result
// that could make a cloud ready.
func (w *clusterWorker) recordLoginFailure(ctx context.Context, c *clusterConnection) {
	if why := c.loginFailure(); why.code != "" {
		w.recordHealth(ctx, "", why)
	}
}

// loginRefusal returns the recorded health if its code is CodeLoginRefused. A successful probe does
// not clear this code. Only a login does.
func (w *clusterWorker) loginRefusal() reason {
	if h := w.registration().GetHealth(); h.GetCode() == CodeLoginRefused {
		return reason{h.GetCode(), h.GetDetail()}
	}
	return reason{}
}

// probe returns the version of the API server. It returns an error if the server is unreachable or
// rejects the credentials.
func (c *clusterConnection) probe(ctx context.Context) (version string, err error) {
	_, err = c.listRequests(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + certificate.ManagedBy, Limit: 1})
	if explain(err).isUnreachable() {
		return "", err
	}
	info := struct {
		Version string `json:"gitVersion"`
	}{"unknown"}
	if text, err := c.core.Read(ctx, "/version", runtime.ContentTypeJSON); err == nil {
		_ = json.Unmarshal(text, &info) // A proxy may hide the version, which then stays "unknown".
	}
	return fmt.Sprintf("%.64s", info.Version), err
}

// recordHealth records the cluster's health in the replicated state if the health has changed. It
// reports whether the state is up to date afterwards. If the arguments version and why are both
// empty, the health is not known yet and nothing is recorded.
func (w *clusterWorker) recordHealth(ctx context.Context, version string, why reason) bool {
	cluster := w.registration()
	nothingSeen := version == "" && why.code == ""
	if cluster == nil || nothingSeen || ctx.Err() != nil {
		return false
	}
	was := cluster.GetHealth()
	health := &fsmpb.ClusterHealth{Code: why.code, Detail: why.detail, Version: cmp.Or(version, was.GetVersion())}
	if was != nil && was.GetCode() == why.code && was.GetVersion() == health.GetVersion() {
		return true
	}
	if c, err := w.openConnection(ctx, cluster); err == nil && !c.cluster.NotAfter().IsZero() {
		health.ExpiresWallMs = c.cluster.NotAfter().UnixMilli()
	}
	return w.observeCluster(ctx, &fsmpb.ObserveCluster{Health: health}) == nil
}

// observeCluster records facts about the Kubernetes cluster in the replicated state.
func (w *clusterWorker) observeCluster(ctx context.Context, seen *fsmpb.ObserveCluster) error {
	seen.Provider = w.key.provider
	seen.Cluster = w.key.name
	_, err := w.session.Propose(ctx, &fsmpb.Command{
		Caller: fsmpb.ControllerCaller(auditName),
		Body:   fsmpb.BodyOf(seen),
	})
	if err != nil {
		return fmt.Errorf("record the state of Kubernetes cluster %s: %w", w.key, err)
	}
	return nil
}
