package kubeconfig

import (
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// ParseAddress reads only the cluster's address and CA from a kubeconfig, in any format that [Parse] accepts. It is used for
// clusters that Keysteward does not connect to itself. Credentials are optional and are discarded.
func ParseAddress(data []byte) (Cluster, error) {
	text, err := Decode(data)
	if err != nil {
		return Cluster{}, err
	}
	defer clear(text)
	config, err := Load(text)
	if err != nil {
		return Cluster{}, err
	}
	config.AuthInfos = make(map[string]*clientcmdapi.AuthInfo)
	for _, context := range config.Contexts {
		config.AuthInfos[context.AuthInfo] = &clientcmdapi.AuthInfo{}
	}
	cluster, _, err := Current(config, "kubectl config use-context NAME")
	if err != nil {
		return Cluster{}, err
	}
	DecodePEM(&cluster.CertificateAuthorityData)
	public, err := readCluster(cluster)
	if err != nil {
		return Cluster{}, err
	}
	none := &credential{}
	none.canonical, err = canonical(public, none)
	return Cluster{Public: public, secret: &none}, err
}
