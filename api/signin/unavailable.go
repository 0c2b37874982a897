package signin

import (
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds"
)

// unavailableReferences returns the references of a live cloud for which users cannot log in. A
// deleted reference gives no more kubeconfigs, although it stays in the plan until the next update.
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
