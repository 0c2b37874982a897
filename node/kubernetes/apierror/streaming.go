package apierror

import (
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// NoStreamingList reports whether an API server rejected a watch that begins with the list, as servers without the feature
// WatchList do. Callers should not report this as a failure: client-go sends a list request next, which shows any real
// problem.
func NoStreamingList(o metav1.ListOptions, err error) bool {
	return o.SendInitialEvents != nil && *o.SendInitialEvents &&
		(apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) || apierrors.IsInternalError(err))
}
