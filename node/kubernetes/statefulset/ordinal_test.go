package statefulset

import (
	"testing"

	"github.com/stretchr/testify/require"
	apps "k8s.io/api/apps/v1"
	"k8s.io/client-go/rest"
)

func TestOrdinalComesFromThePodName(t *testing.T) {
	t.Parallel()
	w, err := New(Config{Kubernetes: &rest.Config{Host: "https://127.0.0.1:1"}, Namespace: "default", Name: "ks"})
	require.NoError(t, err)
	for name, want := range map[string]int{
		"ks-0": 0, "ks-12": 12, "ks": -1, "ks-": -1, "ks-01": -1, "ks--1": -1, "ks-a": -1, "other-0": -1, "ks-1-0": -1,
	} {
		i, ok := w.Ordinal(name)
		require.Equal(t, want >= 0, ok, name)
		if ok {
			require.Equal(t, want, i)
		}
	}
}

func TestReplicasDefaultToOne(t *testing.T) {
	t.Parallel()
	require.Equal(t, 1, replicas(&apps.StatefulSet{}), "as the API defaults them")
}
