package fsm

import (
	"iter"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// DayMS is a day in milliseconds of cluster time.
const DayMS = 24 * 60 * 60 * 1000

// indexSigned is a partial index of deposits: those that are not planned, by the
// cluster time at which they were signed.
const indexSigned = "signed"

func isSigned(d *fsmpb.Deposit) bool { return !isPlanned(d) }

func signedKey(d *fsmpb.Deposit) []byte {
	return append(orderKey(d.GetSignedAtMs()), orderKey(d.GetSeq())...)
}

// SignedToday iterates over the deposits that were signed within the last 24
// hours of cluster time, the oldest first. A deposit counts once, whatever the
// number of its transactions; one that was lost counts from its next
// signature. Those signed before times were recorded count from the cluster's beginning.
func (v *View) SignedToday() iter.Seq[*fsmpb.Deposit] {
	return lastDay[*fsmpb.Deposit](v, tableDeposits, indexSigned)
}

// lastDay iterates over the last 24 hours of an index by cluster time.
func lastDay[T any](v *View, table, index string) iter.Seq[T] {
	now := v.Meta().GetClusterTimeMs()
	return func(yield func(T) bool) {
		must(v.txn.Ascend(table, index, orderKey(max(now, DayMS-1)-DayMS+1), func(row any) bool {
			return yield(rowOf[T](row, nil))
		}))
	}
}
