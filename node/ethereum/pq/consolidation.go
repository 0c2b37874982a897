package pq

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const (
	gweiPerETH = 1_000_000_000
	// compoundingThreshold is the default sweep threshold of a validator with 0x02 credentials, in
	// ETH. That of any other is [fsm.MinSweepThreshold].
	compoundingThreshold = 2048
	compoundingPrefix    = 0x02
)

// Sources iterates over the cluster's validators that are to be consolidated into the target at
// Izar. It omits those that are ending, because the chain skips them.
func Sources(view *fsm.View, target []byte) iter.Seq[*fsmpb.Key] {
	return func(yield func(*fsmpb.Key) bool) {
		for row := range view.PQSourcesOf(target) {
			k := view.Key(row.GetPubkey())
			isSource := k != nil && !isEnding(k) && bytes.Equal(DecidingRequest(view, row).GetTarget(), target)
			if isSource && !yield(k) {
				return
			}
		}
	}
}

// problemOfConsolidation follows is_valid_consolidation and apply_consolidation of the consensus
// specifications. isOnChain is set if the source's request has been sent.
func (j *Judge) problemOfConsolidation(source *fsmpb.Key, pubkey []byte, isOnChain bool) (*Problem, string) {
	row := j.view.PQValidator(pubkey)
	own := j.view.Key(pubkey)
	target := j.describeTarget(own, row.GetAsTarget())
	request := DecidingRequest(j.view, row)
	if isOnChain {
		// A file of the target may never be sent.
		request = cmp.Or(fsm.PQRequestOnChain(row), j.view.PQRequestInFlight(row))
	}
	switch {
	case target == nil:
		return OtherOwner, fmt.Sprintf("the owner of %#x could not be checked yet", pubkey)
	case target.GetEnded():
		return TargetEnded, fmt.Sprintf("%#x", pubkey)
	case !bytes.Equal(target.GetOwner(), j.view.OwnerOf(source)), isInOtherPool(own, source):
		return OtherOwner, fmt.Sprintf("%#x", pubkey)
	case len(request.GetPublicKey()) > 0:
		return j.problemOfThreshold(pubkey, target, request)
	case own == nil && request == nil && j.view.PQChain().GetStateSlot() == 0:
		// The requests of a validator outside the cluster are unknown until a state has been read.
		return nil, ""
	}
	return TargetUnregistered, fmt.Sprintf("%#x", pubkey)
}

// isInOtherPool tells owners apart who share a withdrawal address, as the operators of a staking
// protocol do. The target may be nil. One that was exported is in no pool any more.
func isInOtherPool(target, source *fsmpb.Key) bool {
	return target != nil && target.GetRetiredReason() != fsm.RetiredExported && fsm.PoolID(target) != fsm.PoolID(source)
}

// describeTarget joins what the cluster knows of its own key with what the leader has looked up.
// Both may be nil, and then so is the result. A retired key is no longer watched.
func (j *Judge) describeTarget(own *fsmpb.Key, seen *fsmpb.PQTarget) *fsmpb.PQTarget {
	if own == nil || (seen != nil && own.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED && !isEnding(own)) {
		return seen
	}
	credentials := j.view.CurrentCredentials(own)
	return &fsmpb.PQTarget{
		Owner:                j.view.OwnerOf(own),
		Ended:                isEnding(own) || seen.GetEnded(),
		EffectiveBalanceGwei: own.GetEffectiveBalanceGwei(),
		Compounding:          len(credentials) > 0 && credentials[0] == compoundingPrefix,
	}
}

// problemOfThreshold compares effective balances. Rewards above them are paid out if they do not
// fit, which costs no stake.
func (j *Judge) problemOfThreshold(pubkey []byte, target *fsmpb.PQTarget, r *fsmpb.PQRequest) (*Problem, string) {
	threshold := uint64(r.GetSweepThreshold())
	if threshold < fsm.MinSweepThreshold || threshold > fsm.MaxSweepThreshold {
		threshold = fsm.MinSweepThreshold
		if target.GetCompounding() {
			threshold = compoundingThreshold
		}
	}
	sum := (target.GetEffectiveBalanceGwei() + j.incomingOf(pubkey)) / gweiPerETH
	if threshold >= sum {
		return nil, ""
	}
	return ThresholdTooLow, fmt.Sprintf("%#x would have %d ETH, but takes %d", pubkey, sum, threshold)
}

func (j *Judge) incomingOf(target []byte) uint64 {
	gwei, isKnown := j.incoming[string(target)]
	if !isKnown {
		for k := range Sources(j.view, target) {
			gwei += k.GetEffectiveBalanceGwei()
		}
		j.incoming[string(target)] = gwei
	}
	return gwei
}
