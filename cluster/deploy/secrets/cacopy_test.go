package secrets

import (
	"context"
	"io"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	core "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/kubernetes/typed/core/v1/fake"
)

type fakeConfigMaps struct{ core.ConfigMapInterface }

func (f fakeConfigMaps) Patch(
	ctx context.Context, name string, kind types.PatchType, patch []byte, options metav1.PatchOptions,
) (*corev1.ConfigMap, error) {
	return f.ConfigMapInterface.Patch(ctx, name, kind, patch, options)
}

func TestCACopyHasOnlyCertificatesAndIsNeverEmptied(t *testing.T) {
	t.Parallel()
	api, secrets := namespace()
	group := fake.FakeCoreV1{Fake: &api.Fake}
	configMaps := fakeConfigMaps{group.ConfigMaps("ns")}
	update := func() error {
		return CACopy{Secret: "ks-api-tls", ConfigMap: "ca"}.Update(t.Context(), secrets, configMaps, io.Discard)
	}
	empty := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "ca"}}
	_, err := configMaps.Create(t.Context(), empty, metav1.CreateOptions{})
	require.NoError(t, err)
	require.ErrorIs(t, update(), ErrMissing)

	_, err = ensure(t, secrets, plan())
	require.NoError(t, err)
	secret := all(t, secrets)["ks-api-tls"]
	first := secret.Data[caField]
	second := all(t, secrets)["ks-raft-tls"].Data[caField]
	key := secret.Data[corev1.TLSPrivateKeyKey]
	both := slices.Concat(first, second)
	for _, step := range []struct {
		field, want []byte
		err         error
	}{
		{first, first, nil},
		{first, first, nil},
		{slices.Concat(first, key, second), both, nil},
		{key, both, ErrCertificate},
		{second, second, nil},
	} {
		secret.Data[caField] = step.field
		_, err = secrets.Update(t.Context(), &secret, metav1.UpdateOptions{})
		require.NoError(t, err)
		require.ErrorIs(t, update(), step.err)
		copied, err := configMaps.Get(t.Context(), "ca", metav1.GetOptions{})
		require.NoError(t, err)
		require.Equal(t, string(step.want), copied.Data[caField])
	}
}
