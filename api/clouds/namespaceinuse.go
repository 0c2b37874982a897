package clouds

import (
	"errors"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// adviseOnNamespaceInUse adds what to do to the refusal of an action whose namespace a cloud of
// another project has. Only callers without limits learn that cloud's name. Other errors are
// returned as they are.
func adviseOnNamespaceInUse(c *httpserver.Call, view *fsm.View, a *fsmpb.ActOnCloud, err error) error {
	refusal, ok := errors.AsType[*fsm.Refusal](err)
	if !ok || !strings.HasPrefix(refusal.Detail, "namespace-in-use ") {
		return err
	}
	text := c.ProblemOf(err).Detail
	if c.Caller.Limited() {
		return problem.New(problem.InUse, "%s: use another namespace, or ask an operator without limits", text)
	}
	other := blockingRow(view, view.Cloud(a.GetProject(), a.GetCloud()))
	switch {
	case other == nil:
		return err
	case other.GetRemoving():
		return problem.New(
			problem.InUse,
			"%s: logical cloud %s/%s is still being removed from %s/%s: try again when that has finished; see keysteward clouds status %[2]s %[3]s",
			text,
			other.GetProject(),
			other.GetCloud(),
			other.GetProvider(),
			other.GetCluster(),
		)
	}
	return problem.New(
		problem.InUse,
		"%s: logical cloud %s/%s names it in %s/%s: use another namespace, or, if that cloud should not have it, take that cluster from the cloud, or end it in all clusters: keysteward clouds terminate %[2]s %[3]s --keep-namespace",
		text,
		other.GetProject(),
		other.GetCloud(),
		other.GetProvider(),
		other.GetCluster(),
	)
}

// blockingRow returns the progress record of another project's cloud that has the namespace of k in
// one of k's Kubernetes clusters, under any name of that cluster. It returns nil if there is none.
func blockingRow(view *fsm.View, k *fsmpb.LogicalCloud) *fsmpb.Certificate {
	for r := range view.ClusterReferences(k.GetProject(), metadataName(k)) {
		uid := view.KubernetesCluster(r.GetProvider(), r.GetCluster()).GetUid()
		for cluster := range view.AllKubernetesClusters() {
			isNamed := cluster.GetProvider() == r.GetProvider() && metadataName(cluster) == r.GetCluster()
			if !isNamed && (uid == "" || cluster.GetUid() != uid) {
				continue
			}
			for row := range view.CertificatesOn(cluster.GetProvider(), metadataName(cluster)) {
				isOthers := row.GetProject() != k.GetProject() && !row.GetRemoved()
				if isOthers && view.Cloud(row.GetProject(), row.GetCloud()).GetNamespace() == k.GetNamespace() {
					return row
				}
			}
		}
	}
	return nil
}
