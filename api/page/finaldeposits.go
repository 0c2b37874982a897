package page

import (
	"cmp"
	"math"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const pageFinalDeposits = 20

// finalPage has the validator keys for one page of the list of finalized deposits.
type finalPage struct {
	query finalQuery
	keys  []*fsmpb.Key
}

// finalQuery is the cache key for a page of finalized deposits. Only callers with access to the
// whole cluster use the cache. The list of finalized deposits only grows, unless a backup is
// restored. So a cached page is valid as long as the number of finalized deposits (finals) and the
// time of the last restore (restoredMs) stay the same.
type finalQuery struct {
	before, finals uint64
	restoredMs     int64
}

func (v *viewRequest) listFinal(list *depositList, before uint64) {
	m := v.state.Meta()
	query := finalQuery{
		before, m.GetDepositCounts()[fsmpb.DepositState_DEPOSIT_STATE_FINAL], m.GetRestore().GetWallMs(),
	}
	page := v.lastFinal.Load()
	if page == nil || page.query != query || v.Limited() {
		page = &finalPage{query, v.newestFinal(before)}
	}
	if !v.Limited() {
		v.lastFinal.Store(page)
	}
	for i, k := range page.keys {
		if i == pageFinalDeposits {
			list.NextFinal = uint64(page.keys[i-1].GetOrdinal())
			break
		}
		list.Final = append(list.Final, v.depositRow(v.state.Deposit(k.GetPubkey())))
	}
}

// newestFinal returns the keys of the newest final deposits. It returns one more than fits on a
// page, which shows whether another page follows. It scans the keys, because final deposits are
// stored encoded and have no index.
func (v *viewRequest) newestFinal(before uint64) (newest []*fsmpb.Key) {
	oldest := uint64(0)
	before = cmp.Or(before, math.MaxUint64)
	for k := range v.state.Keys(nil) {
		ordinal := uint64(k.GetOrdinal())
		inRange := ordinal >= oldest && ordinal < before
		if !inRange || k.GetImported() || !v.call.Caller.SeesKey(k) {
			continue
		}
		if v.state.Deposit(k.GetPubkey()).GetState() != fsmpb.DepositState_DEPOSIT_STATE_FINAL {
			continue
		}
		i, _ := slices.BinarySearchFunc(newest, k, func(a, b *fsmpb.Key) int {
			return cmp.Compare(b.GetOrdinal(), a.GetOrdinal())
		})
		newest = slices.Insert(newest, i, k)
		if len(newest) > pageFinalDeposits {
			newest = newest[:pageFinalDeposits+1]
			oldest = uint64(newest[pageFinalDeposits].GetOrdinal())
		}
	}
	return newest
}
