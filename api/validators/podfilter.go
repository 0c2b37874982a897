package validators

import (
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// podFilter returns a function that matches keys against the query parameters "namespace" and
// "pod". It considers only the pods that [keyOf] shows to the caller.
func podFilter(c *httpserver.Call) func(*fsmpb.Key) bool {
	wantedNamespace := c.Query.Get("namespace")
	wantedPod := c.Query.Get("pod")
	if wantedNamespace == "" && wantedPod == "" {
		return func(*fsmpb.Key) bool { return true }
	}
	matches := func(namespace, pod string) bool {
		return (wantedNamespace == "" || wantedNamespace == namespace) && (wantedPod == "" || wantedPod == pod)
	}
	matchesPod := func(p *fsmpb.Pod) bool { return matches(p.GetNamespace(), p.GetName()) }
	return func(k *fsmpb.Key) bool {
		namespace, pod, _ := strings.Cut(k.GetReservedBy(), "/")
		return matches(namespace, pod) || matchesPod(k.GetHolder()) || slices.ContainsFunc(c.PodsOf(k), matchesPod)
	}
}
