//go:build integration

package browser

import (
	"crypto/sha256"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestPageOfACloud(t *testing.T) {
	t.Parallel()
	f, b := withData(t, "operator")
	way := func(reference string) string {
		return b.value(`document.querySelector("#reference-` + reference + ` ol").textContent`)
	}
	b.open("/ui/clouds")
	b.click("retail/cache")
	b.sees("Users and groups", "view: get on pods", markup)
	require.ElementsMatch(t, []string{
		"Created: doneApproved: doneSigned: doneStored: done",
		"Created: doneApproved: doneSigned: pendingStored: not begun",
		"Created: doneNot approved: failedSigned: not begunStored: not begun",
	}, []string{way("east"), way("edge"), way("west")})
	require.Contains(t, b.value(`fetch(document.querySelector("[download]").href).then(r => r.text())`),
		"client-key-data")

	cloud := proto.CloneOf(f.View().Cloud("retail", "cache"))
	cloud.Users = []string{"bob"}
	cloud.ClusterRoles = []*fsmpb.ClusterRoleGrant{{Name: "edit", Users: []string{"bob"}}}
	cloud.Annotations = map[string]string{"contact": markup}
	quota := &fsmpb.ClusterQuota{Project: "retail", Cloud: "cache", Metadata: &fsmpb.Metadata{Name: "q"}}
	quota.Hard = map[string]string{"pods": "20"}
	for _, put := range []*fsmpb.PutObject{
		{Object: &fsmpb.Object{Kind: &fsmpb.Object_Cloud{Cloud: cloud}}, Replace: true},
		{Object: &fsmpb.Object{Kind: &fsmpb.Object_Quota{Quota: quota}}},
	} {
		f.Must(fsmpb.NewCommand(put))
	}
	east := &fsmpb.Object{
		Kind: &fsmpb.Object_Reference{Reference: f.View().ClusterReference("retail", "cache", "east")},
	}
	f.Must(fsmpb.NewCommand(&fsmpb.DeleteObject{Object: east}))
	b.sees("5 pending changes", "User bob added", "Reference east removed")
	b.check("cloud")

	b.click("Apply changes")
	b.sees("Keep namespace cache")
	b.check("cloud-update")
	b.click("Update cloud")
	b.sees("is being updated")
	require.Contains(t, f.View().KubernetesCluster("own", "east").GetKeptNamespaces(), "cache")

	b.screen(375, "dark")
	b.click("retail/cache")
	b.sees("bob\tedit", "jane\tNone", "pods: 20", "contact: "+markup)
	b.check("cloud-phone-dark")
}

// addBob adds a user whose certificate is pending to a cloud, and applies its objects again.
func (f *fixture) addBob(name string) {
	cloud := proto.CloneOf(f.View().Cloud("retail", name))
	cloud.Users = []string{"bob"}
	f.Must(
		fsmpb.NewCommand(
			&fsmpb.PutObject{Object: &fsmpb.Object{Kind: &fsmpb.Object_Cloud{Cloud: cloud}}, Replace: true},
		),
	)
	f.act(name, fsmpb.ActOnCloud_ACTION_UPDATE)
	f.ObserveCertificate("retail", name, "east", fsmpb.CertificateObservation_KIND_APPLIED)
}

func (f *fixture) act(cloud string, action fsmpb.ActOnCloud_Action) {
	f.Must(fsmpb.NewCommand(&fsmpb.ActOnCloud{Project: "retail", Cloud: cloud, Action: action}))
}

func (b *tab) downloads() string {
	return b.value(`[...document.querySelectorAll("a[download]")]
		.map(a => [a.textContent, a.download, new URL(a.href).search].join(" ")).join("\n")`)
}

func TestDownloadsNameTheirUserAndCloud(t *testing.T) {
	t.Parallel()
	f, b := withData(t, "operator")
	const inEast = "Kubeconfig of jane for retail/cache in east kubeconfig-retail-cache-jane-east.yaml ?user=jane"
	b.open("/ui/clouds")
	b.sees("4 of 6 kubeconfigs ready")
	require.Equal(
		t,
		inEast+"\nKubeconfig of jane for retail/shop kubeconfig-retail-shop-jane.yaml ?user=jane",
		b.downloads(),
	)

	f.addBob("cache")
	b.open("/ui/clouds?q=bob")
	b.sees("4 of 9 kubeconfigs ready")
	require.Empty(t, b.downloads(), "a search for bob offers no key of jane")
	b.click("Kubeconfigs")
	b.sees("Users and groups")
	require.Equal(t, inEast, b.downloads(), "bob's pending certificate hides no other link")
}

func TestProjectSeesThatItsClusterIsDown(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addClouds(t)
	f.act("cache", fsmpb.ActOnCloud_ACTION_TERMINATE)
	f.Must(fsmpb.NewCommand(&fsmpb.ObserveCluster{
		Provider: "own", Cluster: "east", Health: &fsmpb.ClusterHealth{Code: "unreachable"},
	}))
	token, _ := access.NewToken()
	hash := sha256.Sum256([]byte(token))
	f.Must(fsmpb.NewCommand(&fsmpb.CreateToken{
		Token: &fsmpb.Token{Name: "lead", Role: "operator", Projects: []string{"retail"}, Sha256: hash[:]},
	}))
	b := newTab(t, f.url)
	b.signIn(token)
	b.open("/ui/overview")
	b.sees("Kubernetes cluster own/east is not usable")
	require.NotContains(t, b.text(), "All is well")
}

func TestPageSaysWhatBecameOfTheNamespace(t *testing.T) {
	t.Parallel()
	f, b := withData(t, "operator")
	references := []string{"east", "edge", "west"}
	f.act("shop", fsmpb.ActOnCloud_ACTION_UPDATE)
	for _, reference := range references {
		f.ObserveCertificate("retail", "shop", reference, fsmpb.CertificateObservation_KIND_WAITING,
			func(o *fsmpb.CertificateObservation) { o.Code, o.Detail = "namespace-not-owned", "nothing is applied" })
	}
	b.open("/ui/clouds?open=retail/shop")
	b.sees("Blocked", "The namespace is not this project's")
	require.NotContains(t, b.text(), "Applying")

	f.act("shop", fsmpb.ActOnCloud_ACTION_TERMINATE)
	for i, outcome := range []func(*fsmpb.CertificateObservation){
		func(o *fsmpb.CertificateObservation) {
			o.NamespaceOutcome = fsmpb.NamespaceOutcome_NAMESPACE_OUTCOME_DELETED
		},
		func(o *fsmpb.CertificateObservation) {
			o.NamespaceOutcome = fsmpb.NamespaceOutcome_NAMESPACE_OUTCOME_NOT_OWNED
		},
		func(o *fsmpb.CertificateObservation) { o.Remarks = []string{"namespace shop was kept"} },
	} {
		f.ObserveCertificate("retail", "shop", references[i], fsmpb.CertificateObservation_KIND_REMOVED, outcome)
	}
	b.sees("Namespace shop was deleted", "Namespace shop was not deleted, because", "Namespace shop was kept")
	require.NotContains(t, b.text(), "volume claims")
}

func TestRefusedDialogKeepsTheChoice(t *testing.T) {
	t.Parallel()
	f, b := withData(t, "operator")
	leave := func(name string) {
		reference := &fsmpb.Object_Reference{Reference: f.View().ClusterReference("retail", "shop", name)}
		f.Must(fsmpb.NewCommand(&fsmpb.DeleteObject{Object: &fsmpb.Object{Kind: reference}}))
	}
	leave("east")
	b.open("/actions/update?object=retail/shop")
	b.clickOn(`document.querySelector("[value=confirmed]")`)
	b.clickOn(`document.querySelector("[name=name]")`)
	b.press("shop")
	leave("west")
	b.offline.Store(true) // The refusal is a failed request.
	b.click("Update and delete")
	b.sees("the state changed while the dialog was open")
	require.Equal(t, "confirmed", b.value(`document.querySelector("[name=choice]:checked").value`))
}
