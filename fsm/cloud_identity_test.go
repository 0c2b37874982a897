package fsm

import (
	"crypto/sha256"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func withPeople(o *fsmpb.Object, emails map[string]string) *fsmpb.Object {
	users := map[string]*fsmpb.Identity{}
	for user, email := range emails {
		users[user] = &fsmpb.Identity{Email: email}
	}
	o.GetCloud().Identities = &fsmpb.Identities{Users: users}
	return o
}

func tokenOfUser(project, cloud, user string) *fsmpb.CreateToken {
	hash := sha256.Sum256([]byte(project + cloud + user))
	token := &fsmpb.Token{
		Name:     "kubeconfig",
		Role:     roleUser,
		Projects: []string{project},
		Cloud:    cloud,
		User:     user,
		Sha256:   hash[:],
	}
	return &fsmpb.CreateToken{Token: token}
}

func naming(emails map[string]string) *fsmpb.PutObject {
	return &fsmpb.PutObject{Object: withPeople(withUsers(testCloud("p", "c"), "u", "v"), emails), Replace: true}
}

func (r *replica) people() map[string]string {
	emails := map[string]string{}
	for user, id := range People(r.View().Cloud("p", "c")) {
		emails[user] = id.GetEmail()
	}
	return emails
}

func TestIdentityRevokesTheUsersTokensAndKey(t *testing.T) {
	t.Parallel()
	r := inTwoClusters(t)
	r.ok(tokenOfUser("p", "c", "u"))
	alice := map[string]string{"u": "alice@x"}
	r.ok(naming(alice))
	require.Empty(t, collectRows(r.View().Tokens("")))
	require.Empty(t, r.people(), "until the update, she would get the certificate")

	cloud := r.act(update, "p", "c")
	require.Equal(t, alice, r.people())
	require.Nil(t, cloud.GetKey())
	generation := PlannedSettings(cloud).GetUsers()[0].GetGeneration()
	require.NotZero(t, r.View().CertificateFor("p", "c", "r", generation).GetAccountRevision())
	r.refused(StaleGeneration, &fsmpb.InstallCloudKey{
		Project: "p", Cloud: "c", Generation: generation, Key: testCloudKey(generation),
	})
	r.refused(WrongState, tokenOfUser("p", "c", ""))
	r.ok(tokenOfUser("p", "c", "v"))

	r.ok(naming(nil))
	require.Empty(t, r.people(), "a removal holds at once")
	r.refused(WrongState, tokenOfUser("p", "c", "u"))
	r.act(update, "p", "c")
	r.ok(tokenOfUser("p", "c", "u"))
}

func TestCloudUpdateKeepsIdentitiesOfRemainingUsers(t *testing.T) {
	t.Parallel()
	r := inTwoClusters(t)
	r.ok(naming(map[string]string{"u": "alice@x", "v": "bob@x"}))
	r.ok(&fsmpb.PutObject{Object: testCloud("p", "c"), Replace: true})
	r.ok(&fsmpb.PutObject{Object: withUsers(testCloud("p", "c"), "u", "v"), Replace: true})
	r.act(update, "p", "c")
	require.Equal(t, map[string]string{"u": "alice@x"}, r.people())
	r.refused(Invalid, naming(map[string]string{"stranger": "bob@x"}))
	r.refused(Invalid, naming(map[string]string{"u": ""}))
	r.act(terminate, "p", "c")
	require.Empty(t, r.people())
	r.see(fsmpb.CertificateObservation_KIND_REMOVED, "p", "c", "r")
	r.see(fsmpb.CertificateObservation_KIND_REMOVED, "p", "c", "s")
	r.act(instantiate, "p", "c")
	require.NotZero(t, r.View().Certificate("p", "c", "r").GetAccountRevision())
}

func TestIdentitiesAndRsyncExcludeEachOther(t *testing.T) {
	t.Parallel()
	r := inTwoClusters(t)
	provider := testProvider("emco")
	provider.GetProvider().Rsync = &fsmpb.Rsync{Sealed: ciphertextUnder(1, "rsync")}
	r.put(provider)
	r.put(testCluster("emco", "k"))
	reference := testReference("p", "c", "far")
	reference.GetReference().Provider = "emco"
	alice := naming(map[string]string{"u": "alice@x"})

	r.put(reference)
	r.refused(WrongState, alice)
	r.ok(&fsmpb.DeleteObject{Object: reference})
	r.ok(alice)
	r.refused(WrongState, &fsmpb.PutObject{Object: reference})
}

func TestRestoreSuspendsIdentitiesUntilReapplied(t *testing.T) {
	t.Parallel()
	r := inTwoClusters(t)
	r.ok(naming(map[string]string{"u": "alice@x", "v": "left@x"}))
	r.act(update, "p", "c")
	r.restoreAndBegin("first", snapshot(t, r.View()))
	r.settled(5)
	r.confirmRestored(0)
	require.Empty(t, r.people())
	r.ok(&fsmpb.PutObject{Object: withUsers(testCloud("p", "c"), "u", "v", "w"), Replace: true})
	for _, action := range []fsmpb.ActOnCloud_Action{rotateKey, update} {
		require.True(t, IdentitiesSuspended(r.act(action, "p", "c")))
		require.Empty(t, r.people())
	}

	alice := map[string]string{"u": "alice@x"}
	r.ok(naming(alice))
	require.False(t, IdentitiesSuspended(r.act(update, "p", "c")))
	require.Equal(t, alice, r.people())
}

func namingTeam(id *fsmpb.Identity) *fsmpb.PutObject {
	put := naming(nil)
	put.GetObject().GetCloud().GetIdentities().GetUsers()["v"] = id
	return put
}

func TestIdentityWithAnotherGroupIsAnotherTeam(t *testing.T) {
	t.Parallel()
	r := inTwoClusters(t)
	r.refused(Invalid, namingTeam(&fsmpb.Identity{Group: "web", Email: "alice@x"}))
	r.ok(namingTeam(&fsmpb.Identity{Group: "web"}))
	before := PlannedSettings(r.act(update, "p", "c")).GetUsers()[1]
	require.Contains(t, r.people(), "v")
	r.refused(WrongState, tokenOfUser("p", "c", "v"))
	backup := snapshot(t, r.View())

	r.ok(namingTeam(&fsmpb.Identity{Group: "data"}))
	require.Empty(t, r.people())
	after := PlannedSettings(r.act(update, "p", "c")).GetUsers()[1]
	require.Greater(t, after.GetGeneration(), before.GetGeneration())

	r.restoreAndBegin("first", backup)
	require.Equal(t, []string{"user v"}, r.View().Cloud("p", "c").GetDisputed().GetWithheld())
}

func TestServiceAccountKeepsItsNameForAGeneration(t *testing.T) {
	t.Parallel()
	r := newReplicaAt(t, HoldLevel)
	r.describe("p", "c", "r")
	old := r.act(instantiate, "p", "c").GetGeneration()
	require.False(t, r.View().AccountNamesUser(old))
	r.refused(FeatureRefused, namingTeam(&fsmpb.Identity{Group: "web"}))
	r.ok(&fsmpb.RaiseFeatureLevel{Level: RevocationLevel})
	require.False(t, r.View().AccountNamesUser(old))
	require.True(t, r.View().AccountNamesUser(r.act(rotateKey, "p", "c").GetGeneration()))
}
