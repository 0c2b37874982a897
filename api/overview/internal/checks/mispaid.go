package checks

import (
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/shell"
)

var BlockPaidElsewhere = &Kind{
	Code: "block-paid-elsewhere", Severity: critical, Area: wire.AreaKeys,
	Alert: generalAlert, Runbook: "fees-go-to-another-address",
	When: "a block of the last hour [paid another address](../validators/duties.md#who-was-paid) " +
		"than its pool's fee recipient, or on mainnet the zero address",
}

// blockRetention is how long a lost or wrongly paid block stays on the attention list.
const blockRetention = time.Hour

var mispaidBlocks = Check{Kinds: []*Kind{BlockPaidElsewhere}, Find: mispaidItems}

// mispaidItems returns attention items for recent blocks that paid their fees to the wrong address.
// Each pod or pool gets one item, about its latest such block.
func mispaidItems(f *facts.Facts) (items []Item) {
	if f.Chain == nil {
		return nil
	}
	named := make(map[string]bool)
	for _, b := range slices.Backward(f.MispaidBlocks()) {
		it := mispaidItem(b)
		if f.At.Sub(b.At) > blockRetention || named[it.Title] {
			continue
		}
		named[it.Title] = true
		items = append(items, it)
	}
	return items
}

func mispaidItem(b watcher.Proposal) Item {
	if b.PaidBy == "" {
		it := holderItem(BlockPaidElsewhere, b.Holder, b.At, "pays fees to another address")
		it.Text = fmt.Sprintf("Its block of slot %d paid %s instead of %s, the fee recipient of pool %s.",
			b.Slot, b.PaidTo, b.OwedTo, b.Pool)
		if b.OwedTo == "" {
			it.Text = fmt.Sprintf("Its block of slot %d paid the zero address, which burns the fees.", b.Slot)
		}
		it.Action = "Check the fee recipient in the validator client, " +
			"its beacon node and its builder, before the next block."
		return it
	}
	it := Item{
		Kind: BlockPaidElsewhere, Since: b.At,
		Title: "A builder paid the fees of pool " + b.Pool + " to another address",
		Scope: scope.Pool(b.Pool).AlsoFor(scope.Holder(b.Holder)),
		Text: fmt.Sprintf("In the block of slot %d, builder %s paid %s instead of %s.",
			b.Slot, b.PaidBy, b.PaidTo, b.OwedTo),
		Action: "Look up the validator's registration at the relay. If it has the pool's address, report the block " +
			"and stop using that relay. Otherwise the registration is outdated, or was signed with a keystore: " +
			"register again.",
		Command: "keysteward keys show " + shell.Join(b.Pubkey),
	}
	if b.OwedTo == "" {
		it.Text = fmt.Sprintf("In the block of slot %d, builder %s paid the zero address, which burns the fees.",
			b.Slot, b.PaidBy)
		it.Action = "Set a fee recipient in the validator client or in the pool, and check that the validator's " +
			"registration at the relay has it."
	}
	return it
}
