//go:build integration

package browser

import (
	"io"
	"net"
	"net/http"
	"net/netip"
	"path"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"

	"github.com/keysteward/keysteward/node/test/porttest"
)

const nodeName = "machine"

// registerNode makes the API server send port forwards to this process, as keysteward login
// --kubernetes needs them.
func (m *fakeKubelet) registerNode() {
	kubelet := porttest.NewUnstartedServer(m.t, http.HandlerFunc(m.forwardPort))
	kubelet.StartTLS()
	m.t.Cleanup(kubelet.Close)
	address := netip.MustParseAddrPort(kubelet.Listener.Addr().String())
	_, err := m.api.CoreV1().Nodes().Create(m.t.Context(), &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: nodeName},
		Status: corev1.NodeStatus{
			Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: address.Addr().String()}},
			DaemonEndpoints: corev1.NodeDaemonEndpoints{
				KubeletEndpoint: corev1.DaemonEndpoint{Port: int32(address.Port())},
			},
		},
	}, metav1.CreateOptions{})
	require.NoError(m.t, err)
}

// createPod creates the object from which the API server learns a pod's node.
func (m *fakeKubelet) createPod(name string) {
	_, err := m.api.CoreV1().Pods(release).Create(m.t.Context(), &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: corev1.PodSpec{
			NodeName:           nodeName,
			ServiceAccountName: release,
			Containers:         []corev1.Container{{Name: "c", Image: "none"}},
		},
	}, metav1.CreateOptions{})
	require.NoError(m.t, err)
}

func (m *fakeKubelet) forwardPort(w http.ResponseWriter, r *http.Request) {
	address, found := m.addresses[path.Base(r.URL.Path)]
	if _, err := httpstream.Handshake(r, w, []string{portforward.PortForwardProtocolV1Name}); err != nil || !found {
		return
	}
	tunnel := spdy.NewResponseUpgrader().UpgradeResponse(w, r,
		func(stream httpstream.Stream, replied <-chan struct{}) error {
			if stream.Headers().Get(corev1.StreamType) == corev1.StreamTypeData {
				go forwardStream(stream, replied, net.JoinHostPort(address, stream.Headers().Get(corev1.PortHeader)))
			}
			return nil
		})
	if tunnel != nil {
		<-tunnel.CloseChan()
		_ = tunnel.Close()
	}
}

func forwardStream(stream io.ReadWriteCloser, replied <-chan struct{}, address string) {
	<-replied
	defer stream.Close()
	conn, err := net.DialTimeout("tcp", address, Patience)
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(conn, stream)
		_ = conn.Close()
	}()
	_, _ = io.Copy(stream, conn)
}
