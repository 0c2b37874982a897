package kubefile

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// This file decides which manual edits survive when a kubeconfig entry is merged again. A merge
// overwrites the address, the credentials and the links between its entries, and leaves everything
// else to the user. Some fields can be set by either side, so each entry records the values that
// the last merge received. If a field differs from that record, the user has changed it.

// receivedExtension is the name of the kubeconfig extension that stores a [receivedValues].
const receivedExtension = "keysteward.io/received"

type receivedValues struct {
	Namespace       string                           `json:"namespace,omitempty"`
	TLSServerName   string                           `json:"tlsServerName,omitempty"`
	HasCA           bool                             `json:"hasCA,omitempty"`
	Command         string                           `json:"command,omitempty"`
	InteractiveMode clientcmdapi.ExecInteractiveMode `json:"interactiveMode,omitempty"`
}

// receivedOf returns the values that the last merge recorded in an entry. Versions before 0.9.0
// recorded nothing, so for their entries it returns assumed.
func receivedOf(extensions map[string]runtime.Object, assumed receivedValues) receivedValues {
	var found receivedValues
	unknown, ok := extensions[receivedExtension].(*runtime.Unknown)
	if !ok || json.Unmarshal(unknown.Raw, &found) != nil {
		return assumed
	}
	return found
}

// mergeExtensions returns the extensions of a merged entry.
func (r receivedValues) mergeExtensions(old, fresh map[string]runtime.Object) map[string]runtime.Object {
	all := map[string]runtime.Object{}
	maps.Copy(all, old)
	maps.Copy(all, fresh)
	all[receivedExtension] = asExtension(r)
	return all
}

// keepUserChange returns current if the user has changed it from before, the last received value,
// and has not emptied it. Otherwise it returns fresh.
func keepUserChange[T ~string](current, before, fresh T) T {
	if current == before {
		return fresh
	}
	return cmp.Or(current, fresh)
}

// In the following functions, old is nil unless an earlier merge of the same cloud has written it.

func mergedContext(old, fresh *clientcmdapi.Context) *clientcmdapi.Context {
	merged := cmp.Or(old, fresh).DeepCopy()
	received := receivedValues{Namespace: fresh.Namespace}
	before := receivedOf(merged.Extensions, received)
	merged.Cluster = fresh.Cluster
	merged.AuthInfo = fresh.AuthInfo
	merged.Namespace = keepUserChange(merged.Namespace, before.Namespace, fresh.Namespace)
	merged.Extensions = received.mergeExtensions(merged.Extensions, fresh.Extensions)
	return merged
}

func mergedCluster(old, fresh *clientcmdapi.Cluster) *clientcmdapi.Cluster {
	merged := cmp.Or(old, fresh).DeepCopy()
	received := receivedValues{TLSServerName: fresh.TLSServerName, HasCA: len(fresh.CertificateAuthorityData) > 0}
	assumed := receivedValues{HasCA: true}
	if merged.Server != fresh.Server || fresh.TLSServerName != "" {
		assumed.TLSServerName = merged.TLSServerName
	}
	before := receivedOf(merged.Extensions, assumed)
	merged.Server = fresh.Server
	merged.TLSServerName = keepUserChange(merged.TLSServerName, before.TLSServerName, fresh.TLSServerName)
	if received.HasCA || before.HasCA {
		merged.CertificateAuthorityData = fresh.CertificateAuthorityData
	}
	if received.HasCA {
		// kubectl refuses a cluster that has either of these together with an embedded CA.
		merged.CertificateAuthority = ""
		merged.InsecureSkipTLSVerify = false
	}
	merged.Extensions = received.mergeExtensions(merged.Extensions, fresh.Extensions)
	return merged
}

func mergedUser(old, fresh *clientcmdapi.AuthInfo) *clientcmdapi.AuthInfo {
	old = cmp.Or(old, fresh)
	merged := fresh.DeepCopy()
	merged.Impersonate = old.Impersonate
	merged.ImpersonateUID = old.ImpersonateUID
	merged.ImpersonateGroups = old.ImpersonateGroups
	merged.ImpersonateUserExtra = old.ImpersonateUserExtra
	if old != fresh && old.Exec != nil && merged.Exec != nil {
		keepPluginSettings(merged.Exec, old.Exec, receivedOf(old.Extensions, receivedPlugin(old.Exec)))
	}
	merged.Extensions = receivedPlugin(fresh.Exec).mergeExtensions(old.Extensions, fresh.Extensions)
	return merged
}

func receivedPlugin(plugin *clientcmdapi.ExecConfig) receivedValues {
	if plugin == nil {
		return receivedValues{}
	}
	return receivedValues{Command: plugin.Command, InteractiveMode: plugin.InteractiveMode}
}

const pluginVerb = "credential"

// These are the parts of the command "keysteward credential" that a merge owns. Each of the flags
// has a value.
var (
	pluginFlags     = []string{"--project", "--cloud", "--ref", "--server", "--user", "--sso-context"}
	pluginVariables = []string{"KEYSTEWARD_USER_TOKEN", "KEYSTEWARD_USER_CA"}
)

func keepPluginSettings(merged, old *clientcmdapi.ExecConfig, before receivedValues) {
	verb := slices.Index(old.Args, pluginVerb)
	if verb < 0 {
		return // The old entry runs a different plugin.
	}
	merged.Args = append(merged.Args, addedArguments(old.Args[verb+1:])...)
	if old.Command != before.Command || verb > 0 {
		// The user has set a path to the program, or a wrapper with its own arguments.
		merged.Command = old.Command
		merged.Args = slices.Concat(old.Args[:verb], merged.Args)
	}
	merged.InteractiveMode = keepUserChange(old.InteractiveMode, before.InteractiveMode, merged.InteractiveMode)
	merged.ProvideClusterInfo = old.ProvideClusterInfo
	for _, variable := range old.Env {
		isSet := slices.ContainsFunc(merged.Env, func(v clientcmdapi.ExecEnvVar) bool {
			return v.Name == variable.Name
		})
		if !isSet && !slices.Contains(pluginVariables, variable.Name) {
			merged.Env = append(merged.Env, variable)
		}
	}
}

func addedArguments(args []string) (added []string) {
	for i := 0; i < len(args); i++ {
		switch flag, _, hasValue := strings.Cut(args[i], "="); {
		case !slices.Contains(pluginFlags, flag):
			added = append(added, args[i])
		case !hasValue:
			i++
		}
	}
	return added
}
