package access

import (
	"maps"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A key misses its duties from the stop of its former client until it leaves its quarantine here.
// So a caller may be refused at the import, but not afterwards: the import's record also pays for
// the key's first confirmation or retirement, whoever makes it.
//
// A key without a deposit causes further records, and a flood can create such keys at no cost. So
// its importer pays once more, which is normally before her next request.

// arrivals has the keys whose import is in the audit log, by the object of that record.
type arrivals map[string]*arrival

type arrival struct {
	seq      uint64
	importer payer
	// settled is set once the key was confirmed or retired.
	settled bool
	// lacksDeposit is set once the importer has paid for that.
	lacksDeposit bool
}

// payerOf returns who pays for a record in place of its own payer. It must see each record once.
func (all arrivals) payerOf(record *fsmpb.Audit, own payer) payer {
	if record.GetOutcome() != audit.OutcomeDone {
		return own
	}
	a := all[record.GetObject()]
	switch auditaction.Named(record.GetAction()) {
	case auditaction.KeyImport, auditaction.KeyUnretire:
		all[record.GetObject()] = &arrival{seq: record.GetSeq(), importer: own}
	case auditaction.KeyProof, auditaction.KeyRetire:
		if a != nil && !a.settled {
			a.settled = true
			return payer{}
		}
	case auditaction.KeyDepositMissing, auditaction.KeyWaiveDeposit:
		if a == nil {
			return own
		}
		if !a.lacksDeposit {
			a.lacksDeposit = true
			return a.importer
		}
		return payer{}
	case auditaction.KeyFree:
		// It follows a confirmation, and names the caller of whichever command came next.
		return payer{}
	}
	return own
}

// forgetBefore drops the keys whose import has left the audit log.
func (all arrivals) forgetBefore(firstSeq uint64) {
	maps.DeleteFunc(all, func(_ string, a *arrival) bool { return a.seq < firstSeq })
}
