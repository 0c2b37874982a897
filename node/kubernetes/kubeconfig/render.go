package kubeconfig

import (
	"errors"
	"fmt"
	"io"
	"log/slog"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// ErrRender is wrapped by errors of [Render] and [RenderExec].
var ErrRender = errors.New("cannot create a kubeconfig")

// Entry describes one Kubernetes cluster in a user's kubeconfig. A logical cloud has one entry per
// cluster reference, which is its named link to a registered cluster.
type Entry struct {
	// Reference is the name of the cluster reference. The kubeconfig uses it as the name of the
	// cluster.
	Reference string
	// Cluster has the Kubernetes cluster's connection details that are not secret, such as its URL
	// and CA.
	Cluster Public
	// Certificate and Key are the user's credentials, in PEM. [RenderExec] needs neither.
	Certificate []byte
	Key         []byte `json:"-"`
	// Token replaces Certificate and Key in a cluster that signs no certificates.
	Token string `json:"-"`
}

// LogValue redacts everything but the reference.
func (e Entry) LogValue() slog.Value { return slog.StringValue(fmt.Sprint(e)) }

// Format redacts everything but the reference, for every verb.
func (e Entry) Format(f fmt.State, _ rune) {
	_, _ = io.WriteString(f, "entry "+e.Reference+" [key redacted]")
}

// Render returns a kubeconfig for a user of a logical cloud, with credentials for each of the
// cloud's cluster references. Each cluster entry is named after its reference. Each context is
// named "<user>@<reference>" and uses the given namespace. The first context is the current one. If
// there is a single reference, the user entry is named after the user. Otherwise each context has
// its own user entry with the same name as the context. The result is deterministic.
//
// Errors wrap [ErrRender]. Render fails if there are no entries, if a reference occurs twice, if a
// certificate or key is empty, if a key does not match its certificate, or if clientcmd rejects the
// result.
func Render(user, namespace string, entries []Entry) ([]byte, error) {
	return render(user, namespace, entries, func(e Entry) (*clientcmdapi.AuthInfo, error) {
		if e.Token != "" {
			return &clientcmdapi.AuthInfo{Token: e.Token}, nil
		}
		certificate, key, _, err := checkKeyPair(e.Certificate, e.Key)
		if err != nil {
			return nil, err
		}
		return &clientcmdapi.AuthInfo{ClientCertificateData: certificate, ClientKeyData: key}, nil
	})
}

// render builds a kubeconfig. It calls credential to get the user entry for each cluster reference.
func render(
	user, namespace string, entries []Entry, credential func(Entry) (*clientcmdapi.AuthInfo, error),
) ([]byte, error) {
	if user == "" || len(entries) == 0 {
		return nil, fmt.Errorf("%w: user and reference are required", ErrRender)
	}
	config := clientcmdapi.NewConfig()
	for _, e := range entries {
		if _, twice := config.Clusters[e.Reference]; twice || e.Reference == "" {
			return nil, fmt.Errorf("%w: duplicate or empty reference %.128q", ErrRender, e.Reference)
		}
		auth, err := credential(e)
		if err != nil {
			return nil, fmt.Errorf("%w: reference %q: %w", ErrRender, e.Reference, err)
		}
		context := user + "@" + e.Reference
		name := context
		if len(entries) == 1 {
			name = user
		}
		config.Clusters[e.Reference] = e.Cluster.cluster()
		config.AuthInfos[name] = auth
		config.Contexts[context] = &clientcmdapi.Context{Cluster: e.Reference, AuthInfo: name, Namespace: namespace}
	}
	config.CurrentContext = user + "@" + entries[0].Reference
	if err := clientcmd.Validate(*config); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRender, err)
	}
	text, err := clientcmd.Write(*config)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRender, err)
	}
	return text, nil
}

// ExecVersion is the version of client-go's credential plugin protocol.
const ExecVersion = "client.authentication.k8s.io/v1"

const installHint = `kubectl cannot find the program keysteward, which provides your certificate.
Install it on your PATH and configure access to the Keysteward server,
as for "keysteward kubeconfig get". Or request a kubeconfig with an embedded certificate.`

// Plugin configures the credential plugin "keysteward credential" for kubectl.
type Plugin struct {
	// Project and Cloud name the logical cloud.
	Project, Cloud string
	// User is passed to the command as --user. It is empty for the default user. The flag is then
	// omitted, because earlier releases of the command do not support it.
	User string
	// Args are further arguments, such as "--server" and a URL. They are stored in a file, so they
	// must not contain secrets.
	Args []string
}

// RenderExec returns a kubeconfig for a user of a logical cloud. The kubeconfig calls a credential
// plugin instead of containing certificates and keys. So the kubeconfig contains no secrets, and
// stays valid when certificates are renewed. Every cluster reference has its own user entry, which
// is named in the same way as in Render. Errors wrap [ErrRender].
func RenderExec(user, namespace string, plugin Plugin, entries []Entry) ([]byte, error) {
	if plugin.Project == "" || plugin.Cloud == "" {
		return nil, fmt.Errorf("%w: the plugin requires a project and a cloud", ErrRender)
	}
	return render(user, namespace, entries, func(e Entry) (*clientcmdapi.AuthInfo, error) {
		args := []string{"credential", "--project", plugin.Project, "--cloud", plugin.Cloud, "--ref", e.Reference}
		if plugin.User != "" {
			args = append(args, "--user", plugin.User)
		}
		return &clientcmdapi.AuthInfo{Exec: &clientcmdapi.ExecConfig{
			APIVersion:      ExecVersion,
			Command:         "keysteward",
			Args:            append(args, plugin.Args...),
			InteractiveMode: clientcmdapi.NeverExecInteractiveMode,
			InstallHint:     installHint,
		}}, nil
	})
}
