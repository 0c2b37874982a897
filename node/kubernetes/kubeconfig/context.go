package kubeconfig

import (
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"

	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// Current returns the cluster and the user of the kubeconfig's current context. If no context is
// selected and there is exactly one, Current selects it. The error is a [*Refused]. howToSelect is
// included in the error to tell the user how to select a context.
func Current(config *clientcmdapi.Config, howToSelect string) (*clientcmdapi.Cluster, *clientcmdapi.AuthInfo, error) {
	names := slices.Sorted(maps.Keys(config.Contexts))
	if config.CurrentContext == "" && len(names) == 1 {
		config.CurrentContext = names[0]
	}
	choice := "choose one of " + formatNames(names) + " with " + howToSelect
	context := config.Contexts[config.CurrentContext]
	switch {
	case len(names) == 0:
		return nil, nil, refuse("current-context",
			"missing, and the file has no contexts: provide the file that kubectl uses for the cluster")
	case config.CurrentContext == "":
		return nil, nil, refuse("current-context", "no current context: "+choice)
	case context == nil:
		return nil, nil, refuse("current-context", fmt.Sprintf("context %.64q does not exist: %s",
			config.CurrentContext, choice))
	}
	const join = "if it is in another file of KUBECONFIG, join them with kubectl config view --raw --minify --flatten"
	cluster := config.Clusters[context.Cluster]
	user := config.AuthInfos[context.AuthInfo]
	switch {
	case cluster == nil:
		return nil, nil, refuse("context.cluster", fmt.Sprintf("cluster %.64q does not exist: %s",
			context.Cluster, join))
	case user == nil:
		return nil, nil, refuse("context.user", fmt.Sprintf("user %.64q does not exist: %s", context.AuthInfo, join))
	}
	return cluster, user, checkRedacted(cluster, user)
}

// formatNames formats up to ten names for an error message.
func formatNames(names []string) string {
	const maxNames = 10
	var quoted []string
	for _, name := range names[:min(len(names), maxNames)] {
		quoted = append(quoted, fmt.Sprintf("%.128q", name))
	}
	if len(names) > maxNames {
		quoted = append(quoted, fmt.Sprintf("%d more", len(names)-maxNames))
	}
	return strings.Join(quoted, ", ")
}

// checkRedacted rejects the placeholders that "kubectl config view" prints without --raw. They are
// valid base64, so kubectl itself loads such a file. The error is a [*Refused].
func checkRedacted(cluster *clientcmdapi.Cluster, user *clientcmdapi.AuthInfo) error {
	toBase64 := base64.StdEncoding.EncodeToString
	for _, f := range []struct{ field, value string }{
		{"user.token", user.Token},
		{"user.client-key-data", toBase64(user.ClientKeyData)},
		{"user.client-certificate-data", toBase64(user.ClientCertificateData)},
		{"cluster.certificate-authority-data", toBase64(cluster.CertificateAuthorityData)},
	} {
		if f.value == "REDACTED" || f.value == "DATA+OMITTED" {
			return refuse(f.field, "contains "+f.value+
				" instead of its value: write the file with kubectl config view --raw --minify --flatten")
		}
	}
	return nil
}
