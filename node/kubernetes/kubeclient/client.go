// Package kubeclient provides typed clients for the Kubernetes resources that Keysteward uses, on
// top of client-go's REST client. The typed clients of client-go are avoided, because they register
// the types of every API group, which makes the program over a fifth larger. Every validator pod
// runs that program. The figures are in ../DESIGN.md.
package kubeclient

import (
	"net/http"

	apps "k8s.io/api/apps/v1"
	authentication "k8s.io/api/authentication/v1"
	authorization "k8s.io/api/authorization/v1"
	certificates "k8s.io/api/certificates/v1"
	core "k8s.io/api/core/v1"
	rbac "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/rest"
)

var (
	scheme     = newScheme()
	codecs     = serializer.NewCodecFactory(scheme)
	parameters = runtime.NewParameterCodec(scheme)
)

func newScheme() *runtime.Scheme {
	scheme := runtime.NewScheme()
	// The API server's error objects have this version.
	metav1.AddToGroupVersion(scheme, schema.GroupVersion{Version: "v1"})
	for _, add := range []func(*runtime.Scheme) error{
		apps.AddToScheme, authentication.AddToScheme, authorization.AddToScheme,
		certificates.AddToScheme, core.AddToScheme, rbac.AddToScheme,
	} {
		utilruntime.Must(add(scheme))
	}
	return scheme
}

// connect creates a client of one API group. If httpClient is nil, it creates the HTTP client from
// the configuration.
func connect(from *rest.Config, httpClient *http.Client, version schema.GroupVersion) (rest.Interface, error) {
	config := *from
	config.GroupVersion = &version
	config.APIPath = "/apis"
	if version.Group == core.GroupName {
		config.APIPath = "/api"
	}
	config.NegotiatedSerializer = rest.CodecFactoryForGeneratedClient(scheme, codecs).WithoutConversion()
	if config.UserAgent == "" {
		config.UserAgent = rest.DefaultKubernetesUserAgent()
	}
	if httpClient == nil {
		var err error
		httpClient, err = rest.HTTPClientFor(&config)
		if err != nil {
			return nil, err
		}
	}
	return rest.RESTClientForConfigAndClient(&config, httpClient)
}
