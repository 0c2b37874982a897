// Package clouds applies logical clouds to their Kubernetes clusters. Its controller runs on the
// leader. It generates keys, has certificates signed and renewed, applies namespaces, quotas, roles
// and bindings, and deletes what is no longer wanted.
//
// The replicated state holds the desired objects of each cloud, which are called its plan. It
// tracks the progress in records of type fsmpb.Certificate, which are called rows. Each cluster
// reference of a cloud has one main row. The main row tracks the cloud's objects in that cluster,
// and the credential of the cloud's current generation. A user who has a separate generation gets
// an additional row, which tracks only that user's credential. A generation is a number that grows
// when a key is rotated. It is part of the user's name in Kubernetes, so the credentials of earlier
// generations lose their permissions.
//
// Some clusters are reached through parts of EMCO, the Edge Multi-Cluster Orchestrator: its
// deployment service rsync (unrelated to the Unix tool), and its in-cluster agent, the monitor.
//
// DESIGN.md lists the steps and the effect of a crash between them.
package clouds
