package kubeconfig

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"time"

	"k8s.io/client-go/rest"
)

// ErrEmpty means that a [Cluster] is not from [Parse].
var ErrEmpty = errors.New("the cluster has no kubeconfig")

// Public is the part of a registered cluster that may be stored and shown unencrypted.
type Public struct {
	// Server is the URL of the cluster's API: https, a host, and optionally a port and a path.
	Server string
	// TLSServerName is the name in the server's certificate, if it is not the host of Server.
	TLSServerName string
	// CA has the certificates of the CAs that may sign the server's certificate, in PEM. It is empty for public CAs.
	CA []byte
}

// Cluster is a registered Kubernetes cluster with its credentials, which it never prints or
// marshals.
type Cluster struct {
	Public
	// secret is a pointer to a pointer, so that fmt prints an address and not the credential: fmt follows only one pointer.
	secret **credential
}

// credential is a client certificate, a token or both.
type credential struct {
	token            string
	certificate, key []byte // Both are in PEM.
	notAfter         time.Time
	canonical        []byte
}

// Canonical returns the smallest equivalent kubeconfig, with everything embedded, for encrypted
// storage; [Parse] returns the same Cluster for it. It contains secrets, and the caller must clear
// this copy. It is nil for a Cluster that is not from Parse.
func (c Cluster) Canonical() []byte {
	if c.secret == nil {
		return nil
	}
	return bytes.Clone((*c.secret).canonical)
}

// NotAfter returns when the client certificate or the token expires, whichever is first, in UTC.
// It is zero for a token without a known expiry.
func (c Cluster) NotAfter() time.Time {
	if c.secret == nil {
		return time.Time{}
	}
	certificate := (*c.secret).notAfter
	if _, token := TokenValidity((*c.secret).token); certificate.IsZero() || !token.IsZero() && token.Before(certificate) {
		return token
	}
	return certificate
}

// Config returns the configuration for client-go. It depends only on the kubeconfig, not on the
// environment (such as proxies) or on files. The caller sets limits, timeouts and the user agent.
// Because it sets a proxy function, client-go does not share connections between clients of one
// configuration: keep one client per cluster. The error is [ErrEmpty].
func (c Cluster) Config() (*rest.Config, error) {
	if c.secret == nil {
		return nil, ErrEmpty
	}
	secret := *c.secret
	return &rest.Config{
		Host:        c.Server,
		BearerToken: secret.token,
		TLSClientConfig: rest.TLSClientConfig{
			ServerName: c.TLSServerName,
			CAData:     bytes.Clone(c.CA),
			CertData:   bytes.Clone(secret.certificate),
			KeyData:    bytes.Clone(secret.key),
		},
		Proxy: http.ProxyURL(nil),
	}, nil
}

// String returns the server and redacts the credentials.
func (c Cluster) String() string { return "cluster at " + c.Server + " [credential redacted]" }

// Format writes String for every verb.
func (c Cluster) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, c.String()) }

// LogValue returns String for log/slog.
func (c Cluster) LogValue() slog.Value { return slog.StringValue(c.String()) }
