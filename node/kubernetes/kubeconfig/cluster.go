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

	"github.com/keysteward/keysteward/node/outside"
)

// ErrEmpty means that a [Cluster] was not created by [Parse].
var ErrEmpty = errors.New("the cluster has no kubeconfig")

// Public is the part of a registered cluster that may be stored and shown unencrypted.
type Public struct {
	// Server is the URL of the cluster's API: https, a host, and optionally a port and a path.
	Server string
	// TLSServerName is the name in the server's certificate, if it is not the host of Server.
	TLSServerName string
	// CA holds the PEM certificates of the CAs that may sign the server's certificate. It is empty
	// if the server uses a public CA.
	CA []byte
}

// Cluster is a registered Kubernetes cluster with its credentials, which it never prints or
// marshals.
type Cluster struct {
	Public
	// secret is a pointer to a pointer, so that fmt prints an address and not the credential: fmt
	// follows only one pointer.
	secret **credential
}

// credential is a client certificate, a token or both.
type credential struct {
	token            string
	certificate, key []byte // Both are in PEM.
	notAfter         time.Time
	canonical        []byte
}

// Canonical returns a minimal, self-contained kubeconfig for the cluster, which is meant to be
// stored encrypted. Passing it to [Parse] yields the same Cluster. The result is a copy that
// contains secrets, and the caller must clear it. It is nil for a Cluster that was not created by
// Parse.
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
	_, token := TokenValidity((*c.secret).token)
	tokenEndsFirst := !token.IsZero() && token.Before(certificate)
	if certificate.IsZero() || tokenEndsFirst {
		return token
	}
	return certificate
}

// Config returns the configuration for client-go. The result depends only on the kubeconfig, and
// not on files or on the environment (such as proxy settings). The caller sets rate limits,
// timeouts and the user agent. The only error is [ErrEmpty].
//
// The configuration disables proxies, and does not follow redirects to another server. It disables
// proxies with a Proxy function that returns none. As a side effect of that function, client-go
// does not share connections between clients. So keep one client per cluster.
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
		Proxy:         http.ProxyURL(nil),
		WrapTransport: outside.SameServer,
	}, nil
}

// String returns the server and redacts the credentials.
func (c Cluster) String() string { return "cluster at " + c.Server + " [credential redacted]" }

// Format writes String for every verb.
func (c Cluster) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, c.String()) }

// LogValue returns String for log/slog.
func (c Cluster) LogValue() slog.Value { return slog.StringValue(c.String()) }
