//go:build integration

package scenarios

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	rbac "k8s.io/api/rbac/v1"
)

const appliedByRsync = "testdata/emco/applied.yaml"

// kubeObject has the compared fields of all kinds.
type kubeObject struct {
	Kind     string
	Metadata struct {
		Name, Namespace, UID, DeletionTimestamp string
		Labels                                  map[string]string
	}
	Spec, Data, Rules any
	RoleRef           rbac.RoleRef
	Subjects          []rbac.Subject
}

// requireImportKeepsAccess compares an imported cloud with what EMCO left in the cluster.
func (d *cloudTest) requireImportKeepsAccess() {
	t := d.t
	admin := d.kubernetes[0].AdminKubeconfig
	get := func(args ...string) []kubeObject {
		var list struct{ Items []kubeObject }
		require.NoError(t,
			json.Unmarshal([]byte(d.mustKubectl(admin, append([]string{"get", "-o", "json"}, args...)...)), &list))
		return list.Items
	}
	d.mustKubectl(admin, "apply", "--server-side", "-f", appliedByRsync)
	before := get("-f", appliedByRsync)

	var out bytes.Buffer
	require.NoError(t, d.Execute(t.Context(), []string{
		"clouds", "import-emco", "--server", playEMCO(t, readText(t, admin)), "--to", strings.Join(d.APIs(), ","),
		"--token-file", d.AdminToken(),
	}, &out, &out), &out)
	t.Log(&out)
	require.Empty(t, ownObjectsIn(t, d.kubernetes[0]))
	d.must("clouds", "instantiate", "shop", "web", "--wait")

	file := d.kubeconfig("web", "eu")
	user := d.whoami(file)
	require.Regexp(t, "^alice:[0-9a-f]{16}$", user)
	require.Equal(t, "web", d.mustKubectl(file, "config", "view", "--minify", "-o", "jsonpath={..namespace}"))
	ours := get("resourcequotas,roles,rolebindings,clusterroles,clusterrolebindings", "-A", "-l", labelOfCluster)
	require.ElementsMatch(t, effects(t, before[2:], "alice"), effects(t, ours, user))
	for _, namespace := range []string{"web", "kube-public", "default"} {
		rights := func(kubeconfig string, as ...string) []string {
			return slices.Sorted(strings.Lines(d.mustKubectl(kubeconfig,
				append([]string{"auth", "can-i", "--list", "-n", namespace}, as...)...)))
		}
		require.Equal(t, rights(admin, "--as", "alice"), rights(file), namespace)
	}
	during := get("-f", appliedByRsync)
	delete(during[0].Metadata.Labels, labelOfCluster)
	require.Equal(t, before, during, "only the namespace has one more label")

	d.must("clouds", "terminate", "shop", "web", "--wait")
	require.Equal(t, before, get("-f", appliedByRsync))
}

// effects describes objects without their names. A binding has the rules of its role, and must be
// for the user only.
func effects(t *testing.T, objects []kubeObject, user string) (list []string) {
	t.Helper()
	for _, o := range objects {
		if o.RoleRef.Name != "" {
			require.Equal(t, []rbac.Subject{{Kind: rbac.UserKind, APIGroup: rbac.GroupName, Name: user}}, o.Subjects)
			i := slices.IndexFunc(objects, func(role kubeObject) bool {
				return role.Kind == o.RoleRef.Kind && role.Metadata.Name == o.RoleRef.Name
			})
			require.NotEqual(t, -1, i, o.RoleRef)
			o.Rules = objects[i].Rules
		}
		list = append(list, fmt.Sprintln(o.Kind, o.Metadata.Namespace, o.Spec, o.Rules))
	}
	return list
}

func playEMCO(t *testing.T, kubeconfig string) (address string) {
	t.Helper()
	var answers map[string]json.RawMessage
	require.NoError(t,
		json.Unmarshal([]byte(readText(t, "../../../client/internal/emco/testdata/answers.json")), &answers))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := answers[r.URL.Path]
		if r.Header.Get("Accept") == "application/octet-stream" {
			answer = []byte(kubeconfig)
		}
		if answer == nil {
			w.WriteHeader(http.StatusBadRequest) // as for a cloud without references
		}
		_, _ = w.Write(answer)
	}))
	t.Cleanup(server.Close)
	return server.URL
}
