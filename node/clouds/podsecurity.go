package clouds

import (
	"maps"
	"strings"

	core "k8s.io/api/core/v1"
)

// labelDefaultLevel takes the place of a Pod Security level in a cloud that a caller with limits has
// created. Without a level she could run pods that take over their Kubernetes node. Yet a namespace
// that was kept may have workloads that a stricter level would refuse to restart. So a new namespace
// starts at the label's value, and one that exists keeps its level.
const labelDefaultLevel = "keysteward.io/default-pod-security"

const (
	podSecurityPrefix = "pod-security.kubernetes.io/"
	labelEnforce      = podSecurityPrefix + "enforce"
)

// applyDefaultLevel adds the labels of Pod Security that [labelDefaultLevel] stands for. The
// argument n is nil if the namespace does not exist, or cannot be read.
func (m namespaceMeta) applyDefaultLevel(n *core.Namespace) {
	level := m.labels[labelDefaultLevel]
	if level == "" || m.labels[labelEnforce] != "" {
		return
	}
	// Without "warn", Kubernetes silently accepts a Deployment and then rejects its pods.
	defaults := map[string]string{labelEnforce: level, podSecurityPrefix + "warn": level}
	if n != nil {
		clear(defaults)
		for name, owners := range ownersOf(n, labelFields) {
			if owners.ours && strings.HasPrefix(name, podSecurityPrefix) {
				defaults[name] = n.Labels[name]
			}
		}
	}
	maps.Copy(m.labels, withoutKeysOf(defaults, m.labels))
}
