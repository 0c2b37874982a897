//go:build integration

package deploy

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// permissionsOf returns the rules of a Role as "RESOURCE:VERB,VERB", without repetitions.
func permissionsOf(t *testing.T, objects []unstructured.Unstructured, name string) string {
	t.Helper()
	var permissions []string
	for _, role := range of[rbacv1.Role](t, objects, "Role") {
		if role.Name != name {
			continue
		}
		for _, rule := range role.Rules {
			if !slices.Equal(rule.Verbs, []string{"create"}) {
				require.NotEmpty(t, rule.ResourceNames, "a rule of %s covers all objects", name)
			}
			permissions = append(permissions, rule.Resources[0]+":"+strings.Join(rule.Verbs, ","))
		}
	}
	slices.Sort(permissions)
	return strings.Join(slices.Compact(permissions), " ")
}

func TestJobsMayDoOnlyWhatTheirWorkNeeds(t *testing.T) {
	t.Parallel()
	const (
		gateway    = "backendTLSPolicy.enabled=true,"
		withoutKEK = "withoutKek=true,extraSeal={kms:unix:///kms}"

		creates      = "secrets:create secrets:get"
		renews       = "secrets:get secrets:get,patch"
		copies       = "configmaps:get,patch secrets:get"
		alsoCopies   = "configmaps:get,patch "
		withoutRules = ""
	)
	for values, want := range map[string]struct{ init, renew string }{
		"replicas=3":           {creates, renews},
		withoutKEK:             {creates, renews},
		gateway + "replicas=3": {alsoCopies + creates, alsoCopies + renews},

		"initJob.enabled=false":                      {withoutRules, withoutRules},
		gateway + "initJob.enabled=false":            {copies, copies},
		gateway + "backendTLSPolicy.caConfigMap=own": {creates, renews},

		"certManager.enabled=true":                         {creates, withoutRules},
		gateway + "certManager.enabled=true," + withoutKEK: {copies, copies},
		gateway + "secrets.apiTls=a,secrets.raftTls=b":     {alsoCopies + creates, copies},
	} {
		objects, _ := rendered(t, "--set", values)
		require.Equal(t, want.init, permissionsOf(t, objects, "keysteward-init"), values)
		require.Equal(t, want.renew, permissionsOf(t, objects, "keysteward-renew"), values)
	}
}

func TestCACopyJobCreatesNoOtherSecrets(t *testing.T) {
	t.Parallel()
	objects, _ := rendered(t, "--set", "backendTLSPolicy.enabled=true,initJob.enabled=false")
	args := templates(t, objects)[job(t, objects)].Spec.Containers[0].Args
	require.Contains(t, args, "--copy-ca-to=keysteward-api-ca")
	require.NotRegexp(t, "--kek|--api-tls|--admin", strings.Join(args, " "))
}
