// Package transfer has the commands that move keys and their slashing protection into and out of
// the cluster.
package transfer
