package kubeconfig

import (
	"fmt"

	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// ExecVersion is the version of client-go's credential plugin protocol.
const ExecVersion = "client.authentication.k8s.io/v1"

const installHint = `kubectl cannot find the program keysteward, which provides your certificate.
Install it on your PATH and configure access to the Keysteward server,
as for "keysteward kubeconfig get". Or request a kubeconfig with an embedded certificate.`

// Plugin configures the credential plugin "keysteward credential" for kubectl.
type Plugin struct {
	// Project and Cloud name the logical cloud.
	Project, Cloud string
	// User is passed to the command as --user. It is empty for the default user. The flag is then omitted, because earlier
	// releases of the command do not support it.
	User string
	// Args are further arguments, such as "--server" and a URL. They are stored in a file, so they
	// must not contain secrets.
	Args []string
}

// RenderExec returns a kubeconfig for a user of a logical cloud. The kubeconfig calls a credential plugin instead of
// containing certificates and keys. So the kubeconfig contains no secrets, and stays valid when certificates are renewed.
// Every cluster reference has its own user entry, which is named in the same way as in Render. Errors wrap [ErrRender].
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
