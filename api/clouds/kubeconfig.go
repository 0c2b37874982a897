package clouds

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	controller "github.com/keysteward/keysteward/node/clouds"
	"github.com/keysteward/keysteward/node/failpoint"
)

// kubeconfigRequest describes which kubeconfig the caller asks for.
type kubeconfigRequest struct {
	project, cloud string
	// reference selects one of the cloud's cluster references. If it is empty, the kubeconfig
	// covers all of them.
	reference string
	// user selects a user of the cloud. If it is empty, the default user is meant.
	user string
	// owner is the signed-in person, if she may get only her own kubeconfigs. The user's identity
	// must then match her. This is checked on every lookup, because the user can be reassigned to
	// another person while the request runs.
	owner *access.User
	// exec is set if the kubeconfig uses the exec plugin instead of a key.
	exec bool
	// discloses is set if the answer contains a key or a token.
	discloses bool
}

// kubeconfigState is the data from the replicated state that is needed to answer a
// kubeconfigRequest. The kubeconfig is ready if pending is nil.
type kubeconfigState struct {
	// cloud is the logical cloud with the requested user's name, generation and key. See
	// [fsm.View.CloudFor].
	cloud *fsmpb.LogicalCloud
	// rows has the user's certificate record for each cluster reference, even if the user gets
	// tokens instead. clusters has the Kubernetes clusters in the same order.
	rows     []*fsmpb.Certificate
	clusters []*fsmpb.KubernetesCluster
	pending  *wire.PendingKubeconfig
	// warnings say why the kubeconfig may not work in some clusters.
	warnings []string
}

// getKubeconfig returns the handler for a kubeconfig route. params lists the route's path
// parameters: the project, the cloud and optionally a cluster reference.
func (s *Service) getKubeconfig(params ...string) func(*httpserver.Call) (httpserver.Answer, error) {
	return func(c *httpserver.Call) (httpserver.Answer, error) { return s.kubeconfig(c, params) }
}

// kubeconfig answers with a kubeconfig. If the kubeconfig is not ready within the time that the
// caller is willing to wait, the answer says what is still pending.
func (s *Service) kubeconfig(c *httpserver.Call, params []string) (httpserver.Answer, error) {
	wait, err := c.Wait()
	if err != nil {
		return httpserver.Answer{}, err
	}
	want, err := readKubeconfigRequest(c, params)
	if err != nil {
		return httpserver.Answer{}, err
	}
	slot := c.HoldSlot()
	defer slot.Leave()
	deadline := time.Now().Add(wait)
	expired := false
	for waited := false; ; waited = true {
		view, got, err := findKubeconfig(c, want)
		if err != nil {
			return httpserver.Answer{}, err
		}
		if got.pending == nil {
			return s.answerKubeconfig(c, want, got, waited)
		}
		left := time.Until(deadline)
		if left <= 0 || expired || slot.Stopping() {
			return answerPending(got.pending), nil
		}
		changed, err := slot.Hold(c.Context(), view.WatchClouds(), left)
		if err != nil {
			return httpserver.Answer{}, err
		}
		expired = !changed // After the wait has ended, the loop checks one last time.
	}
}

func readKubeconfigRequest(c *httpserver.Call, params []string) (want kubeconfigRequest, err error) {
	names, err := pathNames(c, params...)
	if err != nil {
		return want, err
	}
	want.project = names[0]
	want.cloud = names[1]
	if len(names) > len(cloudParams) {
		want.reference = names[2]
	}
	want.user = requestedUser(c)
	want.owner = ownerOnly(c)
	want.exec, err = c.Flag("exec")
	want.discloses = !want.exec && c.Request().Method != http.MethodHead
	return want, err
}

// requestedUser returns the user whose kubeconfig is requested, or "" for the cloud's default user.
// It must read c.Query and not the request's URL: if the caller is tied to one user, ownKubeconfig
// has put that user's name into c.Query.
func requestedUser(c *httpserver.Call) string { return c.Query.Get("user") }

// findKubeconfig looks the kubeconfig up in this node's state. A former leader may have old state,
// so the lookup is repeated after a Barrier, which confirms this node's leadership. The Barrier is
// skipped if the answer will contain a secret. Such an answer needs a committed audit record, and
// that commit proves that this node is the leader.
func findKubeconfig(c *httpserver.Call, want kubeconfigRequest) (*fsm.View, kubeconfigState, error) {
	view := c.Node().View()
	got, err := decideKubeconfig(view, want, failpoint.Now())
	if err == nil && got.pending == nil && want.discloses {
		return view, got, nil
	}
	if err := c.Barrier(); err != nil {
		return nil, kubeconfigState{}, err
	}
	view = c.Node().View()
	got, err = decideKubeconfig(view, want, failpoint.Now())
	if p, isProblem := errors.AsType[*problem.Problem](err); isProblem && p.Kind == problem.Forbidden {
		err = c.Deny("identity", p)
	}
	return view, got, err
}

