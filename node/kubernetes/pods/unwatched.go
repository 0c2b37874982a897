package pods

import (
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/format"
)

// maxNamed is the maximum number of namespaces that unwatchedPods.String lists.
const maxNamed = 5

// unwatchedPods summarizes the pods that have an allocation, are not proven to have stopped, and
// are in a namespace that is not watched. We cannot see when these pods terminate, so an operator
// must confirm it.
type unwatchedPods struct {
	pods       int
	namespaces []string // The names are sorted.
}

// unwatchedPods finds the allocations without proof of termination whose pods are in unwatched
// namespaces.
func (w *Watcher) unwatchedPods(view *fsm.View) (e unwatchedPods) {
	if len(w.cfg.Namespaces) == 0 {
		return e
	}
	seen := make(map[string]bool)
	for a := range view.Allocations() {
		if namespace := a.GetPod().GetNamespace(); a.GetProof() == nil && w.listWatchOf(namespace) == nil {
			e.pods++
			if !seen[namespace] {
				seen[namespace] = true
				e.namespaces = append(e.namespaces, namespace)
			}
		}
	}
	slices.Sort(e.namespaces)
	return e
}

// String returns a text for operators, or "" if there are no such pods.
func (e unwatchedPods) String() string {
	if e.pods == 0 {
		return ""
	}
	names := e.namespaces
	more := ""
	if len(names) > maxNamed {
		more = fmt.Sprintf(" and %d more", len(names)-maxNamed)
		names = names[:maxNamed]
	}
	return fmt.Sprintf(
		"%s keys in unwatched namespaces: %s%s; "+
			"their keys stay assigned until you run keysteward release --confirm-stopped",
		format.Count(e.pods, "pod holds", "pods hold"), strings.Join(names, ", "), more)
}

// logUnwatchedPods logs a warning about pods in unwatched namespaces, unless the warning is the
// same as last time.
func (l *controlLoop) logUnwatchedPods(view *fsm.View) {
	warning := l.w.unwatchedPods(view).String()
	if warning != l.unwatchedPods && warning != "" {
		l.w.log.Warn("pods hold keys in unwatched namespaces", "code", CodeNotFollowed, "reason", warning)
	}
	l.unwatchedPods = warning
}
