package pods

import (
	"errors"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/keysteward/keysteward/node/kubernetes/apierror"
)

// These codes of [Status] say why information about pods is missing. They are stable.
const (
	// CodeStarting means that pods are not listed yet.
	CodeStarting = "starting"
	// CodeUnreachable means that the API server returns no usable response.
	CodeUnreachable = "kubernetes-unreachable"
	// CodeAuthority means that the API server did not prove that it is the configured one.
	CodeAuthority = "kubernetes-authority"
	// CodeUnauthorized means that the API server rejects the credentials (401).
	CodeUnauthorized = "kubernetes-unauthorized"
	// CodeForbidden means that the credentials lack a permission. The detail says which one.
	CodeForbidden = "kubernetes-forbidden"
	// CodeContradiction means that a pod exists, but the API server does not list it.
	CodeContradiction = "kubernetes-contradiction"
	// CodeNotFollowed means that pods hold keys in unwatched namespaces.
	CodeNotFollowed = "namespaces-not-followed"
)

// reason says why something does not work. The zero value means that there is no problem.
type reason struct{ code, detail string }

// explain converts an error into a code and a detail text. It returns the zero value for nil. The
// same failure always yields the same result, so that callers can avoid logging it repeatedly.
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
