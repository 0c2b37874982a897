//go:build integration

package deploy

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestRemovingThePlainManifestsKeepsSecretsAndVolumes(t *testing.T) {
	t.Parallel()
	removed, _ := kustomized(t, "kustomize")
	for _, o := range removed {
		require.NotContains(
			t,
			[]string{"Namespace", "Secret", "PersistentVolumeClaim", "PersistentVolume"},
			o.GetKind(),
		)
	}
	retention := only[appsv1.StatefulSet](t, removed, "StatefulSet").Spec.PersistentVolumeClaimRetentionPolicy
	require.Equal(t, appsv1.RetainPersistentVolumeClaimRetentionPolicyType, retention.WhenDeleted)
}

func TestNamespacesAreNotPruned(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"kustomize/namespace.yaml", "validators/base/namespace.yaml"} {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		require.Equal(t, map[string]string{
			"kustomize.toolkit.fluxcd.io/prune": "disabled",
			"argocd.argoproj.io/sync-options":   "Prune=false,Delete=false",
		}, only[corev1.Namespace](t, parse(t, string(text)), "Namespace").Annotations, file)
	}
}

// testSharedAccount removes the release of validators that has created the service account.
func (a *api) testSharedAccount(t *testing.T) {
	t.Helper()
	r := release{api: a, namespace: "shared-account"}
	install := func(verb, name string) {
		r.output(
			t,
			verb,
			name,
			"validators/chart",
			"--create-namespace",
			"--set",
			poolValues+",network=hoodi,image=own",
		)
	}
	account := func() string {
		found, err := a.admin.CoreV1().ServiceAccounts(r.namespace).Get(t.Context(), "validator", metav1.GetOptions{})
		require.NoError(t, err)
		return string(found.UID)
	}
	install("install", "first")
	before := account()
	install("upgrade", "first")
	r.output(t, "uninstall", "first")
	install("install", "second")
	install("install", "first")
	require.Equal(t, before, account(), "the pods' tokens are bound to the UID")
}
