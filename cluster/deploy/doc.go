// Package deploy contains everything needed to run Keysteward in Kubernetes: container images
// (package image), a Helm chart, a kustomize base rendered from the chart, example validators, and
// the code that creates a cluster's Secrets (package secrets). This package itself contains only
// tests of the manifests. Some of the tests use a real API server.
package deploy
