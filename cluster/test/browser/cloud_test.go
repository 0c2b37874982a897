//go:build integration

package browser

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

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
