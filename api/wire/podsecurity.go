package wire

import (
	"maps"
	"strings"
)

// These labels of a logical cloud set its namespace's Pod Security level.
const (
	// PodSecurityPrefix is the prefix of the labels of Kubernetes' Pod Security Admission.
	PodSecurityPrefix = "pod-security.kubernetes.io/"
	// PodSecurityEnforce has the level.
	PodSecurityEnforce = PodSecurityPrefix + "enforce"
	// PodSecurityDefault takes the place of a level in a cloud that a caller with limits has
	// created. Its value is "restricted". A namespace that Keysteward creates starts at that level,
	// and one that exists keeps its own.
	PodSecurityDefault = "keysteward.io/default-pod-security"
)

// NoPodSecurity is the value of [PodSecurityEnforce] with which a request removes a cloud's level.
const NoPodSecurity = "none"

// HasPodSecurity reports whether a cloud's labels have a level, or the default.
func HasPodSecurity(labels map[string]string) bool {
	return labels[PodSecurityEnforce] != "" || labels[PodSecurityDefault] != ""
}

// KeepPodSecurity returns the labels that a cloud has after a request. If the request names no
// level, the stored one stays, with the other labels of Pod Security.
func KeepPodSecurity(requested, stored map[string]string) map[string]string {
	labels := make(map[string]string)
	for name, value := range stored {
		isPartOfLevel := name == PodSecurityDefault || strings.HasPrefix(name, PodSecurityPrefix)
		if isPartOfLevel && HasPodSecurity(stored) && requested[PodSecurityEnforce] == "" {
			labels[name] = value
		}
	}
	maps.Copy(labels, requested)
	if labels[PodSecurityEnforce] != "" {
		delete(labels, PodSecurityDefault)
	}
	if labels[PodSecurityEnforce] == NoPodSecurity {
		delete(labels, PodSecurityEnforce)
	}
	return labels
}
