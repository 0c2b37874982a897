//go:build integration

package browser

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/node/test/programs"
)

const gatewayClass = `{apiVersion: gateway.networking.k8s.io/v1, kind: GatewayClass, metadata: {name: traefik},
  spec: {controllerName: traefik.io/gateway-controller}}`

// installGatewayAPI gives Kubernetes what the page's reader has before step 1.
func (in *installation) installGatewayAPI() {
	writeFile(in.t, in.operator.home, "class.yaml", gatewayClass)
	in.run(fmt.Sprintf("kubectl apply --server-side -f %q", programs.Path(in.t, "gateway-api")+"/"))
	in.run("kubectl wait --for=condition=Established --timeout=60s crd --all")
	in.run("kubectl apply -f class.yaml")
	in.edit("cluster/deploy/company/gateway.yaml", "port: 443", fmt.Sprint("port: ", in.public.Port()))
}

// startTraefik runs the Gateway's controller, which learns all else from Kubernetes. It gets the
// pods' names from the files of a pod.
func (in *installation) startTraefik() {
	t := in.t
	traefik := exec.CommandContext(t.Context(), "unshare", "--map-root-user", "--mount", "sh",
		"-c", enterContainer, "sh",
		programs.Path(t, "traefik"), "--global.checkNewVersion=false", "--global.sendAnonymousUsage=false",
		"--entryPoints.websecure.address="+in.public.String(),
		"--providers.kubernetesGateway", "--providers.providersThrottleDuration=10ms")
	traefik.Dir = in.machine.writeFiles(&corev1.PodSpec{
		ServiceAccountName: release,
		Containers:         []corev1.Container{{}},
	})
	traefik.Env = []string{"KUBECONFIG=" + filepath.Join(in.operator.home, ".kube/config")}
	traefik.Stdout = t.Output()
	traefik.Stderr = traefik.Stdout
	require.NoError(t, traefik.Start())
	t.Cleanup(func() { _ = traefik.Wait() })
}

// updateEndpoints lists the running pods for the API's Service, and waits until Traefik sends
// requests only to those. It gives their names, because Kubernetes refuses loopback addresses.
func (in *installation) updateEndpoints() {
	t := in.t
	slice := &discoveryv1.EndpointSlice{
		ObjectMeta:  metav1.ObjectMeta{Name: release, Labels: map[string]string{discoveryv1.LabelServiceName: release}},
		AddressType: discoveryv1.AddressTypeFQDN,
		Ports:       []discoveryv1.EndpointPort{{Name: new("api"), Port: new(int32(8200))}},
	}
	for pod := range in.machine.running {
		slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{
			Addresses:  []string{pod + ".keysteward-peers.keysteward.svc.cluster.local"},
			Conditions: discoveryv1.EndpointConditions{Ready: new(true)},
		})
	}
	endpoints := in.machine.api.DiscoveryV1().EndpointSlices(release)
	_, err := endpoints.Create(t.Context(), slice, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		_, err = endpoints.Update(t.Context(), slice, metav1.UpdateOptions{})
	}
	require.NoError(t, err)
	// Traefik takes the pods in turn.
	probe := fmt.Sprintf("curl --fail --fail-early -sS -o /dev/null --cacert %q '%s/readyz#[1-6]'",
		in.company.caFile, in.company.url)
	require.Eventually(t, func() bool {
		_, err := in.start(probe)()
		return err == nil
	}, Patience, time.Second/2, "Traefik does not reach the members")
}
