// Package signer serves the HTTP API of Web3Signer to validator clients, on a port of its own. It uses only the status
// codes, bodies and content types that these clients know. They do not follow redirects, and some of them treat an answer
// with an unknown status as a signature.
package signer
