// Package rsync is a client of rsync, the resource synchronizer of EMCO (the Edge Multi-Cluster
// Orchestrator). It is unrelated to the Unix tool. rsync reads sets of Kubernetes objects, called
// AppContexts, from etcd, and applies them to the clusters that it manages. See
// docs/clouds/emco.md.
package rsync
