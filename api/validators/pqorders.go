package validators

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"

	"github.com/ethereum/go-ethereum/common"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/refusaltext"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// This file decides which entries of a plan get their request. It adds to the state machine's rules
// what only the leader knows: the beacon chain's head, the copies of the caches, and the date. A
// refusal does not name its own validator, so that the command line can group equal ones.

// compoundingThresholdETH is the default sweep threshold of a validator with 0x02 credentials.
const compoundingThresholdETH = 2048

// judge gives each entry that cannot take part its refusal, and returns the orders that are needed.
func (r *registration) judge(view *fsm.View) []*fsmpb.PQOrder {
	for _, e := range r.needed(view) {
		e.refusal = r.refuseEntry(view, e)
	}
	// A refusal can cause another, such as that of a target's sources.
	for {
		before := r.needed(view)
		orders := make([]*fsmpb.PQOrder, len(before))
		for i, e := range before {
			orders[i] = e.order
		}
		for i, refusal := range view.ForeseePQRequests(r.command(orders)) {
			if refusal != nil {
				own := "key " + httpserver.Hex(orders[i].GetPubkey())
				before[i].refusal = strings.ReplaceAll(refusaltext.Of(refusal.Detail), own, "the validator")
			}
		}
		r.refuseGroups(view)
		if len(r.needed(view)) == len(before) {
			return orders
		}
	}
}

// needed returns the entries that have no refusal, and whose request is still to be made.
func (r *registration) needed(view *fsm.View) (list []*orderEntry) {
	c := r.command(nil)
	for _, e := range r.entries {
		if e.refusal == "" && view.NeedsPQOrder(c, e.order) {
			list = append(list, e)
		}
	}
	return list
}

func (r *registration) refuseEntry(view *fsm.View, e *orderEntry) string {
	pubkey := e.order.GetPubkey()
	if fault := r.faultOfValidator(view, pubkey); fault != "" {
		return fault
	}
	if r.call.Caller.Limited() && view.PQRequestInFlight(view.PQValidator(pubkey)) != nil {
		return "the funding account is sending a request for it, which only an admin without limits can withdraw"
	}
	if r.body.Send && !r.isFundingAccount(view, e) {
		return fmt.Sprintf("only its withdrawal address %s can send the request: write it to a file with --out",
			common.BytesToAddress(view.OwnerOf(view.Key(pubkey))))
	}
	late := r.phase.Forbids(r.phase != pq.PhaseOpen && pq.HasWorkingRequest(view, pubkey))
	if len(e.target()) == 0 {
		return cmp.Or(r.faultOfPQKey(view, pubkey), late)
	}
	if r.onChain[validator.PublicKey(pubkey)].ActivationEpoch == beacon.NotScheduled {
		return "its activation is not scheduled yet, and Izar consolidates only active validators: repeat later"
	}
	if len(r.incoming[validator.PublicKey(pubkey)].Sources) > 0 {
		return "a consolidation into it is pending, which Izar would drop unless it has a key: plan again"
	}
	if fault := r.faultOfTarget(view, e.target()); fault != "" {
		return fmt.Sprintf("its target %#x cannot take it: %s", e.target(), fault)
	}
	return late
}

// faultOfValidator returns why the chain would ignore every request of a validator, or "".
func (r *registration) faultOfValidator(view *fsm.View, pubkey []byte) string {
	v := r.onChain[validator.PublicKey(pubkey)]
	if v == nil {
		return "it is not on the beacon chain: wait until its deposit has left the queue"
	}
	switch owner, hasOwner := v.WithdrawalCredentials.Address(); {
	case strings.HasSuffix(v.Status, "_slashed"):
		return "it is slashed"
	case v.ExitEpoch != beacon.NotScheduled:
		return "it is exiting or has exited"
	case !hasOwner:
		return "it has BLS withdrawal credentials (0x00): change them to an address of its owner"
	case !bytes.Equal(owner[:], view.OwnerOf(view.Key(pubkey))):
		return "the cluster has not recorded its present withdrawal address yet: repeat in a few minutes"
	}
	return ""
}

