package fsm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// TestCloudCommandsInAnySequence is [TestValidatorCommandsInAnySequence] for logical clouds:
// several state machines apply the same random commands, and are compared with a simple ledger.
func TestCloudCommandsInAnySequence(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) { anyCloudSequence(t) })
}

func anyCloudSequence(t *rapid.T) *sequence {
	s := &sequence{t: t, single: New(), many: []*StateMachine{New(), New(), New()}, ledger: newLedger(), term: 1}
	s.state = copyOfState(s.single.View())
	s.run(begin(t)...)
	if !oneIn(t, 4, "old level") {
		s.run(command(1, 1, &fsmpb.RaiseFeatureLevel{Level: FeatureLevel}))
	}
	l := &cloudLedger{
		keys:   map[uint64]string{},
		issued: map[string]uint64{},
		born:   map[uint64]string{},
		used:   map[uint64]bool{},
		users:  map[uint64]bool{},
		people: map[uint64]string{},
	}
	for _, o := range []*fsmpb.Object{
		testProject("p"), testProject("q"), testProvider("cp"), testCluster("cp", "k"), testCluster("cp", "l"),
		testCloud("p", "c"), testPermission("p", "c", "u", "ns"), testReference("p", "c", "r"),
		testAdminCloud("p", "d"), testReference("p", "d", "r"),
	} {
		s.run(command(1, 1, &fsmpb.PutObject{Object: o}))
	}
	for range rapid.IntRange(1, 80).Draw(t, "commands") {
		before := s.single.View()
		c := command(s.term, rapid.Int64Range(0, 9).Draw(t, "wall"), drawCloudBody(t, before))
		results := s.runFor(c)
		l.check(t, before, c, results, s.single.View())
		s.swapMachines()
	}
	return s
}

// runFor is run for one command, with its result.
func (s *sequence) runFor(c *fsmpb.Command) Result {
	s.run(c)
	return s.last
}

// revokeUsers forgets the tokens of the users who have left a cloud, or have got an identity.
func (l *ledger) revokeUsers(cloud *fsmpb.LogicalCloud, deleted bool) {
	maps.DeleteFunc(l.tokens, func(_ string, x *fsmpb.Token) bool {
		ends := deleted || !namesUser(cloud, x.GetUser()) || cloud.GetIdentities().GetUsers()[x.GetUser()] != nil
		return ends && IsTokenOf(x, cloud.GetProject(), cloud.GetMetadata().GetName())
	})
}

// cloudLedger records the accepted commands with plain maps, to check the state.
type cloudLedger struct {
	keys   map[uint64]string // installed key by generation
	issued map[string]uint64 // generation by certificate (PEM)
	born   map[uint64]string // cloud by generation
	used   map[uint64]bool   // used generations and revisions
	users  map[uint64]bool   // generations that a user ever had
	people map[uint64]string // identity by generation
}

func (l *cloudLedger) check(t rapid.TB, before *View, c *fsmpb.Command, res Result, after *View) {
	t.Helper()
	if res.Refusal == nil {
		l.accepted(t, before, c)
		checkStop(t, before, c.GetActOnCloud(), after)
		checkKept(t, before, c.GetActOnCloud(), after)
	}
	for cloud := range after.AllClouds() {
		name := cloud.GetProject() + "/" + cloud.GetMetadata().GetName()
		checkCloudLevel(t, before, cloud, after)
		g := cloud.GetGeneration()
		if g == 0 {
			require.Nil(t, cloud.GetKey())
			continue
		}
		was := before.Cloud(cloud.GetProject(), cloud.GetMetadata().GetName())
		if was.GetGeneration() != g {
			require.False(t, l.used[g], "generation %d is given twice", g)
			l.born[g] = name
			l.used[g] = true
		}
		require.Equal(t, name, l.born[g])
		if cloud.GetKey() != nil {
			require.Equal(t, l.keys[g], string(cloud.GetKey().GetSealed()), "a key of another generation")
			require.True(t, IsUp(cloud), "a key of a cloud that is %s", StateText(cloud.GetState()))
		}
		l.certificates(t, cloud, after)
		l.checkUsers(t, was, cloud, after)
	}
}

// checkCloudLevel checks that a cloud's EMCO level never changes, and that a cloud of level 0 (an
// admin cloud) gives the leader nothing to do.
func checkCloudLevel(t rapid.TB, before *View, cloud *fsmpb.LogicalCloud, after *View) {
	t.Helper()
	project := cloud.GetProject()
	name := cloud.GetMetadata().GetName()
	if was := before.Cloud(project, name); was != nil {
		require.Equal(t, was.GetAdmin(), cloud.GetAdmin())
	}
	if cloud.GetAdmin() {
		require.True(t, LiveChanges(after.Meta()))
		require.Nil(t, cloud.GetKey())
		require.Empty(t, cloud.GetPlan().GetPermissions())
		require.Empty(t, collectRows(after.Certificates(project, name)))
		require.Empty(t, collectRows(after.ClusterQuotas(project, name)))
		require.Contains(t, []string{"Created", "Instantiated", "Terminated"}, stateText(cloud))
	}
}

