// Package signer signs messages for validators whose keys stay in the cluster. Every unsealed node
// can sign.
//
// A block or an attestation is signed only after the leader has committed a decision that allows it
// (fsm.DecideSignatures). The decision ensures that only a pod that currently may use the key gets
// a signature, and that no signature can get the validator slashed.
//
// A node first checks that the pod may use the key (access.go), and that the beacon nodes confirm
// an attestation (confirm.go). The request then waits in up to two queues: for the leader's
// decision (decisions.go, batches.go), and for a processor (scheduler.go). The present slot comes
// from the clocks of the majority (package wallclock). Package message parses the requests.
package signer
