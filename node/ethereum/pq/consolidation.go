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

// knownTarget is what a judge has looked up about the target of consolidations.
type knownTarget struct {
	// own is nil for a validator outside the cluster, and facts is nil if nothing is known of it.
	own   *fsmpb.Key
	facts *fsmpb.PQTarget
	// sent is its request on the chain or on the way there. expected can also be in a file.
	sent, expected *fsmpb.PQRequest
}

func (j *Judge) targetOf(pubkey []byte) knownTarget {
	t, isKnown := j.targets[string(pubkey)]
	if !isKnown {
		row := j.view.PQValidator(pubkey)
		t.own = j.view.Key(pubkey)
		t.facts = j.describeTarget(t.own, row.GetAsTarget())
		t.sent = cmp.Or(fsm.PQRequestOnChain(row), requestInFlight(j.view, row))
		t.expected = DecidingRequest(j.view, row)
		j.targets[string(pubkey)] = t
	}
	return t
}

// problemOfConsolidation follows is_valid_consolidation and apply_consolidation of the consensus
// specifications. isOnChain is set if the source's request has been sent.
func (j *Judge) problemOfConsolidation(source *fsmpb.Key, pubkey []byte, isOnChain bool) (*Problem, string) {
	t := j.targetOf(pubkey)
	request := t.expected
	if isOnChain {
		request = t.sent // A file of the target may never be sent.
	}
	switch {
	case t.facts == nil:
		return OtherOwner, fmt.Sprintf("the owner of %#x could not be checked yet", pubkey)
	case t.facts.GetEnded():
		return TargetEnded, fmt.Sprintf("target %#x", pubkey)
	case !bytes.Equal(t.facts.GetOwner(), j.view.OwnerOf(source)), isInOtherPool(t.own, source):
		return OtherOwner, fmt.Sprintf("target %#x", pubkey)
	case t.own.GetRetiredReason() == fsm.RetiredOperator, t.own.GetRetiredReason() == fsm.RetiredExported:
		return TargetRetired, fmt.Sprintf("target %#x", pubkey)
	case len(request.GetPublicKey()) > 0:
		return j.problemOfThreshold(pubkey, t.facts, request)
	case j.isUnread(t):
		return nil, ""
	}
	return TargetUnregistered, fmt.Sprintf("target %#x", pubkey)
}

// isUnread reports whether a target's request is unknown. That of a validator outside the cluster
// may be, until a state has been read.
func (j *Judge) isUnread(t knownTarget) bool {
	return t.own == nil && t.sent == nil && j.view.PQChain().GetStateSlot() == 0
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
