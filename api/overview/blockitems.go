package overview

import (
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/shell"
)

// blockMemory is how long a lost or wrongly paid block stays on the attention list.
const blockMemory = time.Hour

// signaturesOf says which pods of shared pools got the block of a slot signed, as far as the members remember.
func (s *snapshot) signaturesOf(slot uint64) (signed []shares.SignedBlock) {
	for _, member := range s.cluster.Members {
		for _, b := range s.reports[member.ID].Blocks {
			if b.Slot == slot {
				signed = append(signed, b)
			}
		}
	}
	return signed
}

// mispaid returns the blocks whose fees did not go to their pool's fee recipient. In a shared pool, several pods can use one
// key, so the key does not identify the proposing pod. mispaid looks that pod up in the members' lists of recently signed
// blocks, and leaves it empty if the block is no longer listed.
func (s *snapshot) mispaid() []beacon.Proposal {
	list := slices.Clone(s.chain.Mispaid)
	for i := range list {
		if signed := s.signaturesOf(list[i].Slot); len(signed) > 0 && list[i].Pod == "" {
			list[i].Namespace = signed[0].Namespace
			list[i].Pod = signed[0].Pod
		}
	}
	return list
}

// mispaidItems returns attention items for recent blocks that paid their fees to the wrong address. Each pod or pool gets one
// item, about its latest such block.
func (s *snapshot) mispaidItems() (items []item) {
	if s.chain == nil {
		return nil
	}
	named := make(map[string]bool)
	for _, b := range slices.Backward(s.mispaid()) {
		it := mispaidItem(b)
		if s.at.Sub(b.At) > blockMemory || named[it.title] {
			continue
		}
		named[it.title] = true
		items = append(items, it)
	}
	return items
}

func mispaidItem(b beacon.Proposal) item {
	if b.PaidBy == "" {
		it := holderItem(attention.BlockPaidElsewhere, b.Holder, b.At, "pays fees to another address")
		it.text = fmt.Sprintf("Its block of slot %d paid %s instead of %s, the fee recipient of pool %s.", b.Slot, b.PaidTo, b.OwedTo, b.Pool)
		it.action = "Check the fee recipient in the validator client, its beacon node and its builder, before the next block."
		return it
	}
	return item{
		kind: attention.BlockPaidElsewhere, object: b.Pool, since: b.At,
		title:    "A builder paid the fees of pool " + b.Pool + " to another address",
		concerns: func(c *access.Caller) bool { return seesHolder(c, b.Holder) },
		text:     fmt.Sprintf("In the block of slot %d, builder %s paid %s instead of %s.", b.Slot, b.PaidBy, b.PaidTo, b.OwedTo),
		action: "Look up the validator's registration at the relay. If it has the pool's address, report the block and drop that relay. " +
			"Otherwise it is an older one, or was signed with a keystore: register again.",
		command: "keysteward keys show " + shell.Join(b.Pubkey),
	}
}
