package clouds

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	controller "github.com/keysteward/keysteward/node/clouds"
	"github.com/keysteward/keysteward/node/failpoint"
)

func (s *Service) getCloudStatus(c *httpserver.Call) (httpserver.Answer, error) {
	names, err := pathNames(c, cloudParams...)
	if err != nil {
		return httpserver.Answer{}, err
	}
	query, err := readStatusQuery(c.Query)
	if err != nil {
		return httpserver.Answer{}, err
	}
	status, err := cloudStatus(c.View, names[0], names[1])
	if err == nil {
		s.addTeamSizes(c.View, status)
		err = query.applyTo(c.View, &status)
	}
	return httpserver.OK(status), err
}

// teamCounter is an optional extension of the released interface [Clusters]. It counts the people
// in each team, which is a cloud user whose identity is a group.
type teamCounter interface {
	TeamSizes(main *fsmpb.Certificate) map[string]int
}

var _ teamCounter = (*controller.Controller)(nil)

func (s *Service) addTeamSizes(v *fsm.View, status wire.LogicalCloudStatus) {
	counter, counts := s.clusters.(teamCounter)
	for _, cluster := range status.Clusters {
		if !counts || cluster.Users == nil {
			continue
		}
		sizes := counter.TeamSizes(v.Certificate(status.Project, status.Cloud, cluster.Reference))
		users := *cluster.Users
		for i := range users {
			if size, counted := sizes[users[i].UserName]; counted {
				users[i].Members = &size
			}
		}
	}
}

// cloudStatus returns the status of a cloud. It fails only if the cloud does not exist.
func cloudStatus(v *fsm.View, project, name string) (wire.LogicalCloudStatus, error) {
	k := v.Cloud(project, name)
	if k == nil {
		return wire.LogicalCloudStatus{}, problem.New(problem.NotFound,
			"logical cloud %s/%s does not exist", project, name)
	}
	defaultUser := fsm.PlannedSettings(k).GetUsers()[0]
	w := wire.LogicalCloudStatus{
		Project: project, Cloud: name, State: cloudState(k),
		Generation: httpserver.Int(k.GetGeneration()), Revision: httpserver.Int(k.GetPlan().GetRevision()),
		CommonName:     v.CloudFor(project, name, defaultUser.GetGeneration()).GetKey().GetCommonName(),
		PendingChanges: pendingChanges(v, k),
		Actions:        make([]wire.CloudAction, 0, len(k.GetActions())), Clusters: clusterStatuses(v, k),
	}
	for _, a := range k.GetActions() {
		w.Actions = append(w.Actions, wire.CloudAction{
			Action: a.GetAction(), Time: httpserver.Time(a.GetWallMs()), By: a.GetBy(),
			Revision: httpserver.Int(a.GetRevision()), Generation: httpserver.Int(a.GetGeneration()),
		})
	}
	return w, nil
}

// clusterStatuses returns a logical cloud's status in each Kubernetes cluster that it references.
// After a reference is deleted, its cluster stays in the list while the cloud is being removed from
// it. The cluster stays even longer if there are remarks about objects that were left behind.
func clusterStatuses(v *fsm.View, k *fsmpb.LogicalCloud) []wire.CloudClusterStatus {
	project := k.GetProject()
	name := k.GetMetadata().GetName()
	all := make(map[string]wire.CloudClusterStatus)
	for r := range v.ClusterReferences(project, name) {
		reference := r.GetMetadata().GetName()
		all[reference] = wire.CloudClusterStatus{
			Reference: reference, ClusterProvider: r.GetProvider(), Cluster: r.GetCluster(), Step: nextStep(k, nil),
			Ready: k.GetAdmin() && fsm.IsUp(k),
		}
	}
	for row := range v.Certificates(project, name) {
		if _, exists := all[row.GetReference()]; exists || !row.GetRemoved() || len(row.GetRemarks()) > 0 {
			all[row.GetReference()] = clusterStatus(v, k, row, failpoint.Now())
		}
	}
	list := slices.AppendSeq([]wire.CloudClusterStatus{}, maps.Values(all))
	slices.SortFunc(list, func(a, b wire.CloudClusterStatus) int { return strings.Compare(a.Reference, b.Reference) })
	return list
}

var namespaceOutcomes = map[fsmpb.NamespaceOutcome]string{
	fsmpb.NamespaceOutcome_NAMESPACE_OUTCOME_DELETED:   "deleted",
	fsmpb.NamespaceOutcome_NAMESPACE_OUTCOME_NOT_OWNED: "not-owned",
}

