// Package kubeconfig reads the kubeconfig that an operator registers for a Kubernetes cluster, and writes the kubeconfigs
// for users of logical clouds.
//
// It uses no files, environment, clock or network. A registered kubeconfig is untrusted input that
// the server uses. So [Parse] rejects settings that would make the server run a program, read a
// local file, use a proxy or trust any server, and explains the alternative. [Cluster.Canonical]
// contains only the fields that Parse understands.
package kubeconfig
