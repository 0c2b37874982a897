package kubefile

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
)

// ErrUnsafe is wrapped if a received kubeconfig would make kubectl run a program, read
// files, use a proxy or trust any server.
var ErrUnsafe = errors.New("the received kubeconfig is unsafe")

// Plugin is the command that kubectl runs to get certificates.
type Plugin struct {
	// Command is a name on the PATH, or a path.
	Command string
	// Args returns the command's arguments for a cluster reference.
	Args func(reference string) []string
	// Env is added to the command's environment.
	Env map[string]string
	// Interactive makes kubectl tell the command whether it has a terminal.
	Interactive bool
}

// Check checks a kubeconfig that was received from a server, and returns it. The error wraps
// [ErrUnsafe] unless all credentials are embedded in the kubeconfig. If plugin is not nil, every
// user is replaced by one that runs the plugin.
func Check(text []byte, plugin *Plugin) ([]byte, error) {
	config, err := kubeconfig.Load(text)
	if err == nil {
		err = clientcmd.ConfirmUsable(*config, "")
	}
	if err != nil {
		return nil, fmt.Errorf("received kubeconfig: %w", err)
	}
	for name, c := range config.Clusters {
		if c.InsecureSkipTLSVerify || c.CertificateAuthority != "" || c.ProxyURL != "" {
			return nil, fmt.Errorf("%w: cluster %q", ErrUnsafe, name)
		}
	}
	if plugin == nil {
		return text, checkUsers(config)
	}
	var env []clientcmdapi.ExecEnvVar
	for _, name := range slices.Sorted(maps.Keys(plugin.Env)) {
		env = append(env, clientcmdapi.ExecEnvVar{Name: name, Value: plugin.Env[name]})
	}
	mode := clientcmdapi.NeverExecInteractiveMode
	if plugin.Interactive {
		mode = clientcmdapi.IfAvailableExecInteractiveMode
	}
	config.AuthInfos = map[string]*clientcmdapi.AuthInfo{}
	for _, c := range config.Contexts {
		config.AuthInfos[c.AuthInfo] = &clientcmdapi.AuthInfo{Exec: &clientcmdapi.ExecConfig{
			APIVersion:      "client.authentication.k8s.io/v1",
			Command:         plugin.Command,
			Args:            plugin.Args(c.Cluster),
			Env:             env,
			InteractiveMode: mode,
			InstallHint:     "kubectl needs the program keysteward to get your certificate: install it on your PATH.",
		}}
	}
	written, err := clientcmd.Write(*config)
	if err != nil {
		return nil, fmt.Errorf("encode kubeconfig: %w", err)
	}
	return written, nil
}

// checkUsers accepts only users that have an embedded token, or an embedded certificate and key.
func checkUsers(config *clientcmdapi.Config) error {
	for name, u := range config.AuthInfos {
		usesExternalCredentials := u.Exec != nil || u.AuthProvider != nil ||
			u.ClientCertificate+u.ClientKey+u.TokenFile != ""
		lacksCredentials := u.Token == "" && (len(u.ClientCertificateData) == 0 || len(u.ClientKeyData) == 0)
		if usesExternalCredentials || lacksCredentials {
			return fmt.Errorf("%w: user %q", ErrUnsafe, name)
		}
	}
	return nil
}
