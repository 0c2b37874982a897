package fsm

import (
	"bytes"
	"cmp"
	"iter"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A validator gets through the Izar fork by one request of its withdrawal address (EIP-8483): it
// registers a post-quantum key, or is consolidated into a validator that has one. The chain keeps
// the last request, and counts it only once it is finalized. A request goes through these steps:
//
//	issued      It has left the cluster, in a file or in a stake change of the funding account.
//	sent        The contract has logged it. The beacon chain may still ignore it.
//	registered  The finalized beacon state has it.
//
// These invariants hold for every request that is issued:
//
//   - Its key could sign: the cluster has the secret and a proof. The leader also checks that a
//     majority of the members has the caches, which the state does not know.
//   - Its consolidation keeps the stake with its owner: source and target have one withdrawal address
//     and one pool. The chain would allow any target.
//   - It replaces no request that counts or is on its way, unless the operator says so. Even the same
//     request is not sent again, because the repeat may not be finalized in time.

// These are the limits of a sweep threshold, in ETH.
const (
	MinSweepThreshold = 32
	MaxSweepThreshold = 8192
)

// PQValidator returns the requests of a validator, or nil if it has none.
func (v *View) PQValidator(pubkey []byte) *fsmpb.PQValidator {
	return rowByID(v.txn, tablePQValidators, pubkey)
}

// PQValidators iterates over the validators with requests, and over their targets.
func (v *View) PQValidators() iter.Seq[*fsmpb.PQValidator] {
	return rowsFrom(v.txn, tablePQValidators, nil)
}

// indexPQTarget has the validators that consolidate, by their target.
const indexPQTarget = "target"

func pqTargetOf(row *fsmpb.PQValidator) []byte {
	return cmp.Or(PQRequestOnChain(row), row.GetIssued().GetRequest()).GetTarget()
}

func hasPQTarget(row *fsmpb.PQValidator) bool { return len(pqTargetOf(row)) > 0 }

// PQSourcesOf iterates over the validators whose request on the chain names this target. For one
// without such a request, the last issued request counts, even if sending it has failed.
func (v *View) PQSourcesOf(target []byte) iter.Seq[*fsmpb.PQValidator] {
	return rows(v.txn, tablePQValidators, indexPQTarget, target...)
}

// WatchPQProgress watches all that decides whether a validator gets through the Izar fork.
func (v *View) WatchPQProgress() Changes {
	return v.watch(tablePQKeys, tablePQValidators, tablePQChain, tableKeys, tableCredentials, tableStakeChanges)
}

// PQChain returns how far the leader has read the chain, or nil if it has not begun.
func (v *View) PQChain() *fsmpb.PQChain { return rowByID(v.txn, tablePQChain, []byte{0}) }

// PQRequestOnChain returns the request that the chain will count unless another follows, or nil.
// The row may be nil.
func PQRequestOnChain(row *fsmpb.PQValidator) *fsmpb.PQRequest {
	if row.GetIzarKey() != nil {
		return row.GetIzarKey()
	}
	if sent := row.GetSent(); sent != nil && sent.GetIgnored() == "" {
		return sent.GetRequest()
	}
	return row.GetRegistered()
}

// PQRequestInFlight returns the request that the funding account is sending, or has sent in a block
// whose logs are not read yet. Otherwise it returns nil.
func (v *View) PQRequestInFlight(row *fsmpb.PQValidator) *fsmpb.PQRequest {
	s := v.StakeChange(row.GetIssued().GetStakeChange())
	isUnread := s.GetState() == fsmpb.StakeChange_STATE_FINAL && s.GetBlockNumber() > v.PQChain().GetLogsBlock()
	if isOpenChange(s) || isUnread {
		return row.GetIssued().GetRequest()
	}
	return nil
}

// PQRequestInFile returns the request that was written for the owner, and that the chain does not
// show yet. Otherwise it returns nil.
func PQRequestInFile(row *fsmpb.PQValidator) *fsmpb.PQRequest { return row.GetIssued().GetInFile() }

// ExpectedPQRequest returns the request that will count if all goes well, or nil if there is none.
func (v *View) ExpectedPQRequest(row *fsmpb.PQValidator) *fsmpb.PQRequest {
	return cmp.Or(v.PQRequestInFlight(row), PQRequestInFile(row), PQRequestOnChain(row))
}

// NeedsPQRequest reports whether an order is neither on the chain nor being sent. An order that is
// only in a file is needed, because nobody may have sent that file.
func (v *View) NeedsPQRequest(o *fsmpb.PQOrder) bool {
	row := v.PQValidator(o.GetPubkey())
	return !proto.Equal(o.GetRequest(), cmp.Or(v.PQRequestInFlight(row), PQRequestOnChain(row)))
}

// NeedsPQOrder reports whether an order of the command would issue a request, or withdraw one.
func (v *View) NeedsPQOrder(c *fsmpb.IssuePQRequests, o *fsmpb.PQOrder) bool {
	return v.NeedsPQRequest(o) || v.withdrawnBy(c, o) != nil
}

// withdrawnBy returns the stake change whose place a replacement takes, or nil. That change is not
// signed yet, so its request has not left the cluster.
func (v *View) withdrawnBy(c *fsmpb.IssuePQRequests, o *fsmpb.PQOrder) *fsmpb.StakeChange {
	s := v.StakeChange(v.PQValidator(o.GetPubkey()).GetIssued().GetStakeChange())
	isSame := len(c.GetAccount()) > 0 && proto.Equal(s.GetOperation().GetPqRequest(), o.GetRequest())
	if !c.GetReplace() || s.GetState() != fsmpb.StakeChange_STATE_PLANNED || isSame {
		return nil
	}
	return s
}

// IssuedPQRequests is the result of an IssuePQRequests command. It has the orders that were needed.
// Only those may leave the cluster.
type IssuedPQRequests []*fsmpb.PQOrder

func (w pqTxn) issueRequests(c *fsmpb.IssuePQRequests) Result {
	if refusal := checkBatch(c.GetOrders(), (*fsmpb.PQOrder).GetPubkey); refusal != nil {
		return Result{Refusal: refusal}
	}
	if len(c.GetAccount()) > 0 {
		if _, refusal := w.deposits().pqAccount(c.GetChainId(), c.GetAccount()); refusal != nil {
			return Result{Refusal: refusal}
		}
	}
	if refusal := cmp.Or(w.view().ForeseePQRequests(c)...); refusal != nil {
		return Result{Refusal: refusal}
	}
	var needed IssuedPQRequests
	for _, o := range c.GetOrders() {
		if s := w.view().withdrawnBy(c, o); s != nil {
			w.deposits().finishStakeChange(&fsmpb.FinishStakeChange{
				Id: s.GetId(), From: s.GetState(), To: fsmpb.StakeChange_STATE_FAILED,
				Reason: "not signed: another request has replaced it",
			})
		}
		if w.view().NeedsPQRequest(o) {
			needed = append(needed, o)
			w.issue(c, o)
		}
	}
	return Result{Value: needed}
}

// ForeseePQRequests returns the refusal of each order, or nil. It accepts any number of orders, and
// judges each as if those before it without a refusal were issued.
func (v *View) ForeseePQRequests(c *fsmpb.IssuePQRequests) []*Refusal {
	refusals := make([]*Refusal, len(c.GetOrders()))
	earlier := make(map[string]*fsmpb.PQRequest)
	for i, o := range c.GetOrders() {
		if v.NeedsPQOrder(c, o) {
			refusals[i] = v.refuseOrder(c, o, earlier)
		}
		if refusals[i] == nil {
			earlier[string(o.GetPubkey())] = o.GetRequest()
		}
	}
	return refusals
}

func (v *View) refuseOrder(c *fsmpb.IssuePQRequests, o *fsmpb.PQOrder, earlier map[string]*fsmpb.PQRequest) *Refusal {
	k := v.Key(o.GetPubkey())
	if k == nil {
		return refuseKeyUnknown(truncate(hexName(o.GetPubkey())))
	}
	name := hexName(o.GetPubkey())
	request := o.GetRequest()
	row := v.PQValidator(o.GetPubkey())
	sends := len(c.GetAccount()) > 0
	isOther := func(r *fsmpb.PQRequest) bool { return r != nil && !proto.Equal(r, request) }
	replaces := isOther(PQRequestOnChain(row)) || isOther(PQRequestInFile(row))
	switch owner := v.OwnerOf(k); {
	case !isValidPQRequest(o):
		return refusePQInvalid(name)
	case owner == nil:
		return refusePQOwnerMissing(name)
	case sends && !bytes.Equal(owner, c.GetAccount()):
		return refusePQNotOwner(name, hexName(c.GetAccount()))
	case sends && (len(c.GetContract()) == 0 || !bytes.Equal(c.GetContract(), v.PQChain().GetContract())):
		return refusePQLogsUnread()
	case v.PQRequestInFlight(row) != nil && v.withdrawnBy(c, o) == nil:
		// Even the operator must wait, because the order of the two requests would be unknown.
		return refuseStakeChangeOpen(name, row.GetIssued().GetStakeChange())
	case replaces && !c.GetReplace():
		return refusePQReplaces(name)
	case len(request.GetTarget()) == 0:
		return v.refuseKeyOfRequest(o.GetPubkey(), request)
	}
	targetRow := v.PQValidator(request.GetTarget())
	ofTarget := cmp.Or(earlier[string(request.GetTarget())], v.ExpectedPQRequest(targetRow))
	if sends {
		// Nobody may ever send a file.
		ofTarget = cmp.Or(
			earlier[string(request.GetTarget())],
			v.PQRequestInFlight(targetRow),
			PQRequestOnChain(targetRow),
		)
	}
	return v.refuseTarget(k, request.GetTarget(), ofTarget)
}

func isValidPQRequest(o *fsmpb.PQOrder) bool {
	r := o.GetRequest()
	threshold := r.GetSweepThreshold()
	if target := r.GetTarget(); len(target) > 0 {
		hasKey := len(r.GetPublicKey())+len(r.GetVrfRoot()) > 0
		return len(target) == PubkeyLength && !bytes.Equal(target, o.GetPubkey()) && !hasKey && threshold == 0
	}
	return threshold == 0 || (threshold >= MinSweepThreshold && threshold <= MaxSweepThreshold)
}

// OwnerOf returns the withdrawal address of a validator, or nil if it has none or that is unknown.
func (v *View) OwnerOf(k *fsmpb.Key) []byte {
	const addressStart = 12
	credentials := v.CurrentCredentials(k)
	if len(credentials) != credentialsLength || (credentials[0] != 1 && credentials[0] != 2) {
		return nil
	}
	return credentials[addressStart:]
}

// refuseKeyOfRequest refuses a key with which the cluster could not sign for the validator.
func (v *View) refuseKeyOfRequest(pubkey []byte, r *fsmpb.PQRequest) *Refusal {
	k := v.PQKeyOf(pubkey)
	t := k.GetTrees()
	isSame := bytes.Equal(t.GetPublicKey(), r.GetPublicKey()) && bytes.Equal(t.GetVrfRoot(), r.GetVrfRoot())
	if t == nil || !isSame || !HasPQSecret(k) {
		return refusePQKeyMissing(hexName(pubkey))
	}
	return nil
}

// refuseTarget refuses a consolidation into a validator whose own request is ofTarget.
func (v *View) refuseTarget(source *fsmpb.Key, pubkey []byte, ofTarget *fsmpb.PQRequest) *Refusal {
	name, targetName := hexName(source.GetPubkey()), hexName(pubkey)
	switch target := v.Key(pubkey); {
	case target == nil || PoolID(target) != PoolID(source):
		return refusePQPoolDiffers(name, targetName)
	case !bytes.Equal(v.OwnerOf(target), v.OwnerOf(source)):
		return refusePQOwnerDiffers(name, targetName)
	case len(ofTarget.GetPublicKey()) == 0:
		return refusePQTargetHasNoKey(name, targetName)
	}
	return v.refuseKeyOfRequest(pubkey, ofTarget)
}

// RefusePQChange returns why a planned request must not be signed now, or nil. Much can change while
// it waits for its turn. A target's request must have its nonce before those of its sources.
func (v *View) RefusePQChange(s *fsmpb.StakeChange) *Refusal {
	pubkey := s.GetOperation().GetPubkey()
	request := s.GetOperation().GetPqRequest()
	own := v.PQValidator(pubkey)
	switch onChain := PQRequestOnChain(own); {
	case !bytes.Equal(s.GetOperation().GetContract(), v.PQChain().GetContract()):
		return refusePQLogsUnread()
	case onChain != nil && !proto.Equal(onChain, own.GetIssued().GetReplaced()):
		if proto.Equal(onChain, request) {
			return refusePQSentAlready(hexName(pubkey))
		}
		return refusePQReplaces(hexName(pubkey))
	case len(request.GetTarget()) == 0:
		return v.refuseKeyOfRequest(pubkey, request)
	}
	row := v.PQValidator(request.GetTarget())
	ofTarget := cmp.Or(v.PQRequestInFlight(row), PQRequestOnChain(row))
	if v.StakeChange(row.GetIssued().GetStakeChange()).GetState() == fsmpb.StakeChange_STATE_PLANNED {
		ofTarget = nil
	}
	return v.refuseTarget(v.Key(pubkey), request.GetTarget(), ofTarget)
}

func (w pqTxn) issue(c *fsmpb.IssuePQRequests, o *fsmpb.PQOrder) {
	row := w.mutableValidator(o.GetPubkey())
	issued := &fsmpb.IssuedPQRequest{Request: o.GetRequest(), WallMs: w.cmd.GetWallMs(), InFile: o.GetRequest()}
	way := "written to a file"
	if len(c.GetAccount()) > 0 {
		issued.StakeChange = w.deposits().planPQChange(c, o)
		issued.InFile, issued.Replaced = PQRequestInFile(row), PQRequestOnChain(row)
		way = issued.GetStakeChange()
	} else if proto.Equal(PQRequestInFile(row), o.GetRequest()) {
		return
	}
	row.Issued = issued
	mustInsert(w.txn, tablePQValidators, row)
	what := "consolidation into " + hexName(o.GetRequest().GetTarget())
	if k := w.view().PQKey(o.GetRequest().GetPublicKey()); k != nil {
		k = proto.CloneOf(k)
		k.Requested = true
		w.putPQKey(k)
		what = "key " + hexName(o.GetRequest().GetPublicKey()) +
			", sweep threshold " + strconv.FormatUint(uint64(o.GetRequest().GetSweepThreshold()), 10)
	}
	w.record(auditaction.PQRequest, hexName(o.GetPubkey()), what+": "+way)
}

func (w pqTxn) mutableValidator(pubkey []byte) *fsmpb.PQValidator {
	if row := w.view().PQValidator(pubkey); row != nil {
		return proto.CloneOf(row)
	}
	return &fsmpb.PQValidator{Pubkey: pubkey}
}

// observeRequests stores what the leader has read from the chain.
func (w pqTxn) observeRequests(c *fsmpb.ObservePQRequests) Result {
	if len(c.GetValidators()) > 0 {
		if refusal := checkBatch(c.GetValidators(), (*fsmpb.PQValidator).GetPubkey); refusal != nil {
			return Result{Refusal: refusal}
		}
	}
	finalized := 0
	for _, seen := range c.GetValidators() {
		row := w.mutableValidator(seen.GetPubkey())
		if seen.GetRegistered() != nil && !proto.Equal(seen.GetRegistered(), row.GetRegistered()) {
			finalized++
		}
		if hasArrived(row, seen, row.GetIssued().GetRequest()) || hasArrived(row, seen, PQRequestInFile(row)) {
			row.Issued.InFile = nil
		}
		row.Sent, row.Registered, row.AsTarget = seen.GetSent(), seen.GetRegistered(), seen.GetAsTarget()
		mustInsert(w.txn, tablePQValidators, row)
	}
	if c.GetChain() != nil {
		mustInsert(w.txn, tablePQChain, c.GetChain())
	}
	if finalized > 0 {
		w.record(auditaction.PQObserve, "", plural(finalized, "validator"))
	}
	return Result{}
}

// hasArrived reports whether an observation is the first to show a request, which may be nil.
func hasArrived(row, seen *fsmpb.PQValidator, request *fsmpb.PQRequest) bool {
	isNewLog := seen.GetSent().GetBlockNumber() != row.GetSent().GetBlockNumber()
	isLogged := isNewLog && proto.Equal(request, seen.GetSent().GetRequest())
	isFinal := proto.Equal(request, seen.GetRegistered()) && !proto.Equal(request, row.GetRegistered())
	return request != nil && (isLogged || isFinal)
}
