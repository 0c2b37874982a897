//go:build integration

package deploy

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/keysteward/keysteward/node/test/programs"
)

func TestRenewalMayChangeOnlySecretsOfTheJob(t *testing.T) {
	t.Parallel()
	for values, want := range map[string][]string{
		"renewal=null":                       {"keysteward-admin", "keysteward-api-tls", "keysteward-raft-tls"},
		"initJob.admin=":                     {"keysteward-api-tls", "keysteward-raft-tls"},
		"secrets.apiTls=keysteward-api-tls":  {"keysteward-raft-tls"},
		"secrets.apiTls=a,secrets.raftTls=b": nil,
		"certManager.enabled=true":           nil,
		"initJob.enabled=false":              nil,
		"renewal.enabled=false":              nil,
	} {
		objects, _ := rendered(t, "--set", values)
		var changeable []string
		for _, role := range of[rbacv1.Role](t, objects, "Role") {
			if role.Name != "keysteward-renew" {
				continue
			}
			for _, rule := range role.Rules {
				require.NotEmpty(t, rule.ResourceNames, values)
				require.NotContains(t, rule.ResourceNames, "keysteward-kek", values)
				require.Subset(t, []string{"get", "patch"}, rule.Verbs, values)
				if slices.Contains(rule.Verbs, "patch") {
					changeable = append(changeable, rule.ResourceNames...)
				}
			}
		}
		require.Equal(t, want, changeable, values)
		require.Len(t, of[batchv1.CronJob](t, objects, "CronJob"), min(1, len(want)), values)
	}
}

func TestScheduleOfTheRenewalFollowsTheLifetimes(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{
		"replicas=3": "17 * * * *", "initJob.lifetime=10m": "* * * * *", "initJob.adminLifetime=2h": "* * * * *",
		"renewal.schedule=@daily": "@daily",
	} {
		objects, _ := rendered(t, "--set", values)
		require.Equal(t, want, only[batchv1.CronJob](t, objects, "CronJob").Spec.Schedule, values)
	}
}

func TestNodesGetNoKeyOfACAOrOfTheAdmin(t *testing.T) {
	t.Parallel()
	objects, _ := rendered(t)
	var mounted []string
	for _, volume := range templates(t, objects)["StatefulSet/keysteward"].Spec.Volumes {
		if volume.Secret == nil {
			continue
		}
		parts := []string{volume.Secret.SecretName}
		for _, item := range volume.Secret.Items {
			parts = append(parts, item.Key)
		}
		mounted = append(mounted, strings.Join(parts, " "))
	}
	require.ElementsMatch(t,
		[]string{"keysteward-api-tls", "keysteward-raft-tls", "keysteward-kek", "keysteward-admin tls.crt"}, mounted)
}

// testRenewal runs the program with the arguments and permissions of the CronJob.
func (a *api) testRenewal(t *testing.T, objects []unstructured.Unstructured, initArgs []string) {
	t.Helper()
	program := programs.Path(t, "keysteward")
	require.NoError(t, a.admin.CoreV1().Secrets(namespace).Delete(t.Context(),
		"keysteward-admin", metav1.DeleteOptions{}))
	out, err := run(t, nil, program, slices.Concat(initArgs, []string{"--admin-lifetime=1s"})...)
	require.NoError(t, err, out)
	before := a.secrets(t)

	args := templates(t, objects)["CronJob/keysteward-renew"].Spec.Containers[0].Args
	args = append(args, "--kubernetes="+a.accountKubeconfig(t, namespace, "keysteward-renew"))
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		out, err := run(t, nil, program, args...)
		require.NoError(c, err, out)
		require.Contains(c, out, "renewed keysteward-admin")
	}, patience, tick)
	after := a.secrets(t)
	for _, field := range []string{"tls.crt", "tls.key"} {
		require.NotEqual(t, before["keysteward-admin"][field], after["keysteward-admin"][field])
		before["keysteward-admin"][field] = after["keysteward-admin"][field]
	}
	require.Equal(t, before, after, "nothing else changes")
}
