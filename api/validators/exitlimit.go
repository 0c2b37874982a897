package validators

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// limitRefusalRetention is how long an exit that the daily limit refused is remembered after its
// last request. An ejector asks again every few minutes, so its refusals last until they are
// solved, and a single mistake does not keep a critical alert firing for a day.
const limitRefusalRetention = time.Hour

// limitRefusal says when a limit refused the exit of one validator.
type limitRefusal struct {
	limit       fsm.DailyExitLimit
	first, last time.Time
}

// NoteLimit remembers the keys if err says that the limit has refused their exits.
func (r *RefusedExits) NoteLimit(err error, limit fsm.DailyExitLimit, pubkeys ...validator.PublicKey) {
	if !errors.Is(err, fsm.Refused(fsm.ExitLimit)) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.overLimit == nil {
		r.overLimit = make(map[validator.PublicKey]limitRefusal)
	}
	now := time.Now()
	for _, pubkey := range pubkeys {
		r.overLimit[pubkey] = limitRefusal{limit: limit, first: cmp.Or(r.overLimit[pubkey].first, now), last: now}
	}
}

// recentOverLimit returns one sum for each pool with validators that still lack the exit which the
// limit refused. The caller holds the lock.
func (r *RefusedExits) recentOverLimit(view *fsm.View, now time.Time) []RefusedExit {
	maps.DeleteFunc(r.overLimit, func(pubkey validator.PublicKey, refused limitRefusal) bool {
		k := view.Key(pubkey[:])
		isSolved := k == nil || fsm.HasExitEpoch(k) || view.IsExitAllowed(refused.limit, pubkey[:])
		return isSolved || now.Sub(refused.last) > limitRefusalRetention
	})
	sums := make(map[string]RefusedExit)
	for pubkey, refused := range r.overLimit {
		pool := view.PoolOf(view.Key(pubkey[:]))
		sum := sums[pool]
		key := pubkey.String()
		if sum.Count == 0 || cmp.Or(refused.first.Compare(sum.First), cmp.Compare(key, sum.Key)) < 0 {
			sum.Key = key
			sum.First = refused.first
		}
		if refused.last.After(sum.Last) {
			sum.Last = refused.last
		}
		sum.Pool = pool
		sum.OverLimit = true
		sum.Count++
		sums[pool] = sum
	}
	return slices.Collect(maps.Values(sums))
}
