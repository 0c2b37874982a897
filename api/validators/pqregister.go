package validators

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/ethereum/go-ethereum/common"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// registration is one call that issues the requests of a plan. It first asks other programs for all
// that it needs. Then it judges the entries (pqorders.go) and commits them, under a lock.
type registration struct {
	*Service

	call *httpserver.Call
	body wire.PQRegistration
	// entries has the keys before the consolidations, so that each target precedes its sources.
	entries  []*orderEntry
	byPubkey map[string]*orderEntry
	phase    pq.Phase
	// contract is nil if its address is unknown. Then only a file can be written.
	contract []byte
	warnings []string
	onChain  map[validator.PublicKey]*beacon.Validator
	incoming map[validator.PublicKey]beacon.Incoming
	// keyFaults has an entry for each post-quantum public key that was checked. It is "" if the key
	// could sign.
	keyFaults map[string]string
}

// orderEntry is one validator of the plan. The order of a key that is not built has no public key.
type orderEntry struct {
	order   *fsmpb.PQOrder
	refusal string
	// isIssued is set if the order may leave the cluster, or in a dry run if it would.
	isIssued bool
}

// issuePQRequests lets the funding account send the requests of a plan, or returns them for the
// owners' wallets.
//
// A consolidation does not count toward the daily limit of exits. Its stake keeps its owner and
// goes on validating, whereas a limit that made it miss the deadline would exit the validator.
func (s *Service) issuePQRequests(c *httpserver.Call, body wire.PQRegistration) (httpserver.Answer, error) {
	dryRun, err := c.Flag("dryRun")
	if err != nil {
		return httpserver.Answer{}, err
	}
	r := &registration{Service: s, call: c, body: body}
	for _, step := range []func() error{r.readPlan, r.checkMeans, r.readChain, r.checkPhase, r.lookUp, r.checkKeys} {
		err = step()
		if err != nil {
			return httpserver.Answer{}, err
		}
	}
	// The state machine does not add up thresholds, so two calls must not fill one target at once.
	s.pqIssuing.Lock()
	defer s.pqIssuing.Unlock()
	view := c.Node().View()
	orders := r.judge(view)
	isBeingSent := func(o *fsmpb.PQOrder) bool { return view.PQRequestInFlight(view.PQValidator(o.GetPubkey())) != nil }
	if slices.ContainsFunc(orders, isBeingSent) {
		r.warnings = append(r.warnings, "--replace withdraws the plan's requests that the funding account has not "+
			"signed yet, so it will not send those")
	}
	if !dryRun {
		orders, err = r.commit(orders)
		if err != nil {
			return httpserver.Answer{}, err
		}
		view = c.Node().View()
	}
	for _, o := range orders {
		r.byPubkey[string(o.GetPubkey())].isIssued = true
	}
	return httpserver.OK(r.answer(view, dryRun)), nil
}

func (r *registration) checkMeans() error {
	switch {
	case r.call.Node().View().RestoreOpen():
		// A client would repeat the state machine's refusal in silence, while the deadline nears.
		return problem.New(problem.WrongState,
			"the restore of a backup is not confirmed: follow keysteward restore status, and repeat the command")
	case r.cfg.Beacon == nil || r.cfg.PQ.Chain == nil:
		return problem.New(problem.WrongState,
			"the servers have no beacon node to check the validators: start them with --beacon-api")
	case r.body.Send && (r.cfg.Stakes == nil || r.cfg.Unfunded):
		return problem.New(problem.WrongState,
			"the servers have no funding account: write the requests for their owners with --out")
	case r.body.Send && r.body.Replace && r.call.Caller.Limited():
		// She could otherwise spend the funding account's ETH without end.
		return r.call.DenyAccess("replacements that the funding account pays for")
	}
	return nil
}

func (r *registration) readChain() error {
	ctx := r.call.Context()
	refreshErr := r.cfg.PQ.Chain.Refresh(ctx)
	contract, logsErr := r.cfg.PQ.Chain.Contract(ctx)
	switch {
	case refreshErr != nil && logsErr != nil:
		return r.unreadable("the earlier requests cannot be read, so a new one could replace them", refreshErr)
	case logsErr != nil && r.body.Send:
		return r.unreadable("the registration contract is unknown", logsErr)
	case logsErr != nil:
		r.warnings = append(r.warnings, r.withCause("the cluster cannot confirm the address of the registration "+
			"contract, so check it yourself, and that nothing was sent to it before", logsErr))
		return nil
	case refreshErr != nil:
		// The logs show every request that a new one could replace.
		r.warnings = append(r.warnings, r.withCause("the cluster sees which requests were sent, but not which of "+
			"them count", refreshErr))
	}
	r.contract = contract
	return nil
}