// checkKept checks that every removal that should keep a namespace has protected it, and that no
// command ends a protection. It also checks that only a request orders the deletion of volumes.
func checkKept(t rapid.TB, before *View, a *fsmpb.ActOnCloud, after *View) {
	t.Helper()
	for k := range after.AllKubernetesClusters() {
		was := before.KubernetesCluster(k.GetProvider(), k.GetMetadata().GetName())
		for name, generation := range was.GetKeptNamespaces() {
			require.True(t, IsKept(k, name, generation))
		}
		for row := range after.OpenCertificates(k.GetProvider(), k.GetMetadata().GetName()) {
			cloud := after.Cloud(row.GetProject(), row.GetCloud())
			requested := a.GetKeepNamespace() && a.GetProject() == row.GetProject() && a.GetCloud() == row.GetCloud()
			if row.GetDeleteNamespace() {
				require.True(t, row.GetRemoving())
				ordered := slices.ContainsFunc(collectRows(before.Certificates(row.GetProject(), row.GetCloud())),
					(*fsmpb.Certificate).GetDeleteNamespace)
				require.True(t, ordered || (a.GetDeleteNamespace() && a.GetCloud() == row.GetCloud()))
			}
			if row.GetRemoving() && (requested || cloud.GetKeepNamespace()) {
				require.True(t, IsKept(k, cloud.GetNamespace(), row.GetGeneration()))
			}
		}
	}
}

// checkStop checks that the action stop ends a pending action as failed, and changes neither
// credentials nor pending removals.
func checkStop(t rapid.TB, before *View, a *fsmpb.ActOnCloud, after *View) {
	t.Helper()
	if a.GetAction() != stopAction {
		return
	}
	require.True(t, LiveChanges(before.Meta()))
	was := before.Cloud(a.GetProject(), a.GetCloud())
	is := after.Cloud(a.GetProject(), a.GetCloud())
	failed := map[string]string{
		"Instantiating": "InstantiateFailed",
		"Terminating":   "TerminateFailed",
		"Created":       "refused",
	}
	require.Equal(t, cmp.Or(failed[stateText(was)], stateText(was)), stateText(is))
	require.Same(t, was.GetKey(), is.GetKey())
	require.Equal(t, collectRows(before.Certificates(a.GetProject(), a.GetCloud())),
		collectRows(after.Certificates(a.GetProject(), a.GetCloud())))
}

// checkUsers checks that a generation never returns or passes to another user, and that users have
// only their own keys and certificates.
func (l *cloudLedger) checkUsers(t rapid.TB, was, cloud *fsmpb.LogicalCloud, after *View) {
	t.Helper()
	project := cloud.GetProject()
	name := cloud.GetMetadata().GetName()
	for _, u := range PlannedSettings(cloud).GetUsers() {
		g := u.GetGeneration()
		if !IsUp(cloud) {
			require.Nil(t, after.CloudFor(project, name, g).GetKey())
			continue
		}
		if l.users[g] {
			require.Equal(t, u.GetName(), userName(was, g))
			require.Equal(t, l.people[g], IdentityText(u.GetIdentity()),
				"a service account or certificate passes to another person")
		}
		l.users[g] = true
		l.people[g] = IdentityText(u.GetIdentity())
		require.Equal(t, l.keys[g], string(after.CloudFor(project, name, g).GetKey().GetSealed()))
		for _, reference := range cloud.GetPlan().GetReferences() {
			if pem := after.CertificateFor(project, name, reference, g).GetPem(); pem != "" {
				require.Equal(t, g, l.issued[pem])
			}
		}
	}
}

func (l *cloudLedger) certificates(t rapid.TB, cloud *fsmpb.LogicalCloud, after *View) {
	t.Helper()
	all := true
	removed := true
	for row := range after.Certificates(cloud.GetProject(), cloud.GetMetadata().GetName()) {
		if row.GetPem() != "" {
			require.Equal(t, cloud.GetGeneration(), l.issued[row.GetPem()], "served after its generation ended")
			require.True(t, IsUp(cloud))
			require.NotNil(t, cloud.GetKey())
		}
		all = all && (row.GetPem() != "" || row.GetState() == certificateNotNeeded || row.GetRemoving()) &&
			row.GetApplied() == row.GetWanted()
		removed = removed && row.GetRemoved()
	}
	switch cloud.GetState() {
	case fsmpb.CloudState_CLOUD_STATE_INSTANTIATED:
		require.True(t, all, "instantiated, and not everything is there")
	case fsmpb.CloudState_CLOUD_STATE_TERMINATED:
		require.True(t, removed, "terminated, and not everything is gone")
	default:
	}
}

