// Package clients tests Keysteward from outside: with a generated TypeScript client, with a Go
// module that is built without cgo, and with the command line for Windows under Wine. Each talks to
// a follower of three real nodes with a real Kubernetes API. `make test-clients` runs all of these
// tests, and CI runs only the TypeScript tests.
//
// `make test-clients` also builds modules with the manual's remedies for Kubernetes versions and
// for vendoring. CI also runs a controller in a Go module of its own while nodes fail.
package clients
