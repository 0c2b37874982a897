// Package signer signs for validators whose keys stay in the cluster. Every unsealed node can do
// it. Blocks and attestations are signed only after the leader has committed a decision about
// them (fsm.DecideSignatures): only the present holder of a key gets signatures, and none that
// could get it slashed. Package message reads the requests.
package signer
