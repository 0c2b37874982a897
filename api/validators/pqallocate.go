package validators

import (
	"context"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/pqwire"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/refusaltext"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pq"
)

var nextSlot = wire.Reason{
	Code:   reasonNextSlot,
	Detail: "the leaves of this slot were given out already, and a post-quantum key needs new ones",
}

// firstDisclosure is earlier than any version that discloses post-quantum keys.
var firstDisclosure = time.Date(2027, time.January, 1, 0, 0, 0, 0, time.UTC)

// leafClock gives the time of a disclosure. It continues from a checked time by the monotonic
// clock, so that a jump of the wall clock during a long poll has no effect.
type leafClock struct {
	chain   *Chain
	checked time.Time
}

func (l leafClock) now() *fsmpb.LeafTime {
	t := l.chain.timeAt(l.checked.Add(time.Since(l.checked)))
	return &fsmpb.LeafTime{
		Slot: t.Slot, Epoch: t.Slot / t.SlotsPerEpoch,
		EarliestSlot: min(t.Slot, l.chain.timeAt(firstDisclosure).Slot),
		SlotMs:       uint64(clockOf(l.chain).Slot.Milliseconds()), //nolint:gosec // positive
	}
}

// checkedClock fails unless the caller's clock or a beacon node confirms the leader's clock. A
// wrong slot gives leaves that another holder has had, or will get after a restore. Caller and
// leader may share a wrong source of time, so a block from the leader's future outweighs both.
func (s *Service) checkedClock(ctx context.Context, callers time.Time) (leafClock, error) {
	l := leafClock{chain: s.cfg.Chain, checked: time.Now()}
	isConfirmed := l.checked.Sub(callers).Abs() <= clockOf(l.chain).Slot
	head, hasHead := s.headSlot(ctx)
	switch slot := l.now().GetSlot(); {
	case hasHead && head > slot+1:
		return l, fmt.Errorf("the beacon chain has reached slot %d, but it is slot %d by the leader's clock: "+
			"correct that clock, which decides the leaves of post-quantum keys", head, slot)
	case isConfirmed, hasHead && head+1 >= slot:
		return l, nil
	}
	return l, fmt.Errorf("it is %s by the leader's clock and %s by the caller's, and no beacon node confirms the "+
		"former: correct the clocks, which decide the leaves of post-quantum keys",
		l.checked.UTC().Format(time.RFC3339), callers.UTC().Format(time.RFC3339))
}

// headSlot has no answer before genesis, when a head says nothing about the time.
func (s *Service) headSlot(ctx context.Context) (slot uint64, isKnown bool) {
	if s.cfg.HeadSlot == nil {
		return 0, false
	}
	ctx, cancel := context.WithTimeout(ctx, justifiedTimeout)
	defer cancel()
	slot, err := s.cfg.HeadSlot(ctx)
	return slot, err == nil && slot > 0
}

// disclosePQKeys adds the post-quantum keys whose leaves the state machine has given to the pod.
func (s *Service) disclosePQKeys(
	c *httpserver.Call, to wire.Recipient, all []fsm.PQDisclosure, a *wire.Allocation,
) (err error) {
	seeds := make([]byte, 0, len(all)*leanxmss.SeedLength)
	defer clear(seeds[:cap(seeds)])
	for _, d := range all {
		k := d.Key
		listed := wire.PodPQKey{Pubkey: httpserver.Hex(k.GetPubkey()), Files: pqwire.Key(k.GetChainId(), pq.KeyOf(k))}
		if d.Refusal != nil {
			listed.Obstacle = refusaltext.Of(d.Refusal.Detail)
			a.PostQuantumKeys = append(a.PostQuantumKeys, listed)
			continue
		}
		listed.XmssCacheSha256 = httpserver.Hex(k.GetTrees().GetXmssCacheSha256())
		listed.VrfCacheSha256 = httpserver.Hex(k.GetTrees().GetVrfCacheSha256())
		listed.Files, err = pqwire.KeyFiles(s.filesOf(k, d.Used))
		if err != nil {
			return err
		}
		seed, err := s.seedToDisclose(c, k)
		if err != nil {
			return fmt.Errorf("get the account seed of key %x: %w", k.GetPubkey(), err)
		}
		seeds = append(seeds, seed...)
		clear(seed)
		a.PostQuantumKeys = append(a.PostQuantumKeys, listed)
	}
	if len(seeds) > 0 {
		a.AccountSeeds, err = to.Seal(wire.SeedAllocationInfo(a.ClusterID, a.Namespace, a.Pod, a.PodUID), seeds)
	}
	return err
}

// prunedKeyEnd returns when no pod can get a pruned key any more. It is zero for a full key.
func (s *Service) prunedKeyEnd(k *fsmpb.PQKey) time.Time {
	if k == nil || s.cfg.Chain == nil || !pq.SizeOf(k).IsPruned() {
		return time.Time{}
	}
	return clockOf(s.cfg.Chain).TimeOf(fsm.PQKeyEnd(k)).UTC()
}
