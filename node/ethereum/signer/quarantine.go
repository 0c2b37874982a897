package signer

import (
	"fmt"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/format"
)

// isOfPool reports whether a pod has joined the pool, holds keys of it, or waits for some.
func isOfPool(view *fsm.View, p *fsmpb.Pod, pool uint32) bool {
	if joined := view.PoolPod(p); joined != nil {
		return joined.GetPool() == pool
	}
	if a := view.Allocation(p.GetNamespace(), p.GetName()); a != nil && a.GetPod().GetUid() == p.GetUid() {
		return a.GetPool() == pool
	}
	r := view.Request(p.GetNamespace(), p.GetName())
	return r != nil && r.GetPod().GetUid() == p.GetUid() && r.GetPool() == pool
}

// refuseQuarantined returns the refusal for a key that waits in the pod's own pool. A validator
// client that was moved with its list of keys asks for such keys, which is no fault.
func (s *Signer) refuseQuarantined(view *fsm.View, k *fsmpb.Key) error {
	clock := beaconapi.Clock{
		Genesis:  s.chain.GenesisTime,
		Slot:     time.Duration(s.chain.SecondsPerSlot) * time.Second,
		PerEpoch: uint64(s.chain.SlotsPerEpoch), //nolint:gosec // positive
	}
	var until string
	switch end := watcher.QuarantineEnd(view, k, clock, s.clock.Now()); {
	case !end.IsZero():
		until = "about " + format.Time(end)
	case k.GetProof() == nil:
		until = "an operator confirms that its old validator is stopped: see keysteward keys confirm-stopped"
	default:
		until = "its checks have passed: see keysteward keys show"
	}
	return refusedError(&fsm.Refusal{
		Code:   Quarantined,
		Detail: fmt.Sprintf("key 0x%x of this pod's pool is in quarantine until %s", k.GetPubkey(), until),
	})
}
