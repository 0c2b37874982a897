package apierror

import (
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// NoStreamingList reports whether an API server rejected a watch that asked for the initial list to be sent as events.
// Servers without the WatchList feature reject such watches. Callers should not report this as a failure: client-go falls
// back to a normal list request, which reveals any real problem.
func NoStreamingList(o metav1.ListOptions, err error) bool {
	return o.SendInitialEvents != nil && *o.SendInitialEvents &&
		(apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) || apierrors.IsInternalError(err))
}
