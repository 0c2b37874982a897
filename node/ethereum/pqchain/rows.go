package pqchain

import (
	"bytes"
	"cmp"
	"fmt"

	"github.com/ethereum/go-ethereum/common"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// observation is what the chain shows about one validator. What this round cannot know keeps the
// value of the stored row.
type observation struct {
	pubkey validator.PublicKey
	// stored may be nil.
	stored, row *fsmpb.PQValidator
	// log is row.Sent in the contract that counts, or nil.
	log       *request
	isOnlyLog bool
	// isInState is true if row.Registered comes from the state that this leader has read.
	isInState bool
	// lacksRegistration is true if that state has a registration of the validator that was not
	// kept.
	lacksRegistration bool
}

func (r *reader) observe(view *fsm.View, pubkey validator.PublicKey, isTarget bool) *observation {
	stored := view.PQValidator(pubkey[:])
	o := &observation{pubkey: pubkey, stored: stored, row: &fsmpb.PQValidator{
		Pubkey: pubkey[:], Sent: stored.GetSent(), Registered: stored.GetRegistered(),
	}}
	if isTarget {
		o.row.AsTarget = cmp.Or(r.seen[pubkey].asTarget, stored.GetAsTarget())
	}
	owner := o.row.GetAsTarget().GetOwner()
	if k := view.Key(pubkey[:]); k != nil && view.OwnerOf(k) != nil {
		owner = view.OwnerOf(k)
	}
	if r.execution != nil && owner != nil {
		o.readLogs(r.execution, owner)
	}
	if r.state != nil {
		r.readRegistration(view, o)
	}
	return o
}

// readLogs sets the last request that has come from the withdrawal address. One to another contract
// is shown only if there is none to the contract that counts.
func (o *observation) readLogs(e *execution, owner []byte) {
	old := o.stored.GetSent()
	var sent *fsmpb.SentPQRequest
	for _, x := range e.indexes() {
		if _, isFollowed := x.followed[o.pubkey]; !isFollowed {
			return
		}
		last, isOnly := x.lastFrom(owner, o.pubkey)
		isOldOfThis := bytes.Equal(old.GetContract(), x.address[:])
		if isOldOfThis && old.GetFinal() && (last == nil || last.block < old.GetBlockNumber()) {
			sent = old // The execution client has dropped that log.
			break
		}
		if last == nil {
			if isOldOfThis {
				old = nil // A reorg has removed it.
			}
			continue
		}
		sent = &fsmpb.SentPQRequest{
			Request: last.body, Contract: x.address[:], BlockNumber: last.block, TxHash: last.tx[:],
			Final: e.status.IsFinal(last.block),
		}
		if isSameLog(old, sent) {
			sent.Final = sent.GetFinal() || old.GetFinal()
			sent.Ignored = old.GetIgnored()
		}
		if x == e.counted {
			o.log, o.isOnlyLog = last, isOnly
		}
		break
	}
	o.row.Sent = withVerdictOnAddress(cmp.Or(sent, old), e.address)
}

func isSameLog(a, b *fsmpb.SentPQRequest) bool {
	return a.GetBlockNumber() == b.GetBlockNumber() && bytes.Equal(a.GetTxHash(), b.GetTxHash()) &&
		bytes.Equal(a.GetContract(), b.GetContract()) && proto.Equal(a.GetRequest(), b.GetRequest())
}

// withVerdictOnAddress marks a request to another contract as ignored. It takes that back if the
// request's contract counts again, as it does after a wrong flag was corrected.
func withVerdictOnAddress(sent *fsmpb.SentPQRequest, counted common.Address) *fsmpb.SentPQRequest {
	if sent == nil || counted == (common.Address{}) {
		return sent
	}
	address := common.BytesToAddress(sent.GetContract())
	reason := fmt.Sprintf("it went to %s, which is not Heze's contract", address)
	switch {
	case address != counted:
		sent = proto.CloneOf(sent)
		// No reorg can make it count, and nobody may read that contract again.
		sent.Ignored, sent.Final = reason, true
	case sent.GetIgnored() == reason:
		sent = proto.CloneOf(sent)
		sent.Ignored = ""
	}
	return sent
}

func (r *reader) readRegistration(view *fsm.View, o *observation) {
	index, hasIndex := r.indexOf(view, o.pubkey)
	entry, isRegistered := r.state.entries[index]
	switch _, isSeen := r.seen[o.pubkey]; {
	case !hasIndex && !isSeen:
		return
	case hasIndex && r.state.lacks(index):
		o.lacksRegistration = true
		return
	case !hasIndex || !isRegistered:
		o.row.Registered = nil
	case entry.Target == index:
		o.row.Registered = pq.RequestOf(entry.Data[:], entry.SweepThreshold)
	default:
		target := r.names[entry.Target]
		o.row.Registered = &fsmpb.PQRequest{Target: target[:]}
	}
	o.isInState = true
}

// isUndecided reports whether a request was sent, and is neither registered nor ignored.
func isUndecided(row *fsmpb.PQValidator) bool {
	sent := row.GetSent()
	return sent != nil && sent.GetIgnored() == "" && !proto.Equal(sent.GetRequest(), row.GetRegistered())
}

func (o *observation) hasChanged() bool {
	return !proto.Equal(o.row.GetSent(), o.stored.GetSent()) ||
		!proto.Equal(o.row.GetRegistered(), o.stored.GetRegistered()) ||
		!proto.Equal(o.row.GetAsTarget(), o.stored.GetAsTarget())
}

// targets returns the validators that any request of this one names.
func (o *observation) targets() (pubkeys []validator.PublicKey) {
	for _, request := range []*fsmpb.PQRequest{
		o.row.GetSent().GetRequest(), o.row.GetRegistered(),
		o.stored.GetIssued().GetRequest(), fsm.PQRequestInFile(o.stored),
	} {
		if target := request.GetTarget(); len(target) > 0 {
			pubkeys = append(pubkeys, validator.PublicKey(target))
		}
	}
	return pubkeys
}
