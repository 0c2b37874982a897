package kubefile

import (
	"strings"

	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
	"github.com/keysteward/keysteward/node/outside"
)

// ClientConfig builds a REST client configuration from a kubeconfig that [Flatten] returned. If the
// kubeconfig names an exec plugin, the client runs it.
func ClientConfig(flat []byte) (*rest.Config, error) {
	file, err := kubeconfig.Load(flat)
	if err != nil {
		return nil, err
	}
	cluster, user, err := kubeconfig.Current(file, "--kube-context")
	if err != nil {
		return nil, err
	}
	kubeconfig.DecodePEM(&cluster.CertificateAuthorityData, &user.ClientCertificateData, &user.ClientKeyData)
	user.Token = strings.TrimSpace(user.Token)
	config, err := clientcmd.NewDefaultClientConfig(*file, nil).ClientConfig()
	if err != nil {
		return nil, err
	}
	scheme := runtime.NewScheme()
	// The client needs these types to decode error answers.
	metav1.AddToGroupVersion(scheme, core.SchemeGroupVersion)
	config.NegotiatedSerializer = serializer.NewCodecFactory(scheme).WithoutConversion()
	config.WarningHandler = rest.NoWarnings{}
	config.UserAgent = "keysteward"
	config.QPS = -1
	config.Wrap(outside.SameServer)
	return config, nil
}
