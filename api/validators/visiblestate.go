package validators

import (
	"iter"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

// visibleState wraps a call. Its methods return only the parts of the state that the caller may
// read.
type visibleState struct{ *httpserver.Call }

// filter returns the matching rows.
func filter[T any](all iter.Seq[T], matches func(T) bool) iter.Seq[T] {
	return func(yield func(T) bool) {
		for row := range all {
			if matches(row) && !yield(row) {
				return
			}
		}
	}
}

// requireKnownPool wraps a handler and validates the query parameter "pool". The request fails if
// that pool does not exist or the caller may not use it, because an empty answer would be
// misleading.
func requireKnownPool(
	handle func(*httpserver.Call) (httpserver.Answer, error),
) func(*httpserver.Call) (httpserver.Answer, error) {
	return func(c *httpserver.Call) (httpserver.Answer, error) {
		if pool := c.Query.Get("pool"); pool != "" && !c.Caller.InPool(pool) {
			return httpserver.Answer{}, c.DenyAccess("pool " + problem.Quote(pool))
		} else if err := checkPool(c.View, pool); err != nil && pool != fsm.NoPool {
			return httpserver.Answer{}, err
		}
		return handle(c)
	}
}

// seesAll reports whether the answer is about the whole cluster.
func (r visibleState) seesAll() bool { return !r.Caller.Limited() && r.Query.Get("pool") == "" }

func (r visibleState) inPool(id uint32) bool {
	pool := r.Query.Get("pool")
	return pool == "" || pool == r.View.PoolName(id)
}

// holdings iterates over the sets of keys assigned to pods, both from allocations and from shared
// pools. It skips those that the caller may not read, or that the query parameter "pool" excludes.
func (r visibleState) holdings() iter.Seq[shares.Holding] {
	return filter(r.Shares().Holdings(r.View), func(h shares.Holding) bool {
		return r.inPool(h.Pool) && r.Caller.Sees(h.Pod.GetNamespace(), h.Pod.GetName())
	})
}

func (r visibleState) keys(from []byte) iter.Seq[*fsmpb.Key] {
	return filter(r.View.Keys(from), r.shows)
}

func (r visibleState) shows(k *fsmpb.Key) bool { return r.inPool(fsm.PoolID(k)) && r.Lists(k) }

// key returns a key, or nil if it does not exist or the caller cannot read it.
func (r visibleState) key(pubkey []byte) *fsmpb.Key {
	if k := r.View.Key(pubkey); k != nil && r.shows(k) {
		return k
	}
	return nil
}

// ownsKey reports whether the caller may read a key's deposit. This is stricter than reading the
// key itself: a caller whose pods merely sign with the key in a shared pool may not read its
// deposit.
func (r visibleState) ownsKey(pubkey []byte) bool {
	k := r.key(pubkey)
	return k != nil && r.Caller.SeesKey(k)
}

func (r visibleState) deposits(from []byte) iter.Seq[*fsmpb.Deposit] {
	return filter(r.View.Deposits(from), func(d *fsmpb.Deposit) bool { return r.ownsKey(d.GetPubkey()) })
}

// deposit returns a key's deposit, or nil if there is none or the caller cannot read it.
func (r visibleState) deposit(pubkey []byte) *fsmpb.Deposit {
	if !r.ownsKey(pubkey) {
		return nil
	}
	return r.View.Deposit(pubkey)
}

// keyCounts returns the number of keys in each state. For the whole cluster it uses the stored
// counts. Otherwise it scans the keys.
func (r visibleState) keyCounts() map[string]int64 {
	counts := keyCounts(r.View.Meta())
	if r.seesAll() {
		return counts
	}
	clear(counts)
	for k := range r.keys(nil) {
		counts[keyState(k.GetState())]++
	}
	return counts
}

func (r visibleState) depositCounts() map[string]int64 {
	counts := depositCounts(r.View.Meta())
	if r.seesAll() {
		return counts
	}
	clear(counts)
	for d := range r.deposits(nil) {
		counts[depositState(d.GetState())]++
	}
	return counts
}