// withCause omits the error for a caller with limits, because it can name the cluster's hosts.
func (r *registration) withCause(text string, err error) string {
	if r.call.Caller.Limited() {
		return text
	}
	return text + ": " + err.Error()
}

func (r *registration) unreadable(text string, err error) error {
	// If the cause is a change of the leader, that answer makes the client turn to the new one.
	return cmp.Or[error](r.call.Barrier(), problem.New(problem.WrongState, "%s", r.withCause(text, err)))
}

// checkPhase refuses all requests once registration has closed. The contract has the last word,
// because a refusal by an assumed date could exit validators that were still in time.
func (r *registration) checkPhase() (err error) {
	if r.cfg.PQ.Phase != nil {
		r.phase = r.cfg.PQ.Phase()
	}
	isOpen := r.phase != pq.PhaseOverdue
	switch {
	case r.phase == pq.PhaseUnknown:
		return problem.New(problem.BeaconUnavailable, "no beacon node has reported the chain's forks yet")
	case r.phase == pq.PhaseClosed:
		return problem.New(problem.WrongState, "%s", r.phase.Forbids(false))
	case r.contract != nil && r.cfg.Stakes != nil:
		isOpen, err = r.cfg.Stakes.TakesPQRequests(r.call.Context(), common.BytesToAddress(r.contract))
	}
	switch {
	case err != nil:
		return r.unreadable("it is unknown whether registration is open", err)
	case !isOpen:
		return problem.New(problem.WrongState, "registration has closed: Izar exits the validators without a request")
	case r.phase != pq.PhaseOpen:
		r.warnings = append(r.warnings, "registration can close at any moment, and requests that are still in the "+
			"contract's queue are then lost: send them at once, and watch keysteward pq list")
	}
	return nil
}

// named returns the plan's validators and their targets, each once.
func (r *registration) named() (pubkeys []validator.PublicKey) {
	for _, e := range r.entries {
		pubkeys = append(pubkeys, validator.PublicKey(e.order.GetPubkey()))
		if target := e.target(); len(target) > 0 {
			pubkeys = append(pubkeys, validator.PublicKey(target))
		}
	}
	slices.SortFunc(pubkeys, func(a, b validator.PublicKey) int { return bytes.Compare(a[:], b[:]) })
	return slices.Compact(pubkeys)
}

func (r *registration) lookUp() (err error) {
	r.onChain, err = r.lookUpValidator(r.call, beacon.SkipQueue, r.named()...)
	if err != nil {
		return beaconProblem(err)
	}
	view := r.call.Node().View()
	var sources []*fsmpb.Key
	for _, e := range r.needed(view) {
		if k := view.Key(e.order.GetPubkey()); len(e.target()) > 0 && k.GetValidatorStatus() != "" {
			sources = append(sources, k)
		}
	}
	if len(sources) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(r.call.Context(), planLookupTimeout)
	defer cancel()
	r.incoming, err = r.readIncoming(ctx, sources)
	if err != nil {
		r.warnings = append(r.warnings, r.withCause("the beacon chain's queue of consolidations could not be read, "+
			"so check that none into these validators was sent after the plan", err))
	}
	return nil
}

// checkKeys fills in keyFaults for the plan's validators and their targets.
func (r *registration) checkKeys() error {
	view := r.call.Node().View()
	var keys []*fsmpb.PQKey
	var parameters []leanxmss.Parameter
	for _, pubkey := range r.named() {
		if k := view.PQKeyOf(pubkey[:]); k.GetTrees() != nil {
			keys = append(keys, k)
			parameters = append(parameters, leanxmss.Parameter(k.GetParameter()))
		}
	}
	if len(keys) == 0 {
		return nil
	}
	uncopied, err := r.cfg.PQ.Caches.WithoutMajority(r.call.Context(), keys)
	if err != nil {
		return fmt.Errorf("count the copies of the caches: %w", err)
	}
	users, err := r.cfg.PQ.Chain.UsersOf(r.call.Context(), parameters)
	if err != nil {
		return r.unreadable("it is unknown whether other validators have registered these keys", err)
	}
	r.keyFaults = make(map[string]string, len(keys))
	for _, k := range uncopied {
		r.keyFaults[string(k.GetTrees().GetPublicKey())] = "its caches are not on a majority of the members: " +
			"wait until they are copied, or upload them with keysteward pq build"
	}
	for i, k := range keys {
		id := string(k.GetTrees().GetPublicKey())
		r.keyFaults[id] = cmp.Or(r.faultOfKey(k, users[parameters[i]]), r.keyFaults[id])
	}
	return nil
}

