// Package wire has the Go types that are generated from openapi.yaml, for both servers and clients.
// It also encrypts the secrets that they send to each other.
package wire