func (r *registration) faultOfTarget(view *fsm.View, pubkey []byte) string {
	if fault := r.faultOfValidator(view, pubkey); fault != "" {
		return fault
	}
	switch {
	case !strings.HasPrefix(r.onChain[validator.PublicKey(pubkey)].Status, "active"):
		return "it is not active yet"
	case view.SubmittedExit(pubkey) != nil, fsm.EndsValidator(view.OpenStakeChangeOf(pubkey).GetOperation()):
		return "its exit is being sent"
	}
	return r.faultOfPQKey(view, pubkey)
}

// faultOfPQKey returns why the cluster could not sign with a validator's present key, or "".
func (r *registration) faultOfPQKey(view *fsm.View, pubkey []byte) string {
	fault, isChecked := r.keyFaults[string(view.PQKeyOf(pubkey).GetTrees().GetPublicKey())]
	if !isChecked {
		return "its post-quantum key is not built: run keysteward pq build, or import it"
	}
	return fault
}

// refuseGroups refuses the needed entries that would leave a target's sources without a place.
func (r *registration) refuseGroups(view *fsm.View) {
	planned := make(map[string]uint64)
	for _, e := range r.entries {
		if v := r.onChain[validator.PublicKey(e.order.GetPubkey())]; e.refusal == "" && v != nil {
			planned[string(e.target())] += v.EffectiveGwei
		}
	}
	faults := make(map[string]string)
	faultOfGroup := func(target []byte) string {
		if _, isKnown := faults[string(target)]; !isKnown {
			faults[string(target)] = r.faultOfThreshold(view, target, planned[string(target)])
		}
		return faults[string(target)]
	}
	for _, e := range r.needed(view) {
		pubkey, target := e.order.GetPubkey(), e.target()
		switch {
		case len(target) == 0:
			e.refusal = faultOfGroup(pubkey)
		case r.stayingGwei(view, pubkey) > 0:
			e.refusal = "other validators are consolidated into it, and Izar would exit them: plan them with it"
		case faultOfGroup(target) != "":
			e.refusal = faultOfGroup(target)
		case r.isRefused(target):
			e.refusal = fmt.Sprintf("the request of its target %#x is refused", target)
		}
	}
}

func (r *registration) isRefused(pubkey []byte) bool {
	e := r.byPubkey[string(pubkey)]
	return e != nil && e.refusal != ""
}

// stayingGwei returns the stake of a target's earlier sources about which the plan decides nothing.
func (r *registration) stayingGwei(view *fsm.View, target []byte) (gwei uint64) {
	for k := range pq.Sources(view, target) {
		if r.byPubkey[string(k.GetPubkey())] == nil || r.isRefused(k.GetPubkey()) {
			gwei += cmp.Or(k.GetEffectiveBalanceGwei(), validator.ActivationGwei)
		}
	}
	return gwei
}

// faultOfThreshold compares effective balances. Rewards above them are paid out if they do not fit,
// which costs no stake.
func (r *registration) faultOfThreshold(view *fsm.View, target []byte, plannedGwei uint64) string {
	incoming := plannedGwei + r.stayingGwei(view, target)
	if incoming == 0 {
		return ""
	}
	request := view.ExpectedPQRequest(view.PQValidator(target))
	if e := r.byPubkey[string(target)]; e != nil {
		request = e.order.GetRequest()
	}
	v := r.onChain[validator.PublicKey(target)]
	byDefault := uint32(fsm.MinSweepThreshold)
	if v.WithdrawalCredentials.Compounding() {
		byDefault = compoundingThresholdETH
	}
	threshold := uint64(cmp.Or(request.GetSweepThreshold(), byDefault))
	sum := (v.EffectiveGwei + incoming) / validator.GweiPerETH
	if sum <= threshold {
		return ""
	}
	return fmt.Sprintf("target %#x would have %d ETH, but its sweep threshold is %d, so the rest would be paid out: "+
		"plan again", target, sum, threshold)
}
