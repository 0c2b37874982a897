package kubeconfig

import (
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/keysteward/keysteward/node/textfile"
)

// Parse reads the kubeconfig that an operator registers: YAML or JSON, or base64 of either
// ([Decode]). Only its current context is used. An expired client certificate is accepted: see
// [Cluster.NotAfter]. Every error is a [*Refused].
func Parse(data []byte) (Cluster, error) {
	text, err := Decode(data)
	if err != nil {
		return Cluster{}, err
	}
	defer clear(text)
	config, err := Load(text)
	if err != nil {
		return Cluster{}, err
	}
	cluster, user, err := Current(config, "kubectl config use-context NAME")
	if err != nil {
		return Cluster{}, err
	}
	DecodePEM(&cluster.CertificateAuthorityData, &user.ClientCertificateData, &user.ClientKeyData)
	public, err := readCluster(cluster)
	if err != nil {
		return Cluster{}, err
	}
	secret, err := readUser(user)
	if err != nil {
		return Cluster{}, err
	}
	secret.canonical, err = canonical(public, secret)
	if err != nil {
		return Cluster{}, err
	}
	return Cluster{Public: public, secret: &secret}, nil
}

// DecodePEM converts the given kubeconfig fields to plain UTF-8. This is needed because kubectl embeds a PEM file in
// whatever encoding the file was saved in. A field that cannot be converted is left unchanged, and is rejected later when it
// is parsed.
func DecodePEM(fields ...*[]byte) {
	for _, field := range fields {
		if text, err := textfile.PEM(*field); err == nil {
			*field = text
		}
	}
}

// registered is the name of all entries in a canonical kubeconfig.
const registered = "registered"

// canonical returns a minimal kubeconfig that contains only the fields that Parse understands.
func canonical(public Public, secret *credential) ([]byte, error) {
	config := clientcmdapi.NewConfig()
	config.Clusters[registered] = public.cluster()
	config.AuthInfos[registered] = &clientcmdapi.AuthInfo{
		Token:                 secret.token,
		ClientCertificateData: secret.certificate,
		ClientKeyData:         secret.key,
	}
	config.Contexts[registered] = &clientcmdapi.Context{Cluster: registered, AuthInfo: registered}
	config.CurrentContext = registered
	text, err := clientcmd.Write(*config)
	if err != nil {
		return nil, refuse("", "cannot encode it")
	}
	if len(text) > MaxSize {
		return nil, tooLarge()
	}
	return text, nil
}

// cluster returns the public part as an entry of a kubeconfig.
func (p Public) cluster() *clientcmdapi.Cluster {
	return &clientcmdapi.Cluster{Server: p.Server, TLSServerName: p.TLSServerName, CertificateAuthorityData: p.CA}
}
