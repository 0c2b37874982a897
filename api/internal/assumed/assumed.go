// Package assumed decides when a key waits for a source epoch that its watermark has assumed (fsm/signing_source.go), and has
// the words for that, so that the attention list and the answer for one key agree.
package assumed

import (
	"fmt"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
)

// graceEpochs is how long the chain may stay below an assumed source.
const graceEpochs = 2

// Command ends the wait. It needs the keys as its arguments.
const Command = "keysteward keys history confirm-chain"

// Advice precedes [Command].
const Advice = "Find out which chain the former signers followed, which includes this cluster before a restore. " +
	"Only if it was that of the servers' beacon nodes, confirm it: a key that has voted on another chain can be slashed."

// Waits reports whether a pod cannot attest with a key, because the chain of the servers' beacon nodes has stayed below the
// key's assumed source. A head before the watermark says nothing about the chain: the beacon node may lag.
func Waits(view *fsm.View, h *fsmpb.SigningHistory, chain beacon.Finality) bool {
	watermark := h.GetAttestation().GetTarget()
	staysBelow := h.GetAssumedSource() > chain.Justified && chain.Present >= watermark+graceEpochs
	return staysBelow && chain.Head >= watermark && view.IsWithSigner(view.Key(h.GetPubkey()))
}

// Cause explains the wait.
func Cause(assumed, justified uint64) string {
	return fmt.Sprintf("A former signer may have voted with source epoch %d, but the chain has justified only epoch %d. "+
		"Attestations are refused until it justifies again, which it cannot do while a third of its stake is missing.", assumed, justified)
}
