//go:build integration

package deploy

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func TestRemovingThePlainManifestsKeepsSecretsAndVolumes(t *testing.T) {
	t.Parallel()
	installed, _ := kustomized(t, "kustomize")
	require.Equal(t, map[string]string{
		"kustomize.toolkit.fluxcd.io/prune": "disabled",
		"argocd.argoproj.io/sync-options":   "Prune=false,Delete=false",
	}, only[corev1.Namespace](t, installed, "Namespace").Annotations)

	removed, _ := kustomized(t, "uninstall")
	isNamespace := func(o unstructured.Unstructured) bool { return o.GetKind() == "Namespace" }
	require.ElementsMatch(t, slices.DeleteFunc(installed, isNamespace), removed)
	for _, o := range removed {
		require.NotContains(t, []string{"Secret", "PersistentVolumeClaim", "PersistentVolume"}, o.GetKind())
	}
	retention := only[appsv1.StatefulSet](t, removed, "StatefulSet").Spec.PersistentVolumeClaimRetentionPolicy
	require.Equal(t, appsv1.RetainPersistentVolumeClaimRetentionPolicyType, retention.WhenDeleted)
}
