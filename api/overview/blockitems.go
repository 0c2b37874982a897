package overview

import (
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/internal/shell"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/format"
)

// blockMemory is how long a lost or wrongly paid block stays on the attention list.
const blockMemory = time.Hour

// lostBlockItems returns an attention item for each pod of a shared pool whose signed block never reached the chain. Other
// pods with the same key cannot step in, because only the first block requested for a slot is signed. The item disappears when
// the pod leaves the pool or is paused.
func (s *snapshot) lostBlockItems(view *fsm.View) (items []item) {
	if s.chain == nil {
		return nil
	}
	lost := map[*fsmpb.PoolPod][]beacon.Proposal{}
	var pods []*fsmpb.PoolPod
	for _, missed := range s.chain.Missed {
		if s.at.Sub(missed.At) > blockMemory {
			continue
		}
		for _, m := range s.unpausedSignersOf(view, missed.Slot) {
			if lost[m] == nil {
				pods = append(pods, m)
			}
			lost[m] = append(lost[m], missed)
		}
	}
	for _, m := range pods {
		items = append(items, lostBlockItem(m.GetPod(), lost[m]))
	}
	return items
}

// unpausedSignersOf returns the pods that got the signature of a missed block, and are not paused.
func (s *snapshot) unpausedSignersOf(view *fsm.View, slot uint64) []*fsmpb.PoolPod {
	return slices.DeleteFunc(s.signersOf(view, slot), func(m *fsmpb.PoolPod) bool {
		return view.FirstPause(fsm.TargetsOfPod(m.GetPod(), view.PoolName(m.GetPool()))) != nil
	})
}

// signersOf returns the pods that got a block signature for the slot from any member. It skips pods that have left their pool.
func (s *snapshot) signersOf(view *fsm.View, slot uint64) (pods []*fsmpb.PoolPod) {
	for _, member := range s.cluster.Members {
		for _, b := range s.reports[member.ID].Blocks {
			if b.Slot != slot {
				continue
			}
			if m := view.PoolPod(&fsmpb.Pod{Namespace: b.Namespace, Name: b.Pod, Uid: b.UID}); m != nil && !slices.Contains(pods, m) {
				pods = append(pods, m)
			}
		}
	}
	return pods
}

func lostBlockItem(p *fsmpb.Pod, lost []beacon.Proposal) item {
	it := podItem(attention.BlockLost, p, lost[0].At)
	it.title = it.object + " loses blocks"
	it.text = fmt.Sprintf("The chain lacks %s signed for this pod, the last in slot %d. Other pods cannot propose once it was signed.",
		format.Plural(len(lost), "block"), lost[len(lost)-1].Slot)
	it.action = "Check that its beacon node is synced and has peers, and that its builder delivers. Pause the pod until then."
	it.command = "keysteward pause --pod " + shell.Join(it.object) + " --reason 'loses blocks'"
	return it
}

// mispaid returns the blocks whose fees did not go to their pool's fee recipient. In a shared pool, several pods can use one
// key, so the key does not identify the proposing pod. mispaid looks that pod up in the members' lists of recently signed
// blocks, and leaves it empty if the block is no longer listed.
func (s *snapshot) mispaid() []beacon.Proposal {
	list := slices.Clone(s.chain.Mispaid)
	for i := range list {
		for _, member := range s.cluster.Members {
			for _, b := range s.reports[member.ID].Blocks {
				if b.Slot == list[i].Slot && list[i].Pod == "" {
					list[i].Namespace = b.Namespace
					list[i].Pod = b.Pod
				}
			}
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
