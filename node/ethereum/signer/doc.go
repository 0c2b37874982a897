// Package signer signs messages for validators whose keys stay in the cluster. Every unsealed node can sign.
//
// A block or an attestation is signed only after the leader has committed a decision that allows it (fsm.DecideSignatures).
// The decision ensures that only a pod that currently may use the key gets a signature, and that no signature can get the
// validator slashed.
//
// A request waits in up to two queues: for the leader's decision (batches.go), and then for a processor (turns.go). Package
// message parses the requests.
package signer