func (r *registration) faultOfKey(k *fsmpb.PQKey, users [][]byte) string {
	public := pq.KeyOf(k).PublicKey
	message := public.PossessionMessage(uint64(r.body.Plan.ChainID), [48]byte(k.GetPubkey())) //nolint:gosec // checked
	switch {
	case !public.Verify(message, (*leanxmss.Signature)(k.GetTrees().GetProof())):
		return "its proof of possession is not valid on this chain"
	case slices.ContainsFunc(users, func(user []byte) bool { return !bytes.Equal(user, k.GetPubkey()) }):
		return "another validator has requested the same post-quantum key: run keysteward pq build again"
	}
	return ""
}

func (r *registration) command(orders []*fsmpb.PQOrder) *fsmpb.IssuePQRequests {
	c := &fsmpb.IssuePQRequests{Orders: orders, Replace: r.body.Replace}
	if r.body.Send {
		c.ChainId, c.Account, c.Contract = r.cfg.Stakes.Network.ChainID, r.cfg.Stakes.Account.Bytes(), r.contract
	}
	return c
}

// commit returns the orders that may leave the cluster. After an error some may be issued, which a
// repeated call takes into account.
func (r *registration) commit(orders []*fsmpb.PQOrder) (issued []*fsmpb.PQOrder, err error) {
	for batch := range slices.Chunk(orders, fsm.MaxPQBatch) {
		value, err := r.call.Propose(fsmpb.NewCommand(r.command(batch)))
		if err != nil {
			return nil, err
		}
		needed, _ := value.(fsm.IssuedPQRequests)
		issued = append(issued, needed...)
	}
	return issued, nil
}

func (r *registration) answer(view *fsm.View, dryRun bool) wire.PQRequests {
	answer := wire.PQRequests{Requests: make([]wire.PQRequestResult, len(r.entries))}
	if r.contract != nil {
		answer.Contract = common.BytesToAddress(r.contract).Hex()
	}
	isOwnFile := false
	for i, e := range r.entries {
		answer.Requests[i] = r.resultOf(view, e, dryRun)
		isOwnFile = isOwnFile || (e.isIssued && !r.body.Send && r.isFundingAccount(view, e))
	}
	if isOwnFile {
		r.warnings = append(r.warnings, "the funding account owns some of these validators, and the cluster stops "+
			"it if another program sends from it: leave out --out to have the cluster send their requests")
	}
	answer.Warnings = r.warnings
	return answer
}

func (r *registration) isFundingAccount(view *fsm.View, e *orderEntry) bool {
	return r.cfg.Stakes != nil && bytes.Equal(view.OwnerOf(view.Key(e.order.GetPubkey())), r.cfg.Stakes.Account[:])
}

func (r *registration) resultOf(view *fsm.View, e *orderEntry, dryRun bool) wire.PQRequestResult {
	pubkey, request := e.order.GetPubkey(), e.order.GetRequest()
	result := wire.PQRequestResult{Pubkey: httpserver.Hex(pubkey), Target: httpserver.Hex(e.target())}
	if owner := view.OwnerOf(view.Key(pubkey)); owner != nil {
		result.Owner = common.BytesToAddress(owner).Hex()
	}
	row := view.PQValidator(pubkey)
	switch {
	case e.refusal != "":
		result.Outcome, result.Reason = wire.PQOutcomeRefused, e.refusal
	case e.isIssued:
		result.Outcome = wire.PQOutcomeIssued
	case proto.Equal(request, view.PQRequestInFlight(row)):
		result.Outcome = wire.PQOutcomeSending
	default:
		result.Outcome = wire.PQOutcomeOnChain
	}
	switch isReal := e.isIssued && !dryRun; {
	case result.Outcome == wire.PQOutcomeSending, isReal && r.body.Send:
		result.StakeChange = row.GetIssued().GetStakeChange()
	case isReal:
		k := view.PQKey(request.GetPublicKey())
		result.Calldata = httpserver.Hex(pq.Calldata(pubkey, request, k.GetTrees().GetProof()))
		if k != nil && k.GetLogLeaves() < leanxmss.Height {
			result.PrunedLeaves = 1 << k.GetLogLeaves()
		}
	}
	return result
}
