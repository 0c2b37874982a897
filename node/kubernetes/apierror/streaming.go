package apierror

import (
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// NoStreamingList reports whether an API server rejected a watch that begins with the list, as
// those without the feature WatchList do. That is no failure: client-go lists next, and a real
// problem shows there.
func NoStreamingList(o metav1.ListOptions, err error) bool {
	return o.SendInitialEvents != nil && *o.SendInitialEvents &&
		(apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) || apierrors.IsInternalError(err))
}
