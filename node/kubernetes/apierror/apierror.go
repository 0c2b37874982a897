// Package apierror explains why an API server returned no usable response. Its only imports from
// this module are the packages outside and pki.
package apierror

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"strings"
	"syscall"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/node/outside"
	"github.com/keysteward/keysteward/node/pki"
)

// Reason explains why there was no usable response.
type Reason struct {
	// Untrusted means that the server did not prove that it is the expected API server. If it is
	// false, the server or the network is unreachable.
	Untrusted bool
	// Detail describes the problem. The same failure always yields the same text, so that callers
	// can avoid logging it repeatedly.
	Detail string
}

// Explain classifies the error of a request that got no response. The detail omits local addresses
// and ports, because they differ on every attempt.
func Explain(err error) Reason {
	var (
		unknown  x509.UnknownAuthorityError
		hostname x509.HostnameError
		verify   *tls.CertificateVerificationError
		invalid  x509.CertificateInvalidError
		noTLS    tls.RecordHeaderError
		errno    syscall.Errno
		dns      *net.DNSError
		network  net.Error
		redirect *outside.RedirectError
	)
	switch {
	case errors.As(err, &redirect):
		return Reason{false, redirect.Error()}
	case errors.As(err, &unknown):
		return Reason{true, "the API server's certificate is not signed by the CA of the kubeconfig"}
	case errors.As(err, &hostname):
		return Reason{true, hostname.Error()}
	case errors.As(err, &invalid):
		return Reason{true, "the API server's certificate is invalid: " + pki.VerifyErrorText(invalid)}
	case errors.As(err, &verify):
		return Reason{true, verify.Error()}
	case errors.As(err, &noTLS):
		return Reason{true, "the API server's address does not serve TLS"}
	case errors.As(err, &dns):
		return Reason{false, "cannot resolve " + dns.Name + ": " + dns.Err}
	case errors.As(err, &errno):
		return Reason{false, errno.Error()}
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &network) && network.Timeout():
		return Reason{false, "timed out"}
	}
	if _, alert, found := strings.Cut(err.Error(), "tls: "); found {
		return Reason{true, "tls: " + alert}
	}
	return Reason{false, "connection lost"}
}

// NoStreamingList reports whether an API server rejected a watch that asked for the initial list to
// be sent as events. Servers without the WatchList feature reject such watches. Callers should not
// report this as a failure: client-go falls back to a normal list request, which reveals any real
// problem.
func NoStreamingList(o metav1.ListOptions, err error) bool {
	return o.SendInitialEvents != nil && *o.SendInitialEvents &&
		(apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) || apierrors.IsInternalError(err))
}

// StableText reduces an error to Kubernetes' reason for it, without varying details. A failure that
// repeats then has the same text, and can be logged only once.
func StableText(err error) string {
	if r := apierrors.ReasonForError(err); r != metav1.StatusReasonUnknown {
		return string(r)
	}
	return "Kubernetes API unreachable"
}