// accepted updates the ledger for a command that was not refused.
func (l *cloudLedger) accepted(t rapid.TB, before *View, c *fsmpb.Command) {
	t.Helper()
	switch {
	case c.GetInstallCloudKey() != nil:
		k := c.GetInstallCloudKey()
		require.Empty(t, l.keys[k.GetGeneration()], "a generation has two keys")
		require.Equal(t, k.GetGeneration(),
			before.CloudFor(k.GetProject(), k.GetCloud(), k.GetGeneration()).GetGeneration())
		l.keys[k.GetGeneration()] = string(k.GetKey().GetSealed())
	case c.GetObserveCertificates() != nil:
		for _, o := range c.GetObserveCertificates().GetObservations() {
			row := before.CertificateFor(o.GetProject(), o.GetCloud(), o.GetReference(), o.GetGeneration())
			if o.GetKind() != fsmpb.CertificateObservation_KIND_ISSUED || l.issued[o.GetPem()] != 0 {
				continue
			}
			if o.GetGeneration() == row.GetGeneration() && o.GetRound() == row.GetRound() {
				l.issued[o.GetPem()] = o.GetGeneration()
			}
		}
	case c.GetDiscloseKubeconfig() != nil:
		d := c.GetDiscloseKubeconfig()
		cloud := before.CloudFor(d.GetProject(), d.GetCloud(), d.GetGeneration())
		require.True(t, IsUp(cloud) && cloud.GetGeneration() == d.GetGeneration())
		for _, reference := range d.GetReferences() {
			row := before.CertificateFor(d.GetProject(), d.GetCloud(), reference, d.GetGeneration())
			require.Equal(t, d.GetGeneration(), row.GetGeneration())
			require.NotEqual(t, row.GetAccountRevision() != 0,
				d.GetGeneration() == l.issued[row.GetPem()], "a token or the own certificate")
		}
	case c.GetDeleteObject() != nil:
		kind, names := objectNames(c.GetDeleteObject().GetObject())
		if kind == kindReference {
			cloud := before.Cloud(names[0], names[1])
			frozen := IsUp(cloud) && !LiveChanges(before.Meta())
			require.False(t, frozen || cloud.GetState() == fsmpb.CloudState_CLOUD_STATE_TERMINATING)
		}
	}
}

// drawCloudBody draws a command about logical clouds, mostly one that fits.
func drawCloudBody(t *rapid.T, v *View) proto.Message {
	project := rapid.SampledFrom([]string{"p", "p", "p", "q"}).Draw(t, "project")
	cloud := rapid.SampledFrom([]string{"c", "c", "c", "d"}).Draw(t, "cloud")
	reference := rapid.SampledFrom([]string{"r", "r", "s"}).Draw(t, "reference")
	generation := v.Cloud(project, cloud).GetGeneration()
	if rapid.Bool().Draw(t, "of a user") {
		generation = rapid.SampledFrom(PlannedSettings(v.Cloud(project, cloud)).GetUsers()).Draw(t, "user").
			GetGeneration()
	}
	row := v.CertificateFor(project, cloud, reference, generation)
	kinds := []string{
		"act", "users", "cluster", "put", "put", "delete", "act", "act", "key", "key",
		"request", "request", "see", "see", "see", "see", "disclose", "move", "users", "token",
	}
	switch rapid.SampledFrom(kinds).Draw(t, "what") {
	case "users":
		users := rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"u", "v", "w"}), 1, 3, rapid.ID).Draw(t, "users")
		o := withUsers(testCloud(project, cloud), users...)
		if rapid.Bool().Draw(t, "with identities") {
			withPeople(o,
				rapid.MapOf(rapid.SampledFrom(users), rapid.SampledFrom([]string{"a@x", "b@x"})).Draw(t, "people"))
		}
		return &fsmpb.PutObject{Object: o, Replace: true}
	case "token":
		return tokenOfUser(project, cloud, rapid.SampledFrom([]string{"u", "v", "w"}).Draw(t, "user"))
	case "cluster":
		return &fsmpb.ObserveCluster{
			Provider:       "cp",
			Cluster:        "k",
			UserCredential: fsmpb.UserCredential(rapid.Int32Range(0, 2).Draw(t, "credential")),
			Health:         &fsmpb.ClusterHealth{Code: rapid.SampledFrom([]string{"", "lost"}).Draw(t, "health")},
		}
	case "move":
		return &fsmpb.IdentifyCluster{
			Provider: "cp", Cluster: rapid.SampledFrom([]string{"k", "l"}).Draw(t, "cluster"),
			Uid: rapid.SampledFrom([]string{"1", "2"}).Draw(t, "uid"), MoveClouds: rapid.Bool().Draw(t, "move"),
			UserCredential: fsmpb.UserCredential(rapid.Int32Range(0, 2).Draw(t, "credential")),
		}
	case "put":
		return &fsmpb.PutObject{Object: drawCloudObject(t, project, cloud, reference), Replace: oneIn(t, 4, "replace")}
	case "delete":
		return &fsmpb.DeleteObject{Object: drawCloudObject(t, project, cloud, reference)}
	case "act":
		return &fsmpb.ActOnCloud{
			Project: project,
			Cloud:   cloud,
			Action: fsmpb.ActOnCloud_Action(
				rapid.SampledFrom([]int32{1, 2, 1, 2, 3, 5, 4, 0}).Draw(t, "action")),
			KeepNamespace:   oneIn(t, 4, "keep"),
			DeleteNamespace: oneIn(t, 4, "delete volumes"),
		}
	case "key":
		g := generation - uint64(rapid.SampledFrom([]int{0, 0, 0, 1}).Draw(t, "late"))
		c := &fsmpb.InstallCloudKey{Project: project, Cloud: cloud, Generation: g, Key: testCloudKey(g)}
		c.Key.Sealed = ciphertextUnder(1, fmt.Sprint("key ", g, rapid.IntRange(0, 1).Draw(t, "leader")))
		if row != nil {
			c.Requests = append(c.Requests, nextRequest(row))
		}
		return c
	case "request":
		x := nextRequest(row)
		x.Project = project
		x.Cloud = cloud
		x.Reference = reference
		x.Round -= uint64(rapid.SampledFrom([]int{0, 0, 0, 1}).Draw(t, "late"))
		return &fsmpb.RequestCertificates{Requests: []*fsmpb.CertificateRequest{x}}
	case "disclose":
		return &fsmpb.DiscloseKubeconfig{
			Project: project, Cloud: cloud, Generation: generation, References: []string{reference},
		}
	}
	return observations(drawSeen(t, row, project, cloud, reference))
}

