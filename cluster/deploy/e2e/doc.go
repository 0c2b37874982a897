// Package e2e tests the chart on a real Kubernetes cluster (`make e2e`). The tests install the
// chart, give keys to validators, and inject faults into pods, nodes and disks. They have the build
// tag e2e and need the nodes that scripts/test/e2e starts.
//
// Each validator writes a journal of when it ran and with which keys. The journals are stored
// outside of Kubernetes and Keysteward. They show whether a key was ever in two places at once.
package e2e
