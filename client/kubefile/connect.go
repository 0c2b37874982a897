package kubefile

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
)

// Locate finds the first file in paths that defines the given context. It returns the file's absolute path and the context's
// name. As with kubectl, an empty context means the current-context of the first file that sets one.
func Locate(paths []string, context string) (path, name string, err error) {
	fileOf := map[string]string{}
	for _, path := range paths {
		config, err := readWrapped(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return "", "", fmt.Errorf("read kubeconfig %s: %w", path, err)
		}
		context = cmp.Or(context, config.CurrentContext)
		for name := range config.Contexts {
			fileOf[name] = cmp.Or(fileOf[name], path)
		}
	}
	if fileOf[context] == "" {
		missing := "no current context"
		if context != "" {
			missing = fmt.Sprintf("no context %q", context)
		}
		return "", "", fmt.Errorf("%s in %s: choose one with --kubeconfig and --kube-context", missing, strings.Join(paths, ", "))
	}
	path, err = filepath.Abs(fileOf[context])
	return path, context, err
}

// ClientConfig builds a REST client configuration from a kubeconfig that [Flatten] returned. If the kubeconfig names an exec
// plugin, the client runs it.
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
	return config, nil
}
