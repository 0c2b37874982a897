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
	require.False(t, IsKept(lost, "ns", NextGeneration(r.View().Meta())), "a later namespace of that name")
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
