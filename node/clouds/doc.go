// Package clouds applies logical clouds to their Kubernetes clusters. Its controller runs on the leader: it generates keys,
// has certificates signed and renewed, applies namespaces, quotas, roles and bindings, and deletes what is no longer
// wanted.
//
// The replicated state holds the desired objects of each cloud, called its plan, and the progress in rows of type
// fsmpb.Certificate. Each cluster reference of a cloud has a main row, which tracks the cloud's objects in that cluster and
// the credential of the cloud's generation. A user with a generation of its own has another row, which tracks only that
// user's credential.
//
// DESIGN.md lists the steps and the effect of a crash between them.
package clouds
