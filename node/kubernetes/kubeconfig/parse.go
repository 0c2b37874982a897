package kubeconfig

import (
	"crypto/x509"
	"encoding/pem"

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

// DecodePEM converts the given kubeconfig fields to plain UTF-8. This is needed because kubectl
// embeds a PEM file in whatever encoding the file was saved in. A field that cannot be converted is
// left unchanged, and is rejected later when it is parsed.
func DecodePEM(fields ...*[]byte) {
	for _, field := range fields {
		if text, err := textfile.PEM(*field); err == nil {
			*field = text
		}
	}
}

// canonicalName is the name of all entries in a canonical kubeconfig.
const canonicalName = "registered"

// canonical returns a minimal kubeconfig that contains only the fields that Parse understands.
func canonical(public Public, secret *credential) ([]byte, error) {
	config := clientcmdapi.NewConfig()
	config.Clusters[canonicalName] = public.cluster()
	config.AuthInfos[canonicalName] = &clientcmdapi.AuthInfo{
		Token:                 secret.token,
		ClientCertificateData: secret.certificate,
		ClientKeyData:         secret.key,
	}
	config.Contexts[canonicalName] = &clientcmdapi.Context{Cluster: canonicalName, AuthInfo: canonicalName}
	config.CurrentContext = canonicalName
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

// ParseAddress reads only the cluster's address and CA from a kubeconfig, in any format that
// [Parse] accepts. It is used for clusters that Keysteward does not connect to itself. Credentials
// are optional and are discarded.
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

// Refused says why a kubeconfig is rejected. It never contains secrets.
type Refused struct {
	// Field is the rejected field, such as "user.exec". It is empty if the file as a whole is
	// rejected.
	Field string
	// Reason says what is wrong and how to fix it.
	Reason string
}

// Error returns the field and the reason.
func (r *Refused) Error() string {
	if r.Field == "" {
		return "kubeconfig rejected: " + r.Reason
	}
	return "kubeconfig rejected: " + r.Field + ": " + r.Reason
}

func refuse(field, reason string) error { return &Refused{Field: field, Reason: reason} }

const certificateBlock = "CERTIFICATE"

// certificates extracts the certificates from a PEM field. Any other PEM block is an error, unless
// skipOtherBlocks is true. Pass true for a field in which some programs store the key together
// with the certificate.
func certificates(field string, data []byte, skipOtherBlocks bool) (text []byte, first *x509.Certificate, err error) {
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != certificateBlock {
			if skipOtherBlocks {
				continue
			}
			return nil, nil, refuse(field, "must contain only CA certificates")
		}
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, nil, refuse(field, "cannot parse a certificate")
		}
		if first == nil {
			first = certificate
		}
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: certificateBlock, Bytes: block.Bytes})...)
	}
	if first == nil {
		return nil, nil, refuse(field, "must be base64 of a PEM certificate")
	}
	return text, first, nil
}
