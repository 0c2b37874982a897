// Package kubeconfig reads the kubeconfig that an operator registers for a Kubernetes cluster, and
// writes the kubeconfigs for users of logical clouds.
//
// The package uses no files, environment, clock or network. A registered kubeconfig is untrusted
// input, yet the Keysteward server connects with it. So [Parse] rejects settings that would make
// Keysteward run a program, read a local file, use a proxy or skip TLS verification. Its errors
// explain what to use instead. [Cluster.Canonical] contains only the fields that Parse understands.
package kubeconfig
