// Package naming validates the names of Kubernetes objects and of the objects under /v2.
package naming

import (
	"regexp"
	"strings"

	"github.com/keysteward/keysteward/api/internal/problem"
)

// Object matches names of objects under /v2.
var Object = regexp.MustCompile(`^([A-Za-z0-9][-A-Za-z0-9_.]{0,126})?[A-Za-z0-9]$`)

const (
	maxLabel     = 63
	maxSubdomain = 253
	maxPodUID    = 128
	// PodUIDWanted is the error text that describes the valid form of a pod UID.
	PodUIDWanted = "expected 1 to 128 of A-Z a-z 0-9 . _ -"
)

// IsLabel reports whether a name is an RFC 1123 label, such as a namespace. It avoids regular
// expressions for speed, because most requests contain such names.
func IsLabel(name string) bool { return len(name) <= maxLabel && isPart(name) }

// IsSubdomain reports whether a name is an RFC 1123 subdomain. Like Kubernetes, it does not limit
// the length of the individual parts.
func IsSubdomain(name string) bool {
	if len(name) > maxSubdomain {
		return false
	}
	for part := range strings.SplitSeq(name, ".") {
		if !isPart(part) {
			return false
		}
	}
	return true
}

func isPart(s string) bool {
	isForbidden := func(r rune) bool { return !isLabelRune(r) }
	return s != "" && s[0] != '-' && s[len(s)-1] != '-' && !strings.ContainsFunc(s, isForbidden)
}

func isLabelRune(r rune) bool { return ('a' <= r && r <= 'z') || ('0' <= r && r <= '9') || r == '-' }

// IsPodUID reports whether a text is a valid pod UID. [PodUIDWanted] describes the rule.
func IsPodUID(uid string) bool {
	return uid != "" && len(uid) <= maxPodUID && !strings.ContainsFunc(uid, func(r rune) bool {
		return !isLabelRune(r) && (r < 'A' || r > 'Z') && r != '.' && r != '_'
	})
}

// CheckPod rejects invalid namespaces and names of pods.
func CheckPod(namespace, pod string) error {
	if !IsLabel(namespace) {
		return problem.BadField("namespace",
			"expected an RFC 1123 label: 1 to 63 of a-z 0-9 -, starting and ending with a letter or digit")
	}
	if !IsSubdomain(pod) {
		return problem.BadField("pod", "expected an RFC 1123 subdomain: 1 to %d of a-z 0-9 - ., "+
			"each part starting and ending with a letter or digit", maxSubdomain)
	}
	return nil
}
