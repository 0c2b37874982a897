package signin

import (
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds"
)

// unavailableReferences returns those cluster references of a live logical cloud whose Kubernetes
// clusters users cannot log in to. That includes deleted references: they stay in the cloud's plan
// until its next update, but yield no more kubeconfigs.
func unavailableReferences(v *fsm.View, cloud *fsmpb.LogicalCloud) (references []string) {
	for _, name := range cloud.GetPlan().GetReferences() {
		reference := v.ClusterReference(cloud.GetProject(), cloud.GetMetadata().GetName(), name)
		providerName := reference.GetProvider()
		clusterName := reference.GetCluster()
		if reference == nil || !clouds.AdmitsUsers(v.KubernetesCluster(providerName, clusterName)) {
			references = append(references, name)
		}
	}
	return references
}