// decideKubeconfig collects the data for a kubeconfig. If the kubeconfig is not ready yet, it sets
// pending in the result. If waiting would not help, it returns an error.
func decideKubeconfig(v *fsm.View, want kubeconfigRequest, now time.Time) (kubeconfigState, error) {
	k := v.Cloud(want.project, want.cloud)
	switch {
	case want.owner != nil && v.IsSuspended(want.owner.Address(), want.owner.Subject):
		return kubeconfigState{}, problem.New(problem.Forbidden, "%s is suspended in all logical clouds: ask an admin",
			problem.Quote(cmp.Or(want.owner.Email, want.owner.Subject)))
	case want.owner != nil && !slices.Contains(want.owner.UsersIn(k), want.user):
		return kubeconfigState{}, problem.New(problem.Forbidden, "user %s of logical cloud %s/%s no longer belongs "+
			"to %s",
			problem.Quote(want.user), want.project, want.cloud,
			problem.Quote(cmp.Or(want.owner.Email, want.owner.Subject)))
	case k == nil:
		return kubeconfigState{}, problem.New(problem.NotFound, "logical cloud %s/%s does not exist",
			want.project, want.cloud)
	case want.reference != "" && v.ClusterReference(want.project, want.cloud, want.reference) == nil:
		return kubeconfigState{}, problem.New(problem.NotFound, "logical cloud %s/%s has no cluster reference %s",
			want.project, want.cloud, want.reference)
	case !fsm.IsUp(k):
		return kubeconfigState{}, problem.New(problem.WrongState,
			"logical cloud %s/%s is %s: "+
				"kubeconfigs are available only after it is instantiated and until it is terminated",
			want.project, want.cloud, cloudState(k))
	case want.reference != "" && !slices.Contains(k.GetPlan().GetReferences(), want.reference):
		return kubeconfigState{}, problem.New(problem.WrongState,
			"cluster reference %s was added after logical cloud %s/%s was instantiated: update the cloud first",
			want.reference, want.project, want.cloud)
	}
	wanted := k.GetPlan().GetReferences()
	if want.reference != "" {
		wanted = []string{want.reference}
	}
	users := fsm.PlannedSettings(k).GetUsers()
	i := slices.IndexFunc(users, func(u *fsmpb.CloudUser) bool { return want.user == "" || u.GetName() == want.user })
	if i < 0 {
		return kubeconfigState{}, problem.New(problem.NotFound,
			"logical cloud %s/%s has no user %s in its clusters: add the user, then update the cloud",
			want.project, want.cloud, problem.Quote(want.user))
	}
	if id := users[i].GetIdentity(); v.IsSuspended(id.GetEmail(), id.GetSubject()) {
		return kubeconfigState{}, problem.New(problem.WrongState,
			"user %s of logical cloud %s/%s has no service account, because the person is suspended",
			problem.Quote(users[i].GetName()), want.project, want.cloud)
	}
	got := kubeconfigState{cloud: v.CloudFor(want.project, want.cloud, users[i].GetGeneration())}
	for _, reference := range wanted {
		if err := got.addCluster(v, want, reference, now); err != nil {
			return kubeconfigState{}, err
		}
	}
	return got, nil
}

// addCluster appends the certificate record and the Kubernetes cluster for one of the cloud's
// cluster references. It updates got.pending if the credential for that cluster is not ready.
func (got *kubeconfigState) addCluster(v *fsm.View, want kubeconfigRequest, reference string, now time.Time) error {
	row := v.CertificateFor(want.project, want.cloud, reference, got.cloud.GetGeneration())
	cluster := v.KubernetesCluster(row.GetProvider(), row.GetCluster())
	if row == nil || cluster == nil {
		return fmt.Errorf("reference %s of logical cloud %s/%s has no certificate or cluster",
			reference, want.project, want.cloud)
	}
	got.rows = append(got.rows, row)
	got.clusters = append(got.clusters, cluster)
	switch {
	case controller.RefusesUsers(cluster):
		reason := healthReason(cluster)
		return problem.New(problem.WrongState, "no kubeconfig works for cluster reference %s: %s (%s)",
			reference, reason.Message, reason.Code)
	case controller.IsUntried(cluster):
		got.pending = cmp.Or(got.pending, &wire.PendingKubeconfig{
			Reference: reference, Step: wire.CloudStepApply, Reason: string(wire.CloudStepApply),
			Message: "the leader is testing the cluster's new kubeconfig",
		})
	case want.exec, isValid(row, now), hasAccount(v, row):
		if warning := kubeconfigWarning(v, row, now); warning != "" {
			got.warnings = append(got.warnings, warning)
		}
		return nil
	case row.IsRefused():
		reason := reasonOf(row, now)
		return problem.New(problem.CertificateRefused,
			"cluster reference %s: %s (%s): update the logical cloud to request a new certificate",
			reference, reason.Message, reason.Code)
	case got.pending == nil:
		got.pending = pendingKubeconfig(userStatus(v, row, now), row)
	}
	got.pending.Waiting = append(got.pending.Waiting, reference)
	return nil
}

// pendingKubeconfig explains why the certificate for a cluster reference is not ready yet.
func pendingKubeconfig(user wire.CloudUserStatus, row *fsmpb.Certificate) *wire.PendingKubeconfig {
	step := user.Step
	reason := user.Reason
	if reason.Code == "" {
		reason = wire.WaitReason{
			Code:    string(step),
			Message: stepTexts[step],
			Since:   httpserver.Time(row.GetSinceWallMs()),
		}
	}
	return &wire.PendingKubeconfig{
		Reference: row.GetReference(), Step: step, Reason: reason.Code, Message: reason.Message, Since: reason.Since,
	}
}

// answerPending answers 202. Retry-After is short if the cloud is making normal progress, and
// longer if a problem blocks it.
func answerPending(p *wire.PendingKubeconfig) httpserver.Answer {
	retry := time.Second
	if p.Reason != string(p.Step) {
		retry = 5 * time.Second
	}
	a := httpserver.Pending(p, retry)
	a.Header.Set("Cache-Control", "no-store")
	return a
}

// isStale reports whether err means that the cloud changed after the command was created.
func isStale(err error) bool { return errors.Is(err, fsm.Refused(fsm.StaleGeneration)) }
