package fsm

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const (
	byOlderVersion = fsmpb.NamespaceChoice_NAMESPACE_CHOICE_UNSPECIFIED
	byAdmin        = fsmpb.NamespaceChoice_NAMESPACE_CHOICE_FREE
	byLead         = fsmpb.NamespaceChoice_NAMESPACE_CHOICE_LIMITED
)

// cloudCreatedBy returns a state with the clusters k and l, and the cloud p/c that refers to k.
func cloudCreatedBy(t *testing.T, choice fsmpb.NamespaceChoice) *replica {
	t.Helper()
	r := newReplica(t)
	for _, o := range []*fsmpb.Object{
		testProject("p"), testProvider("cp"), testCluster("cp", "k"), testCluster("cp", "l"),
		testCloud("p", "c"), testPermission("p", "c", "u", "ns"), testReference("p", "c", "r"),
	} {
		r.ok(&fsmpb.PutObject{Object: o, NamespaceChoice: choice})
	}
	return r
}

func referTo(name, cluster string, choice fsmpb.NamespaceChoice) *fsmpb.PutObject {
	o := testReference("p", "c", name)
	o.GetReference().Cluster = cluster
	return &fsmpb.PutObject{Object: o, NamespaceChoice: choice}
}

func actionBy(choice fsmpb.NamespaceChoice, action fsmpb.ActOnCloud_Action, adoptions ...string) *fsmpb.ActOnCloud {
	return &fsmpb.ActOnCloud{
		Project: "p", Cloud: "c", Action: action, NamespaceChoice: choice, AdoptNamespaces: adoptions,
	}
}

// granted returns the names of the clusters in which the cloud p/c has a grant.
func (r *replica) granted() string {
	var names strings.Builder
	for _, cluster := range []string{"k", "l"} {
		if HasNamespaceGrant(r.View().Cloud("p", "c"), "cp", cluster) {
			names.WriteString(cluster)
		}
	}
	return names.String()
}

func TestOnlyAnAdoptionGrantsANamespaceThatALimitedCallerChose(t *testing.T) {
	t.Parallel()
	r := cloudCreatedBy(t, byLead)
	r.ok(referTo("s", "l", byAdmin))
	r.ok(&fsmpb.PutObject{Object: withUsers(testCloud("p", "c"), "v"), Replace: true, NamespaceChoice: byAdmin})
	r.ok(actionBy(byAdmin, instantiate))
	r.ok(actionBy(byAdmin, update, "cp/k/another"))
	require.Empty(t, r.granted())
	r.ok(actionBy(byAdmin, update, "cp/k/ns"))
	require.Equal(t, "k", r.granted())

	r.ok(actionBy(byLead, terminate))
	r.see(fsmpb.CertificateObservation_KIND_REMOVED, "p", "c", "r")
	r.see(fsmpb.CertificateObservation_KIND_REMOVED, "p", "c", "s")
	require.Equal(t, "k", r.granted())
	moved := testCloud("p", "c")
	moved.GetCloud().Namespace = "another"
	r.ok(&fsmpb.PutObject{Object: moved, Replace: true, NamespaceChoice: byAdmin})
	require.Empty(t, r.granted())
}

func TestClusterThatALimitedCallerAddsHasNoGrant(t *testing.T) {
	t.Parallel()
	for _, creator := range []fsmpb.NamespaceChoice{byAdmin, byOlderVersion} {
		r := cloudCreatedBy(t, creator)
		r.ok(actionBy(creator, instantiate))
		r.ok(referTo("s", "l", byLead))
		r.ok(referTo("renamed", "l", byAdmin))
		r.ok(actionBy(byAdmin, update))
		require.Equal(t, "k", r.granted(), creator)

		r.ok(&fsmpb.DeleteObject{Object: testReference("p", "c", "r")})
		r.ok(actionBy(byAdmin, update))
		r.ok(referTo("r", "k", byLead))
		require.Empty(t, r.granted(), "a cluster that was taken away")
	}
}

func TestOlderCloudKeepsOnlyTheClustersThatItIsAppliedTo(t *testing.T) {
	t.Parallel()
	r := cloudCreatedBy(t, byOlderVersion)
	r.ok(actionBy(byLead, instantiate))
	require.Empty(t, r.granted())

	r = cloudCreatedBy(t, byOlderVersion)
	r.ok(actionBy(byAdmin, instantiate))
	require.Equal(t, "kl", r.granted())
	r.ok(actionBy(byLead, update))
	require.Equal(t, "k", r.granted())
}

func TestRestoreBringsBackNoGrant(t *testing.T) {
	t.Parallel()
	r := cloudCreatedBy(t, byLead)
	r.ok(actionBy(byLead, instantiate))
	r.ok(actionBy(byAdmin, update, "cp/k/ns"))
	backup := r.View()
	r.restoreAndConfirm(backup)
	require.Equal(t, "k", r.granted())
	r.act(terminate, "p", "c")
	r.see(fsmpb.CertificateObservation_KIND_REMOVED, "p", "c", "r")
	r.ok(&fsmpb.DeleteObject{Object: testCloud("p", "c")})
	r.restoreAndConfirm(backup)
	require.Empty(t, r.granted())
}

// Whatever a limited caller does, and whoever applies it afterwards, the cloud is never brought to
// the cluster l with a grant.
func TestLimitedCallerGainsNoGrant(t *testing.T) {
	t.Parallel()
	forged := testCloud("p", "c")
	forged.GetCloud().NamespaceGrants = &fsmpb.NamespaceGrants{ChosenFreely: true, Clusters: []string{"cp/l"}}
	repointed := referTo("r", "l", byLead)
	repointed.Replace = true
	steps := []fsmpb.Body{
		referTo("s", "l", byLead), repointed, referTo("r", "k", byLead),
		&fsmpb.PutObject{Object: forged, NamespaceChoice: byLead},
		&fsmpb.PutObject{Object: withUsers(forged, "v"), Replace: true, NamespaceChoice: byLead},
		&fsmpb.DeleteObject{Object: testReference("p", "c", "r")},
		&fsmpb.DeleteObject{Object: testCloud("p", "c")},
		actionBy(byLead, instantiate), actionBy(byLead, update, "cp/l/ns"), actionBy(byLead, terminate),
		actionBy(byLead, rotateKey), actionBy(byAdmin, instantiate), actionBy(byAdmin, update),
	}
	starts := []*View{cloudCreatedBy(t, byOlderVersion).View(), cloudCreatedBy(t, byAdmin).View()}
	rapid.Check(t, func(t *rapid.T) {
		s := starts[rapid.IntRange(0, len(starts)-1).Draw(t, "start")].CloudSandbox()
		for _, step := range rapid.SliceOf(rapid.SampledFrom(steps)).Draw(t, "steps") {
			_, _ = s.Decide(&fsmpb.Command{Body: fsmpb.BodyOf(step)})
			for row := range s.View().CertificatesOn("cp", "l") {
				require.False(t, HasNamespaceGrant(s.View().Cloud("p", "c"), "cp", "l"), row)
			}
		}
	})
}
