package pqchain

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// isProcessed reports whether the state that was read last has processed the validator's request.
func (o *observation) isProcessed(p progress) bool {
	return o.log != nil && o.log.position < p.processed
}

// awaitsState reports whether a newer finalized state would decide the validator's request. A
// request that equals the registration can still undo another that was sent between the two.
func (o *observation) awaitsState(p progress) bool {
	if o.log == nil || o.log.position >= p.finalized || o.row.GetSent().GetIgnored() != "" {
		return false
	}
	return !o.isProcessed(p) && (isUndecided(o.row) || !o.isOnlyLog)
}

// judge marks a request as ignored if the finalized state has processed it without effect. The
// validator must have been looked up since, so that no outdated index hides its registration.
func (r *reader) judge(o *observation, p progress) {
	v, isSeen := r.seen[o.pubkey]
	if !isSeen || !o.isInState || !o.isProcessed(p) || !isUndecided(o.row) {
		return
	}
	sent := proto.CloneOf(o.row.GetSent())
	sent.Ignored, sent.Final = r.whyIgnored(o.log, v), true
	o.row.Sent = sent
}

// whyIgnored follows process_validator_pq_registration_request. It sees the validators only as they
// are now, so it may find no reason.
func (r *reader) whyIgnored(log *request, v headValidator) string {
	switch {
	case !v.exists:
		return "the validator is not in the beacon state yet"
	case v.asTarget.GetEnded():
		return "the validator is exiting or has exited"
	case len(log.body.GetTarget()) > 0:
		return r.whyConsolidationIgnored(log)
	}
	parameter := leanxmss.PublicKey(log.body.GetPublicKey()).Parameter()
	isOfOther := func(k registeredKey) bool { return k.key.Parameter() == parameter && uint64(k.index) != v.index }
	if i := slices.IndexFunc(r.state.keys, isOfOther); i >= 0 {
		return fmt.Sprintf("validator %d has registered the same key", r.state.keys[i].index)
	}
	return "the validator may have lacked its place in the beacon state or its withdrawal address at that time"
}

func (r *reader) whyConsolidationIgnored(log *request) string {
	pubkey := validator.PublicKey(log.body.GetTarget())
	target, isSeen := r.seen[pubkey]
	entry, isKept := r.state.entries[target.index]
	switch {
	case pubkey == log.pubkey:
		return "the validator is its own target"
	case !isSeen:
	case !target.exists:
		return "its target is not in the beacon state"
	case target.asTarget.GetEnded():
		return "its target is exiting or has exited"
	case target.isPending:
		return "its target is not active yet"
	case !r.state.registered.Has(target.index), isKept && entry.Target != target.index:
		return "its target has not registered a key"
	}
	return "its target may have been inactive or without a registered key at that time"
}
