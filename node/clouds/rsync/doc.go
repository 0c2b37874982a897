// Package rsync is a client of EMCO's resource synchronizer, which applies AppContexts from an etcd
// to the Kubernetes clusters that it manages. See docs/clouds/emco.md.
package rsync
