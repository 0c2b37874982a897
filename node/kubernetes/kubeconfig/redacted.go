package kubeconfig

import (
	"encoding/base64"

	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// checkRedacted rejects the placeholders that "kubectl config view" prints without --raw. They are
// valid base64, so kubectl itself loads such a file. The error is a [*Refused].
func checkRedacted(cluster *clientcmdapi.Cluster, user *clientcmdapi.AuthInfo) error {
	written := base64.StdEncoding.EncodeToString
	for _, f := range []struct{ field, value string }{
		{"user.token", user.Token},
		{"user.client-key-data", written(user.ClientKeyData)},
		{"user.client-certificate-data", written(user.ClientCertificateData)},
		{"cluster.certificate-authority-data", written(cluster.CertificateAuthorityData)},
	} {
		if f.value == "REDACTED" || f.value == "DATA+OMITTED" {
			return refuse(f.field, "contains "+f.value+" instead of its value: write the file with kubectl config view --raw --minify --flatten")
		}
	}
	return nil
}
