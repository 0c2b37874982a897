// Package message computes the signing root of a remote signing request (Web3Signer's eth2 API) from
// its payload, and reads the slot or epochs for the slashing rules. A root that the request states is
// only compared with the computed one.
//
// It has no state, clock, disk or network.
package message
