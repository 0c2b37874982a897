//go:build integration

package browser

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
	authentication "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// writeFiles returns a folder with the files of a pod, for [enterContainer].
func (m *fakeKubelet) writeFiles(spec *corev1.PodSpec) (root string) {
	root = m.t.TempDir()
	hosts := []string{"127.0.0.1 localhost\n"}
	for pod, address := range m.addresses {
		hosts = append(hosts, fmt.Sprintf("%s %s.keysteward-peers.keysteward.svc.cluster.local\n", address, pod))
	}
	writeFile(m.t, root, "hosts", strings.Join(hosts, ""))
	writeFile(m.t, root, "nsswitch.conf", "hosts: files\n")

	folders := map[string]map[string]string{
		"/var/run/secrets/kubernetes.io/serviceaccount": m.account(spec.ServiceAccountName),
	}
	for _, mount := range spec.Containers[0].VolumeMounts {
		if i := slices.IndexFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == mount.Name }); i >= 0 {
			folders[mount.MountPath] = m.volume(&spec.Volumes[i])
		}
	}
	for folder, files := range folders {
		for name, text := range files {
			writeFile(m.t, root, filepath.Join(folder, name), text)
		}
	}
	return root
}

func (m *fakeKubelet) account(name string) map[string]string {
	request, err := m.api.CoreV1().ServiceAccounts(release).CreateToken(m.t.Context(), name,
		&authentication.TokenRequest{}, metav1.CreateOptions{})
	require.NoError(m.t, err)
	return map[string]string{"token": request.Status.Token, "namespace": release, "ca.crt": string(m.admin.CAData)}
}

func (m *fakeKubelet) volume(v *corev1.Volume) map[string]string {
	switch {
	case v.ConfigMap != nil:
		return m.configMap(v.ConfigMap.Name)
	case v.Secret == nil:
		return nil
	case len(v.Secret.Items) == 0:
		return m.secret(v.Secret.SecretName)
	}
	files := map[string]string{}
	for _, item := range v.Secret.Items {
		files[item.Path] = m.secret(v.Secret.SecretName)[item.Key]
	}
	return files
}

func (m *fakeKubelet) secret(name string) map[string]string {
	secret, err := m.api.CoreV1().Secrets(release).Get(m.t.Context(), name, metav1.GetOptions{})
	require.NoError(m.t, err)
	files := map[string]string{}
	for key, data := range secret.Data {
		files[key] = string(data)
	}
	return files
}

func (m *fakeKubelet) configMap(name string) map[string]string {
	found, err := m.api.CoreV1().ConfigMaps(release).Get(m.t.Context(), name, metav1.GetOptions{})
	require.NoError(m.t, err)
	return found.Data
}
