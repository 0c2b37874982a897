package fsm

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestTerminatingCloudCanStillKeepItsNamespace(t *testing.T) {
	t.Parallel()
	r := inTwoClusters(t)
	generation := r.act(terminate, "p", "c").GetGeneration()
	r.see(fsmpb.CertificateObservation_KIND_REMOVED, "p", "c", "r")
	r.ok(&fsmpb.ActOnCloud{Project: "p", Cloud: "c", Action: terminate, KeepNamespace: true})
	lost := r.View().KubernetesCluster("cp", "lost")
	require.True(t, IsKept(lost, "ns", generation))
	next := r.View().Meta().GetGeneration() + generationStep
	require.False(t, IsKept(lost, "ns", next), "a later namespace of that name")
	require.False(t, IsKept(r.View().KubernetesCluster("cp", "k"), "ns", generation), "it is already deleted there")
}

func TestKeptNamespacesStayProtectedIfTheListIsFull(t *testing.T) {
	t.Parallel()
	r := inTwoClusters(t)
	k := &fsmpb.KubernetesCluster{Provider: "cp", Metadata: named("k"), KeptNamespaces: map[string]uint64{"ns": 2}}
	for i := range maxKeptNamespaces {
		k.KeptNamespaces[fmt.Sprint("old-", i)] = 1
	}
	require.False(t, r.View().MayHaveKept(k, 1))
	w := &entryTxn{txn: r.View().txn, meta: r.View().Meta()}
	w.clouds().forgetUnusedKeptNamespaces(k)
	require.Equal(t, map[string]uint64{"ns": 2}, k.GetKeptNamespaces())
	require.True(t, r.View().MayHaveKept(k, 1))
}

func (r *replica) mayDeleteVolumes(reference string) bool {
	for row := range r.View().Certificates("p", "c") {
		if row.GetReference() == reference {
			return MayDeleteVolumes(r.View().Cloud("p", "c"), row)
		}
	}
	return false
}

func TestOrderToDeleteVolumesEndsWithItsRemoval(t *testing.T) {
	t.Parallel()
	r := inTwoClusters(t)
	r.ok(&fsmpb.DeleteObject{Object: testReference("p", "c", "s")})
	r.ok(&fsmpb.ActOnCloud{Project: "p", Cloud: "c", Action: update, DeleteNamespace: true})
	require.True(t, r.mayDeleteVolumes("s"))
	r.act(terminate, "p", "c")
	require.False(t, r.mayDeleteVolumes("r"))

	r.ok(&fsmpb.ActOnCloud{Project: "p", Cloud: "c", Action: terminate, DeleteNamespace: true})
	require.True(t, r.mayDeleteVolumes("r"), "the order can follow during the termination")
	r.see(fsmpb.CertificateObservation_KIND_REMOVED, "p", "c", "r")
	r.see(fsmpb.CertificateObservation_KIND_REMOVED, "p", "c", "s")
	r.act(instantiate, "p", "c")
	r.act(terminate, "p", "c")
	require.False(t, r.mayDeleteVolumes("r"))
}

func TestRestoreBringsBackNoOrderToDeleteVolumes(t *testing.T) {
	t.Parallel()
	r := inTwoClusters(t)
	o := testCloud("p", "c")
	o.GetCloud().DeleteNamespace = true
	r.ok(&fsmpb.PutObject{Object: o, Replace: true})
	r.ok(&fsmpb.ActOnCloud{Project: "p", Cloud: "c", Action: terminate, DeleteNamespace: true})
	backup := r.View()
	r.restoreAndConfirm(backup)
	require.True(t, r.mayDeleteVolumes("r"), "both states have the cloud's field")

	r.ok(&fsmpb.PutObject{Object: testCloud("p", "c"), Replace: true})
	r.restoreAndConfirm(backup)
	require.False(t, r.mayDeleteVolumes("r"))
}
