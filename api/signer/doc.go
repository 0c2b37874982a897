// Package signer serves the HTTP API of Web3Signer to validator clients, on a port of its own. It
// uses only the status codes, bodies and content types that these clients know. The clients do not
// follow redirects. If an answer has an unexpected status code, some of them mistake its body for a
// signature.
//
// In this package, a holder is an authenticated caller. It is either a pod, or an operator's tool,
// which names no pod.
package signer
