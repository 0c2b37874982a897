//go:build integration

package statefulset

import (
	"bytes"
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	apps "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	client "k8s.io/client-go/kubernetes/typed/apps/v1"
	"k8s.io/client-go/rest"

	"github.com/keysteward/keysteward/node/kubernetes"
	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
	"github.com/keysteward/keysteward/node/test/logtest"
)

const (
	namespace = "default"
	patience  = time.Minute
)

func watching(t *testing.T, config *rest.Config, name string) (*Watcher, *logtest.Log) {
	t.Helper()
	j := &logtest.Log{}
	w, err := New(Config{
		Kubernetes: config,
		Namespace:  namespace,
		Name:       name,
		Logger:     slog.New(slog.NewTextHandler(j, nil)),
	})
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- w.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		require.NoError(t, <-done)
	})
	return w, j
}

func requireWanted(t *testing.T, w *Watcher, want int) {
	t.Helper()
	require.Eventually(t, func() bool {
		n, err := w.Wanted(t.Context())
		if want < 0 {
			return err != nil
		}
		return err == nil && n == want
	}, patience, 5*time.Millisecond, "%d replicas", want)
}

func TestReplicasAreWatched(t *testing.T) {
	t.Parallel()
	kube := kubetest.Start(t)
	sets, err := client.NewForConfig(kube.Admin)
	require.NoError(t, err)
	ours := sets.StatefulSets(namespace)
	rights := func(name string) rbacv1.PolicyRule {
		return rbacv1.PolicyRule{
			APIGroups:     []string{"apps"},
			Resources:     []string{"statefulsets"},
			ResourceNames: []string{name},
			Verbs:         []string{"get", "list", "watch"},
		}
	}
	config, err := kubernetes.Config(kube.UserKubeconfig("member", rights("ks")), nil)
	require.NoError(t, err)
	w, j := watching(t, config, "ks")
	none, _ := watching(t, config, "other") // without permission
	_, err = w.Wanted(t.Context())
	require.ErrorIs(t, err, ErrUnknown)
	_, err = w.Confirmed(t.Context())
	require.ErrorIs(t, err, ErrUnknown)

	three := int32(3)
	labels := map[string]string{"app": "ks"}
	set := &apps.StatefulSet{
		ObjectMeta: metav1.ObjectMeta{Name: "ks"},
		Spec: apps.StatefulSetSpec{
			Replicas: &three, ServiceName: "ks", Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: v1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels},
				Spec:       v1.PodSpec{Containers: []v1.Container{{Name: "c", Image: "none"}}},
			},
		},
	}
	_, err = ours.Create(t.Context(), set, metav1.CreateOptions{})
	require.NoError(t, err)
	requireWanted(t, w, 3)
	scale := func(n int32) {
		s, err := ours.GetScale(t.Context(), "ks", metav1.GetOptions{})
		require.NoError(t, err)
		s.Spec.Replicas = n
		_, err = ours.UpdateScale(t.Context(), "ks", s, metav1.UpdateOptions{})
		require.NoError(t, err)
	}
	scale(5)
	requireWanted(t, w, 5)
	n, err := w.Confirmed(t.Context())
	require.NoError(t, err)
	require.Equal(t, 5, n)

	set, err = ours.Get(t.Context(), "ks", metav1.GetOptions{})
	require.NoError(t, err)
	set.Spec.Ordinals = &apps.StatefulSetOrdinals{Start: 10}
	_, err = ours.Update(t.Context(), set, metav1.UpdateOptions{})
	require.NoError(t, err)
	require.Eventually(t, func() bool { _, err := w.Confirmed(t.Context()); return err == nil },
		patience, 5*time.Millisecond)
	for name, excess := range map[string]bool{
		"ks-0":  true,
		"ks-9":  true,
		"ks-10": false,
		"ks-14": false,
		"ks-15": true,
	} {
		i, ok := w.Ordinal(name)
		require.True(t, ok)
		require.Equal(t, excess, i >= n, name)
	}

	kube.Stop()
	_, err = w.Confirmed(t.Context())
	require.ErrorIs(t, err, ErrUnknown)
	requireWanted(t, w, 5) // the last known value
	require.Eventually(t, func() bool { return bytes.Contains([]byte(j.String()), []byte("replica count unknown")) },
		patience, 5*time.Millisecond)
	kube.Restart()
	scale(4)
	requireWanted(t, w, 4)
	require.NoError(t, ours.Delete(t.Context(), "ks", metav1.DeleteOptions{}))
	requireWanted(t, w, -1)
	_, err = none.Wanted(t.Context())
	require.ErrorIs(t, err, ErrUnknown)
}
