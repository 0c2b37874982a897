package validators

import (
	"iter"
	"strconv"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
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
	matches := func(k *fsmpb.Key) bool {
		if byIndex && (k.GetValidatorIndex() != index || k.GetValidatorStatus() == "") {
			return false
		}
		return state == "" || string(state) == keyState(k.GetState())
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
		w.QuarantineEndsAt = beacon.QuarantineEnd(c.View, k, clockOf(s.cfg.Chain), time.Now())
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
	pubkey, err := pathPubkey(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	k := visibleState{c}.key(pubkey)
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
	return httpserver.OK(w), nil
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
	view := c.View
	matches := func(d *fsmpb.Deposit) bool {
		return state == "" || string(state) == depositState(d.GetState())
	}
	show := func(d *fsmpb.Deposit) wire.Deposit { return depositOf(view, d) }
	deposits, next := paginate(visibleState{c}.deposits(from), limit, (*fsmpb.Deposit).GetPubkey, matches, show)
	answered := wire.DepositPage{
		Deposits: deposits, Counts: visibleState{c}.depositCounts(), NextCursor: next,
		Waiting: waitingOf(view.DepositStatus()),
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
