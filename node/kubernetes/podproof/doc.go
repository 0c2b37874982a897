// Package podproof decides whether Kubernetes objects prove that a pod's containers can no longer
// run. The answer determines when keys may move to another pod. So each rule is a small predicate
// that gives a reason, and doubtful evidence never counts as proof. The package has no clock and
// sends no requests. ../DESIGN.md lists the facts about Kubernetes that the rules rely on.
package podproof
