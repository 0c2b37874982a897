// Package kubetest runs a real Kubernetes API server with etcd for tests, and optionally
// kube-controller-manager. The processes have their own CA, use one loopback port and the test's
// temporary directory, and stop when the test ends. No kubelet runs, so pods exist only as API
// objects. The programs come from node/test/programs.
//
// Tests without programs, and those in virtual time, use [Simulated] instead.
package kubetest
