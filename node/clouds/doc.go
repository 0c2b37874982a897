// Package clouds applies logical clouds to their Kubernetes clusters. Its controller runs on the
// leader: it generates keys, has certificates signed and renewed, applies namespaces, quotas, roles
// and bindings, and deletes what is no longer wanted. The desired state is in the replicated state;
// DESIGN.md lists the steps and the effect of a crash between them.
package clouds
