package validators

import (
	"iter"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// reading limits the state of a call to what its caller can read.
type reading struct{ *httpserver.Call }

// filter returns the matching rows.
func filter[T any](all iter.Seq[T], fits func(T) bool) iter.Seq[T] {
	return func(yield func(T) bool) {
		for row := range all {
			if fits(row) && !yield(row) {
				return
			}
		}
	}
}

// seesAll reports whether the caller can read the whole cluster.
func (r reading) seesAll() bool { return !r.Caller.Limited() }

func (r reading) allocations() iter.Seq[*fsmpb.Allocation] {
	return filter(r.View.Allocations(), func(a *fsmpb.Allocation) bool {
		return r.Caller.Sees(a.GetPod().GetNamespace(), a.GetPod().GetName())
	})
}

func (r reading) keys(from []byte) iter.Seq[*fsmpb.Key] {
	return filter(r.View.Keys(from), r.Caller.SeesKey)
}

// key is nil if the caller cannot read it.
func (r reading) key(pubkey []byte) *fsmpb.Key {
	if k := r.View.Key(pubkey); k != nil && r.Caller.SeesKey(k) {
		return k
	}
	return nil
}

func (r reading) deposits(from []byte) iter.Seq[*fsmpb.Deposit] {
	return filter(r.View.Deposits(from), func(d *fsmpb.Deposit) bool { return r.key(d.GetPubkey()) != nil })
}

// deposit is nil if the caller cannot read it.
func (r reading) deposit(pubkey []byte) *fsmpb.Deposit {
	if r.key(pubkey) == nil {
		return nil
	}
	return r.View.Deposit(pubkey)
}

// keyCounts uses the stored counts for the whole cluster, and counts for limited callers.
func (r reading) keyCounts() map[string]int64 {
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

func (r reading) depositCounts() map[string]int64 {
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
