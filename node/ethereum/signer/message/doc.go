// Package message computes the signing root of a remote signing request (Web3Signer's eth2 API)
// from its payload, and reads the slot or epochs for the slashing rules. If the request includes a
// signing root, that root is only compared with the computed one.
//
// The package is stateless, and uses no clock, disk or network.
package message
