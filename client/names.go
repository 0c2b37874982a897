package client

import (
	"errors"
	"fmt"
	"regexp"

	"github.com/keysteward/keysteward/api/wire"
)

// ErrRequest is wrapped by errors about requests that no server would accept.
var ErrRequest = errors.New("invalid request")

const (
	maxLabel     = 63
	maxSubdomain = 253
	maxUID       = 128
	maxObject    = 128
)

var (
	labelPattern      = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`)
	subdomainPattern  = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`)
	uidPattern        = regexp.MustCompile(`^[A-Za-z0-9._-]+$`)
	objectNamePattern = regexp.MustCompile(`^([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]$`)
)

// CheckPod checks names as Kubernetes does. A namespace is an RFC 1123 label of at most 63 bytes,
// and a pod's name is a subdomain of at most 253 bytes. Errors wrap ErrRequest.
func CheckPod(namespace, pod string) error {
	if len(namespace) > maxLabel || !labelPattern.MatchString(namespace) {
		return fmt.Errorf(
			"%w: namespace %.80q: expected 1 to %d lower-case letters, digits and dashes, without a dash at either end",
			ErrRequest, namespace, maxLabel)
	}
	if len(pod) > maxSubdomain || !subdomainPattern.MatchString(pod) {
		return fmt.Errorf(
			"%w: pod name %.80q: expected 1 to %d lower-case letters, digits, dashes and dots, as in a DNS name",
			ErrRequest, pod, maxSubdomain)
	}
	return nil
}

// CheckPodUID checks a UID: 1 to 128 letters, digits, dots, underscores and dashes. Errors
// wrap ErrRequest.
func CheckPodUID(podUID string) error {
	if len(podUID) > maxUID || !uidPattern.MatchString(podUID) {
		return fmt.Errorf("%w: pod UID %.80q: expected 1 to %d letters, digits, dots, underscores and dashes",
			ErrRequest, podUID, maxUID)
	}
	return nil
}

func checkRequest(r wire.AllocationRequest) error {
	if err := CheckPod(r.Namespace, r.Pod); err != nil {
		return err
	}
	if err := CheckPodUID(r.PodUID); err != nil {
		return err
	}
	if r.Keys < 1 {
		return fmt.Errorf("%w: %d keys: expected at least 1", ErrRequest, r.Keys)
	}
	return nil
}

// CheckObject checks the name of an object under /v2: 1 to 128 letters, digits, dashes, underscores
// and dots, with a letter or digit at both ends. The first argument is the kind of object for the
// error message, such as "project". Errors wrap ErrRequest.
func CheckObject(what, name string) error {
	if len(name) > maxObject || !objectNamePattern.MatchString(name) {
		return fmt.Errorf("%w: %s name %.80q: expected 1 to %d letters, digits, dashes, underscores and dots, "+
			"with a letter or digit at both ends", ErrRequest, what, name, maxObject)
	}
	return nil
}