// clusterStatus returns the status of a cloud in one cluster. main is the cloud's main certificate
// record for that cluster, which also tracks the rollout. The status's Step and Reason come from
// the first user whose credential is not ready. If all users are ready, they describe the rollout
// of the cloud's Kubernetes objects.
func clusterStatus(v *fsm.View, k *fsmpb.LogicalCloud, main *fsmpb.Certificate, now time.Time) wire.CloudClusterStatus {
	w := wire.CloudClusterStatus{
		Reference: main.GetReference(), ClusterProvider: main.GetProvider(), Cluster: main.GetCluster(),
		Step: nextStep(k, main), Reason: reasonOf(main, now),
	}
	if main.GetRemoving() {
		w.NamespaceOutcome = namespaceOutcomes[main.GetNamespaceOutcome()]
		if remarks := main.GetRemarks(); len(remarks) > 0 {
			w.Remarks = &remarks
		}
		return w
	}
	cluster := v.KubernetesCluster(main.GetProvider(), main.GetCluster())
	remarks := slices.Concat(main.GetRemarks(), movedRemark(k, cluster))
	var users []wire.CloudUserStatus
	for _, u := range fsm.PlannedSettings(k).GetUsers() {
		row := v.CertificateFor(main.GetProject(), main.GetCloud(), main.GetReference(), u.GetGeneration())
		users = append(users, userStatus(v, row, now))
		if at := row.GetRejectedWallMs(); at != 0 {
			remarks = append(remarks,
				fmt.Sprintf("kubeconfigs of %s from before %s can no longer log in (certificate %s): get new ones",
					u.GetName(), httpserver.Time(at).Format(time.RFC3339), row.GetRejectedSerial()))
		}
	}
	waiting := slices.IndexFunc(users, func(u wire.CloudUserStatus) bool { return !u.Ready })
	if waiting >= 0 {
		w.Step = users[waiting].Step
		w.Reason = cmp.Or(users[waiting].Reason, w.Reason)
	}
	w.Ready = controller.IsReady(v, main, now)
	w.Reason = cmp.Or(w.Reason, healthReason(cluster))
	if controller.RefusesUsers(cluster) {
		w.Reason = healthReason(cluster)
	}
	w.Certificate = users[0].Certificate
	w.Users = &users
	remarks = slices.Concat(remarks, amountRemarks(k), defaultsRemarks(k))
	if len(remarks) > 0 {
		w.Remarks = &remarks
	}
	return w
}

func userStatus(v *fsm.View, row *fsmpb.Certificate, now time.Time) wire.CloudUserStatus {
	k := v.CloudFor(row.GetProject(), row.GetCloud(), row.GetGeneration())
	cluster := v.KubernetesCluster(row.GetProvider(), row.GetCluster())
	health := healthReason(cluster)
	if row.GetAccountRevision() != 0 {
		main := v.Certificate(row.GetProject(), row.GetCloud(), row.GetReference())
		return wire.CloudUserStatus{
			UserName: k.GetUser(), Credential: "token", Ready: hasAccount(v, row) && health.Code == "",
			Step: nextStep(k, main), Reason: cmp.Or(reasonOf(main, now), health),
		}
	}
	ready := isValid(row, now) && !controller.RefusesUsers(cluster)
	reason := reasonOf(row, now)
	if !ready {
		// The leader can record a cluster's fault some seconds before it has noted that fault for
		// each user.
		reason = cmp.Or(reason, health)
	}
	return wire.CloudUserStatus{
		UserName: k.GetUser(), Credential: "certificate", Ready: ready,
		Step: nextStep(k, row), Reason: reason,
		Certificate: wire.CertificateStatus{
			State: certificateState(row.GetState()), RequestName: row.GetRequestName(), Serial: row.GetSerial(),
			NotBefore: httpserver.Time(row.GetNotBeforeWallMs()), NotAfter: httpserver.Time(row.GetNotAfterWallMs()),
			RenewAt: httpserver.Time(row.GetRenewWallMs()),
		},
	}
}

// movedRemark warns that users' kubeconfigs may be outdated. It does so if the Kubernetes cluster's
// CA or address has changed since the cloud was last instantiated or had its key rotated.
func movedRemark(k *fsmpb.LogicalCloud, cluster *fsmpb.KubernetesCluster) []string {
	for _, a := range k.GetActions() {
		if at := cluster.GetMovedWallMs(); a.GetGeneration() == k.GetGeneration() && a.GetWallMs() < at {
			return []string{
				"kubeconfigs from before " + httpserver.Time(at).Format(time.RFC3339) +
					" have the cluster's former CA or address: get new ones",
			}
		}
	}
	return nil
}

// hasAccount reports whether the user's service account has been created in the Kubernetes cluster.
// row identifies the user and the cluster.
func hasAccount(v *fsm.View, row *fsmpb.Certificate) bool {
	return row.GetAccountRevision() != 0 &&
		v.Certificate(row.GetProject(), row.GetCloud(), row.GetReference()).GetApplied() >= row.GetAccountRevision()
}
