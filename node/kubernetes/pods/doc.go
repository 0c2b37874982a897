// Package pods watches the pods of a Kubernetes cluster. For each pod that holds keys, it records
// in the replicated state which Kubernetes node the pod runs on, when the pod is deleted, and when
// it is proven to have stopped.
//
// The [Watcher] runs on every Keysteward node, so that a new leader knows what happened while there
// was no leader. The [Controller] runs on the leader, and is the only part that proposes changes.
// Package podproof decides what counts as proof. ../DESIGN.md says which deleted pods are
// remembered, and for how long.
package pods
