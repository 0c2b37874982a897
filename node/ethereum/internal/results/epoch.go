// Package results has the rules by which a pod of a shared pool is evaluated. The watcher finds
// what reached the chain in an [Epoch], package shares knows which pod asked for which signatures,
// and a [Record] sums up both for one pod.
//
// A pod's twin is another pod with the same key. A pod is at fault only if its twin, or the rest of
// the chain, did better.
package results

import "github.com/keysteward/keysteward/node/ethereum/validator"

// Epoch is what the chain has recorded of the shared keys in one epoch.
type Epoch struct {
	Number uint64
	// Proposals has the oldest first.
	Proposals []Proposal
	// Votes has, by the ID of their pool, the included attestations that can be compared with those
	// of other validators.
	Votes map[uint32][]KeyVote
	// Synced has the keys with an included sync committee message.
	Synced []validator.PublicKey
}

// Proposal is a slot in which a key had to propose.
type Proposal struct {
	Slot    uint64
	Key     validator.PublicKey
	Outcome Outcome
}

// Outcome says what became of a proposal.
type Outcome uint8

const (
	// Excused means that the proposal failed for a reason that is no pod's fault, such as a pause.
	Excused Outcome = iota
	// Landed means that the block is canonical.
	Landed
	// Lost means that the chain lacks the block, or the payload that its proposer had to publish.
	Lost
	// Doubtful is a loss that the network can explain, such as a reorg. A pod that publishes late
	// can cause such a loss too. So the pod goes last (see [Record.GoesLast]), but the loss does
	// not count as its fault.
	Doubtful
)

// KeyVote is the included attestation of a key.
type KeyVote struct {
	Key  *validator.PublicKey
	Vote Vote
}
