package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// inTwoClusters returns a replica with the cloud p/c in the clusters k (reference r) and lost (s).
func inTwoClusters(t *testing.T) *replica {
	t.Helper()
	r := newReplica(t)
	r.describe("p", "c", "r")
	r.put(testCluster("cp", "lost"))
	other := testReference("p", "c", "s")
	other.GetReference().Cluster = "lost"
	r.put(other)
	r.act(instantiate, "p", "c")
	r.issue("p", "c", "r")
	r.issue("p", "c", "s")
	return r
}

func TestCloudCanDropALostCluster(t *testing.T) {
	t.Parallel()
	r := inTwoClusters(t)
	unregister := &fsmpb.DeleteObject{Object: testCluster("cp", "lost")}
	r.ok(&fsmpb.DeleteObject{Object: testReference("p", "c", "s")})
	r.refused(InUse, unregister)
	r.act(update, "p", "c")
	r.see(fsmpb.CertificateObservation_KIND_APPLIED, "p", "c", "r")
	require.Equal(t, "Instantiated", r.state("p", "c"))
	r.act(rotateKey, "p", "c")
	require.True(t, r.View().Certificate("p", "c", "s").GetRemoving())

	r.refused(InUse, unregister) // it can still be cleaned up
	r.ok(&fsmpb.ObserveCluster{
		Provider: "cp",
		Cluster:  "lost",
		Health:   &fsmpb.ClusterHealth{Code: "cluster-unreachable"},
	})
	r.ok(unregister)
	require.Nil(t, r.View().Certificate("p", "c", "s"))
}

func TestCloudIsRemovedFromItsFormerCluster(t *testing.T) {
	t.Parallel()
	r := inTwoClusters(t)
	r.put(testCluster("cp", "new"))
	moved := testReference("p", "c", "s")
	moved.GetReference().Cluster = "new"
	r.ok(&fsmpb.PutObject{Object: moved, Replace: true})
	r.act(update, "p", "c")
	require.Equal(t, "new", r.View().Certificate("p", "c", "s").GetCluster())
	require.True(t, r.View().Certificate("p", "c", "s@cp+lost").GetRemoving())
	r.see(fsmpb.CertificateObservation_KIND_REMOVED, "p", "c", "s@cp+lost")
	require.Nil(t, r.View().Certificate("p", "c", "s@cp+lost"))
}

func TestCloudKeyRotationAppliesNoPendingChange(t *testing.T) {
	t.Parallel()
	r := inTwoClusters(t)
	r.ok(&fsmpb.DeleteObject{Object: testReference("p", "c", "s")})
	r.ok(&fsmpb.PutObject{Object: withUsers(testCloud("p", "c"), "other"), Replace: true})
	c := r.act(rotateKey, "p", "c")
	require.Equal(t, "u", r.View().CloudFor("p", "c", c.GetGeneration()).GetUser())
	row := r.View().Certificate("p", "c", "s")
	require.Equal(t, "lost", row.GetCluster())
	require.False(t, row.GetRemoving())
}

func TestCloudFromBeforeAnUpgradeGetsUsers(t *testing.T) {
	t.Parallel()
	r := &replica{StateMachine: New(), t: t, term: 1}
	r.ok(&fsmpb.BeginSession{NodeId: "n1", NewClusterId: "c"})
	r.ok(&fsmpb.RaiseFeatureLevel{Level: ExportLevel - 1})
	r.ok(&fsmpb.InstallKeyring{Sealed: []byte("keyring")})
	r.describe("p", "c", "r")
	generation := r.act(instantiate, "p", "c").GetGeneration()
	r.issue("p", "c", "r")
	change := &fsmpb.PutObject{Object: withUsers(testCloud("p", "c"), "new", "u"), Replace: true}
	require.ErrorIs(t, r.View().Accepts(command(1, 1, change)), Refused(FeatureRefused))
	r.refused(WrongState, &fsmpb.PutObject{Object: withUsers(testCloud("p", "c"), "new"), Replace: true})
	r.refused(WrongState, &fsmpb.DeleteObject{Object: testReference("p", "c", "r")})

	r.ok(&fsmpb.RaiseFeatureLevel{Level: ExportLevel})
	r.ok(change)
	r.act(update, "p", "c")
	require.Equal(t, "u", r.View().CloudFor("p", "c", generation).GetUser())
	require.NotEmpty(t, r.View().CertificateFor("p", "c", "r", generation).GetPem())
}
