package kubeconfig

import (
	"crypto/tls"
	"encoding/pem"
	"strings"
	"time"

	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// readUser returns the credentials of the current context's user.
func readUser(u *clientcmdapi.AuthInfo) (*credential, error) {
	if err := checkUser(u); err != nil {
		return nil, err
	}
	secret := &credential{token: strings.TrimSpace(u.Token)}
	if err := checkToken(secret.token); err != nil {
		return nil, err
	}
	hasCertificate := len(u.ClientCertificateData) > 0
	hasKey := len(u.ClientKeyData) > 0
	switch {
	case hasCertificate && !hasKey:
		return nil, refuse("user.client-key-data", "missing: the certificate requires its key")
	case !hasCertificate && hasKey:
		return nil, refuse("user.client-certificate-data", "missing: the key requires its certificate")
	case !hasCertificate && secret.token == "":
		return nil, refuse("user", "no credentials: embed a token, or client-certificate-data and client-key-data")
	case !hasCertificate:
		return secret, nil
	}
	var err error
	secret.certificate, secret.key, secret.notAfter, err = checkKeyPair(u.ClientCertificateData, u.ClientKeyData)
	if err != nil {
		return nil, err
	}
	return secret, nil
}

// checkUser rejects the settings of a user that this server must not or cannot use.
func checkUser(u *clientcmdapi.AuthInfo) error {
	const flatten = "embed it (kubectl config view --minify --flatten --raw)"
	const instead = "embed a service account token or a client certificate, " +
		"or use keysteward clouds clusters register --create-account"
	for _, setting := range []struct {
		has           bool
		field, reason string
	}{
		{u.Exec != nil, "user.exec", "this server does not run credential plugins: " + instead},
		{u.AuthProvider != nil, "user.auth-provider", "Kubernetes no longer supports auth providers: " + instead},
		{u.ClientCertificate != "", "user.client-certificate", "files on this server are not read: " + flatten},
		{u.ClientKey != "", "user.client-key", "files on this server are not read: " + flatten},
		{u.TokenFile != "", "user.tokenFile", "files on this server are not read: embed its content as token"},
		{u.Username != "", "user.username", "Kubernetes no longer supports passwords: " + instead},
		{u.Password != "", "user.password", "Kubernetes no longer supports passwords: " + instead},
		{
			u.Impersonate != "", "user.as",
			"impersonation is not allowed: use the credentials of a user with the required permissions",
		},
		{u.ImpersonateUID != "", "user.as-uid", "impersonation is not allowed: remove it"},
		{len(u.ImpersonateGroups) > 0, "user.as-groups", "impersonation is not allowed: remove it"},
		{len(u.ImpersonateUserExtra) > 0, "user.as-user-extra", "impersonation is not allowed: remove it"},
	} {
		if setting.has {
			return refuse(setting.field, setting.reason)
		}
	}
	return nil
}

// checkKeyPair checks that a PEM certificate and a PEM private key belong together. It returns both
// without any other PEM blocks, and the time at which the certificate expires.
func checkKeyPair(certificate, key []byte) (cert, private []byte, notAfter time.Time, err error) {
	cert, leaf, err := certificates("user.client-certificate-data", certificate, true)
	if err != nil {
		return nil, nil, notAfter, err
	}
	private = firstKey(key)
	if private == nil {
		return nil, nil, notAfter, refuse("user.client-key-data", "must be base64 of a PEM private key")
	}
	_, err = tls.X509KeyPair(cert, private)
	if err != nil {
		// The original error is dropped, because it may contain secrets.
		return nil, nil, notAfter, refuse("user.client-key-data",
			"does not match the certificate, or one of them cannot be parsed (decrypt an encrypted key first)")
	}
	return cert, private, leaf.NotAfter.UTC(), nil
}

// firstKey returns the first private key in a PEM text, without its headers, or nil if there is
// none. It skips other blocks, because elliptic curve keys often follow a block with their
// parameters.
func firstKey(text []byte) []byte {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "PRIVATE KEY" || strings.HasSuffix(block.Type, " PRIVATE KEY") {
			return pem.EncodeToMemory(&pem.Block{Type: block.Type, Bytes: block.Bytes})
		}
	}
	return nil
}
