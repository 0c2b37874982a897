package clouds

import (
	"maps"
	"strings"

	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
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

// annotationStartLevel has the labels of Pod Security that [labelDefaultLevel] stands for in a
// namespace. The labels themselves cannot say that, because another cloud in the namespace may set
// them for a while.
const annotationStartLevel = "keysteward.io/start-pod-security"

// applyDefaultLevel adds the labels of Pod Security that [labelDefaultLevel] stands for. The
// argument n is nil if the namespace does not exist, or cannot be read.
func (m namespaceMeta) applyDefaultLevel(n *core.Namespace) {
	if m.labels[labelDefaultLevel] == "" {
		return
	}
	start := m.startLevel(n)
	m.annotations[annotationStartLevel] = start.String()
	if m.labels[labelEnforce] != "" {
		return
	}
	if n != nil {
		owners := ownersOf(n, labelFields)
		maps.DeleteFunc(start, func(name, _ string) bool { return !owners[name].ours && len(owners[name].others) > 0 })
	}
	maps.Copy(m.labels, withoutKeysOf(start, m.labels))
}

func (m namespaceMeta) startLevel(n *core.Namespace) labels.Set {
	level := m.labels[labelDefaultLevel]
	// Without "warn", Kubernetes silently accepts a Deployment and then rejects its pods.
	strict := labels.Set{labelEnforce: level, podSecurityPrefix + "warn": level}
	if n == nil {
		return strict
	}
	if text, isKnown := n.Annotations[annotationStartLevel]; isKnown {
		if start, err := labels.ConvertSelectorToLabelsMap(text); err == nil {
			return start
		}
		return strict
	}
	if m.labels[labelEnforce] != "" {
		return strict // The present level is another cloud's.
	}
	start := labels.Set{}
	for name, owners := range ownersOf(n, labelFields) {
		if owners.ours && strings.HasPrefix(name, podSecurityPrefix) {
			start[name] = n.Labels[name]
		}
	}
	return start
}