func drawSeen(t *rapid.T, row *fsmpb.Certificate, project, cloud, reference string) *fsmpb.CertificateObservation {
	o := &fsmpb.CertificateObservation{
		Kind: fsmpb.CertificateObservation_Kind(
			rapid.SampledFrom([]int32{1, 2, 3, 4, 4, 4, 5, 6, 7, 8, 8, 9, 9, 10, 11, 0}).Draw(t, "seen")),
		Project:         project,
		Cloud:           cloud,
		Reference:       reference,
		Generation:      row.GetGeneration(),
		Round:           row.GetRound(),
		RequestUid:      "uid",
		Revision:        row.GetWanted(),
		Code:            rapid.SampledFrom([]string{"", "w", CodeStuck}).Draw(t, "code"),
		Pem:             fmt.Sprintf("pem %d %d %s", row.GetGeneration(), row.GetRound(), reference),
		Serial:          "1",
		NotBeforeWallMs: 1,
		NotAfterWallMs:  10,
	}
	switch {
	case oneIn(t, 8, "generation"):
		o.Generation += rapid.SampledFrom([]uint64{1, ^uint64(0)}).Draw(t, "other")
		o.Pem = fmt.Sprint("pem of generation ", o.GetGeneration())
	case oneIn(t, 8, "round"):
		o.Round += rapid.SampledFrom([]uint64{1, ^uint64(0)}).Draw(t, "other")
		o.Pem = "pem of another round"
	case oneIn(t, 8, "uid"):
		o.RequestUid = rapid.SampledFrom([]string{"", "other"}).Draw(t, "uid")
	}
	return o
}

func drawCloudObject(t *rapid.T, project, cloud, reference string) *fsmpb.Object {
	o := rapid.SampledFrom([]*fsmpb.Object{
		testProject(project), testProvider("cp"), testCluster("cp", "k"), testCloud(project, cloud),
		testCloud(project, cloud),
		testReference(project, cloud, reference), testReference(project, cloud, reference),
		testPermission(project, cloud, "u", "ns"),
		testQuota(project, cloud, "w"), testKeyValues(project, cloud, "w"),
	}).Draw(t, "object")
	if oneIn(t, 4, "of EMCO") {
		o = rapid.SampledFrom(append(storedOnly("w"), testAdminCloud(project, cloud), testCluster("cp", "l"))).
			Draw(t, "object")
	}
	if r := o.GetReference(); r != nil && oneIn(t, 3, "cluster") {
		r.Cluster = "l"
	}
	if oneIn(t, 4, "key") {
		o.CreatedWith = "1"
	}
	if c := o.GetCloud(); c != nil && oneIn(t, 3, "other") {
		c.Metadata.Description = "other"
		c.KeepNamespace = rapid.Bool().Draw(t, "keep")
	}
	return o
}
