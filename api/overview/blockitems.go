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

// blockRetention is how long a lost or wrongly paid block stays on the attention list.
const blockRetention = time.Hour

// signaturesOf returns the pods of shared pools for which the slot's block was signed, as far as
// the members' reports still list them.
func (ov *fullOverview) signaturesOf(slot uint64) (signed []shares.SignedBlock) {
	for _, member := range ov.cluster.Members {
		for _, b := range ov.reports[member.ID].Blocks {
			if b.Slot == slot {
				signed = append(signed, b)
			}
		}
	}
	return signed
}

// mispaidBlocks returns the blocks whose fees did not go to their pool's fee recipient. In a shared
// pool, several pods can use one key, so the key does not identify the proposing pod. mispaidBlocks
// looks that pod up in the members' lists of recently signed blocks, and leaves it empty if the
// block is no longer listed.
func (ov *fullOverview) mispaidBlocks() []beacon.Proposal {
	list := slices.Clone(ov.chain.Mispaid)
	for i := range list {
		if signed := ov.signaturesOf(list[i].Slot); len(signed) > 0 && list[i].Pod == "" {
			list[i].Namespace = signed[0].Namespace
			list[i].Pod = signed[0].Pod
		}
	}
	return list
}

// mispaidItems returns attention items for recent blocks that paid their fees to the wrong address.
// Each pod or pool gets one item, about its latest such block.
func (ov *fullOverview) mispaidItems() (items []item) {
	if ov.chain == nil {
		return nil
	}
	named := make(map[string]bool)
	for _, b := range slices.Backward(ov.mispaidBlocks()) {
		it := mispaidItem(b)
		if ov.at.Sub(b.At) > blockRetention || named[it.title] {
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
		it.text = fmt.Sprintf("Its block of slot %d paid %s instead of %s, the fee recipient of pool %s.",
			b.Slot, b.PaidTo, b.OwedTo, b.Pool)
		it.action = "Check the fee recipient in the validator client, " +
			"its beacon node and its builder, before the next block."
		return it
	}
	return item{
		kind: attention.BlockPaidElsewhere, object: b.Pool, since: b.At,
		title:            "A builder paid the fees of pool " + b.Pool + " to another address",
		visibleToLimited: func(c *access.Caller) bool { return seesHolder(c, b.Holder) },
		text: fmt.Sprintf("In the block of slot %d, builder %s paid %s instead of %s.",
			b.Slot, b.PaidBy, b.PaidTo, b.OwedTo),
		action: "Look up the validator's registration at the relay. " +
			"If it has the pool's address, report the block and drop that relay. " +
			"Otherwise it is an older one, or was signed with a keystore: register again.",
		command: "keysteward keys show " + shell.Join(b.Pubkey),
	}
}
