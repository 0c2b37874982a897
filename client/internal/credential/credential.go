package credential

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
)

// ErrKubeconfig is wrapped if a kubeconfig lacks a valid certificate and matching key.
var ErrKubeconfig = errors.New("no usable credential in the kubeconfig")

// Credential is a certificate with its intermediate certificates, and its private key, both in PEM.
// It prints as "[redacted]".
type Credential struct {
	Certificate, Key []byte
	// Token is a service-account token. It replaces Certificate and Key if the Kubernetes cluster
	// has no certificate signer.
	Token string
	// NotBefore and NotAfter bound the credential's validity.
	NotBefore, NotAfter time.Time
	// Serial is the certificate's serial number in hexadecimal digits.
	Serial string
	// Version is the credential's version, as the cluster reported it just before the credential
	// was fetched. The cache stores it, so that [Source.Current] can detect a change.
	Version string
}

// Format writes "[redacted]" whatever the verb.
func (Credential) Format(state fmt.State, _ rune) { _, _ = io.WriteString(state, "[redacted]") }

// LogValue returns "[redacted]" to log/slog.
func (Credential) LogValue() slog.Value { return slog.StringValue("[redacted]") }

// MarshalText returns "[redacted]" to text encoders, JSON among them.
func (Credential) MarshalText() ([]byte, error) { return []byte("[redacted]"), nil }

// FromKubeconfig returns the credential of the current context's user. Errors wrap [ErrKubeconfig]
// and never quote the kubeconfig.
func FromKubeconfig(text []byte) (Credential, error) {
	config, err := clientcmd.Load(text)
	if err != nil {
		return Credential{}, fmt.Errorf("%w: invalid YAML or JSON", ErrKubeconfig)
	}
	context := config.Contexts[config.CurrentContext]
	if context == nil || config.AuthInfos[context.AuthInfo] == nil {
		return Credential{}, fmt.Errorf("%w: no user", ErrKubeconfig)
	}
	user := config.AuthInfos[context.AuthInfo]
	return newCredential(user.ClientCertificateData, user.ClientKeyData, user.Token)
}

func newCredential(certificate, key []byte, token string) (Credential, error) {
	if token != "" && len(certificate) == 0 {
		issued, expires := kubeconfig.TokenValidity(token)
		if issued.IsZero() || expires.IsZero() {
			return Credential{}, fmt.Errorf("%w: the token has no issue time or no expiration time", ErrKubeconfig)
		}
		return Credential{Token: token, NotBefore: issued, NotAfter: expires}, nil
	}
	pair, err := tls.X509KeyPair(certificate, key)
	if err != nil {
		return Credential{}, fmt.Errorf("%w: certificate and key do not match", ErrKubeconfig)
	}
	leaf, err := x509.ParseCertificate(pair.Certificate[0])
	if err != nil {
		return Credential{}, fmt.Errorf("%w: invalid certificate", ErrKubeconfig)
	}
	return Credential{
		Certificate: certificate,
		Key:         key,
		NotBefore:   leaf.NotBefore,
		NotAfter:    leaf.NotAfter,
		Serial:      leaf.SerialNumber.Text(16),
	}, nil
}

// renewAt is when the cluster renews the certificate: after two thirds of its lifetime.
func (c Credential) renewAt() time.Time {
	return c.NotBefore.Add(c.NotAfter.Sub(c.NotBefore) / 3 * 2)
}

// expiryMargin is how long a cached credential must still be valid in order to be used. The margin
// allows for clock skew and for requests in progress.
const expiryMargin = 10 * time.Second

func (c Credential) valid(now time.Time) bool { return now.Add(expiryMargin).Before(c.NotAfter) }
