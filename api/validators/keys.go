package validators

import (
	"iter"
	"slices"
	"strconv"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/depositwait"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
)

func (s *Service) listKeys(c *httpserver.Call) (httpserver.Answer, error) {
	state := wire.KeyState(c.Query.Get("state"))
	if c.Query.Has("state") && !state.Valid() {
		return httpserver.Answer{}, problem.BadField("state", "invalid key state %s", problem.Quote(string(state)))
	}
	from, err := queryCursor(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	limit, err := c.Limit()
	if err != nil {
		return httpserver.Answer{}, err
	}
	byIndex := c.Query.Has("validatorIndex")
	index, err := strconv.ParseUint(c.Query.Get("validatorIndex"), 10, 63)
	if byIndex && err != nil {
		return httpserver.Answer{}, problem.BadField("validatorIndex", "expected a number from 0")
	}
	hasPod := podFilter(c)
	matches := func(k *fsmpb.Key) bool {
		if byIndex && (k.GetValidatorIndex() != index || k.GetValidatorStatus() == "") {
			return false
		}
		return (state == "" || string(state) == keyState(k.GetState())) && hasPod(k)
	}
	show := func(k *fsmpb.Key) wire.Key { return s.keyWithQueuePosition(c, k) }
	keys, next := paginate(visibleState{c}.keys(from), limit, (*fsmpb.Key).GetPubkey, matches, show)
	return httpserver.OK(wire.KeyPage{Keys: keys, Counts: visibleState{c}.keyCounts(), NextCursor: next}), nil
}

// keyWithQueuePosition describes a key with its submitted exit, the end of its quarantine, and its
// place in the queue of deposits if it waits there.
func (s *Service) keyWithQueuePosition(c *httpserver.Call, k *fsmpb.Key) wire.Key {
	w := keyOf(c, c.View, k)
	w.Exit = s.exitOf(c.View, k)
	if fsm.IsQuarantinedWithoutPod(k) {
		w.QuarantineEndsAt = watcher.QuarantineEnd(c.View, k, clockOf(s.cfg.Chain), time.Now())
	}
	if s.cfg.Queued == nil || k.GetValidatorStatus() != "" {
		return w
	}
	if p, queued := s.cfg.Queued(k.GetPubkey()); queued {
		w.DepositQueue = wire.QueuePlace{Place: p.Place, Length: p.Length, Expected: p.Expected}
	}
	return w
}

func (s *Service) getKey(c *httpserver.Call) (httpserver.Answer, error) {
	pubkey, err := pubkeyOfAnyKey(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	k := visibleState{c}.key(pubkey)
	if hidden := c.View.Key(pubkey); k == nil && mayLearnOfRetirement(c, hidden) {
		return httpserver.OK(bareRetiredKey(hidden)), nil
	}
	if k == nil {
		return httpserver.Answer{}, problem.New(problem.NotFound, "key %s does not exist", httpserver.Hex(pubkey))
	}
	w := s.keyWithQueuePosition(c, k)
	if holderShown := k.GetHolder().GetName() == w.Holder.Pod; holderShown {
		w.Uses = usesOf(c.View, k)
	}
	if c.Caller.ReadsAudit() {
		w.Ordinal = int64(k.GetOrdinal())
	}
	s.showSigning(&w, c.View, k)
	w.AssumedSource = s.assumedSourceOf(c.View, k)
	w.PostQuantum = s.pqStatusOfKey(c, k)
	return httpserver.OK(w), nil
}

// mayLearnOfRetirement reports whether the key is retired, and the caller's pods can have its
// keystore from an earlier allocation. A pod must remove such a keystore to start, but the state
// knows only the last holder, and none from before [fsm.DefaultsLevel].
func mayLearnOfRetirement(c *httpserver.Call, k *fsmpb.Key) bool {
	if k.GetState() != fsmpb.KeyState_KEY_STATE_RETIRED || !c.Caller.InPool(c.View.PoolOf(k)) {
		return false
	}
	allows := func(namespace string) bool {
		return fsm.PoolID(k) == 0 || fsm.AllowsNamespace(c.View.PoolByID(fsm.PoolID(k)), namespace)
	}
	return c.Caller.Pod != nil || slices.ContainsFunc(c.Caller.Namespaces, allows)
}

// bareRetiredKey says only that a key is retired. It has the reason if the chain shows it to all.
func bareRetiredKey(k *fsmpb.Key) wire.Key {
	w := wire.Key{Pubkey: httpserver.Hex(k.GetPubkey()), State: wire.KeyStateRetired}
	if reason := k.GetRetiredReason(); fsm.IsEndingReason(reason) {
		w.RetiredReason = reason
	}
	return w
}

func (s *Service) listDeposits(c *httpserver.Call) (httpserver.Answer, error) {
	state := wire.DepositState(c.Query.Get("state"))
	if c.Query.Has("state") && !state.Valid() {
		return httpserver.Answer{}, problem.BadField("state", "invalid deposit state %s", problem.Quote(string(state)))
	}
	from, err := queryCursor(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	limit, err := c.Limit()
	if err != nil {
		return httpserver.Answer{}, err
	}
	hasPod := podFilter(c)
	view := c.View
	matches := func(d *fsmpb.Deposit) bool {
		return (state == "" || string(state) == depositState(d.GetState())) && hasPod(view.Key(d.GetPubkey()))
	}
	show := func(d *fsmpb.Deposit) wire.Deposit { return depositOf(view, d) }
	deposits, next := paginate(visibleState{c}.deposits(from), limit, (*fsmpb.Deposit).GetPubkey, matches, show)
	answered := wire.DepositPage{
		Deposits: deposits, Counts: visibleState{c}.depositCounts(), NextCursor: next,
		Waiting: depositwait.ReasonIfConcerned(view, &c.Caller, depositwait.Waiters),
	}
	if s.cfg.Stakes != nil {
		answered.Network = s.cfg.Stakes.Network.Name
		answered.ForkVersion = httpserver.Hex(s.cfg.Stakes.Network.ForkVersion[:])
	}
	if !c.Caller.Limited() { // Only callers with access to the whole cluster may see its funds.
		answered.Accounts = accountsOf(view)
		answered.Spares = sparesOf(view.Spares())
		answered.Funds = fundsOf(view.DepositStatus().GetFunds())
		answered.Pace = PaceOf(view)
	}
	return httpserver.OK(answered), nil
}

func getDeposit(c *httpserver.Call) (httpserver.Answer, error) {
	pubkey, err := pathPubkey(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	d := visibleState{c}.deposit(pubkey)
	if d == nil {
		return httpserver.Answer{}, problem.New(problem.NotFound, "no deposit for key %s", httpserver.Hex(pubkey))
	}
	return httpserver.OK(depositOf(c.View, d)), nil
}

// paginate returns up to limit matching rows. If more rows match, it also returns the cursor for
// the next page.
func paginate[R, W any](
	rows iter.Seq[R], limit int, pubkey func(R) []byte, matches func(R) bool, show func(R) W,
) (items []W, next string) {
	items = []W{}
	var last []byte
	for row := range rows {
		if !matches(row) {
			continue
		}
		if len(items) == limit {
			return items, httpserver.Hex(last)
		}
		items = append(items, show(row))
		last = pubkey(row)
	}
	return items, ""
}
