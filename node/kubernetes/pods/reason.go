package pods

import (
	"errors"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/keysteward/keysteward/node/kubernetes/apierror"
)

// Why information about pods is missing: codes of [Status], which are stable.
const (
	// CodeStarting: pods are not listed yet.
	CodeStarting = "starting"
	// CodeUnreachable: the API server returns no usable response.
	CodeUnreachable = "kubernetes-unreachable"
	// CodeAuthority: the API server did not prove that it is the configured one.
	CodeAuthority = "kubernetes-authority"
	// CodeUnauthorized: the API server rejects the credentials (401).
	CodeUnauthorized = "kubernetes-unauthorized"
	// CodeForbidden: the credentials lack a permission, which the detail names.
	CodeForbidden = "kubernetes-forbidden"
	// CodeContradiction: a pod exists, but the API server does not list it.
	CodeContradiction = "kubernetes-contradiction"
	// CodeNotFollowed: pods hold keys in unwatched namespaces.
	CodeNotFollowed = "namespaces-not-followed"
)

// reason is why something does not work; the zero value is none.
type reason struct{ code, detail string }

// explain returns the reason for an error; none for nil. It is equal for repeated errors, so that
// they are logged once.
func explain(err error) reason {
	if err == nil {
		return reason{}
	}
	status := apierrors.APIStatus(nil)
	if !errors.As(err, &status) {
		why := apierror.Explain(err)
		if why.Untrusted {
			return reason{CodeAuthority, why.Detail}
		}
		return reason{CodeUnreachable, why.Detail}
	}
	code := status.Status().Code
	message := status.Status().Message
	switch {
	case apierrors.IsUnauthorized(err):
		return reason{CodeUnauthorized, "the API server rejected this server's credentials (401)"}
	case apierrors.IsForbidden(err):
		return reason{CodeForbidden, "permission denied: " + message}
	default:
		return reason{CodeUnreachable, fmt.Sprintf("the API server returned %d: %s", code, message)}
	}
}
