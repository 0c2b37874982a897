package seal

import (
	"maps"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
)

// Added returns when each key-encryption key of the keyring was added, by ID. The date of a key
// that version 0.10.0 or older has added is known only while its audit record is kept, or if the
// keyring was changed in that time.
func Added(view *fsm.View) map[string]time.Time {
	rec, err := decodeRecord(view.Secret(fsm.SecretKeyring).GetSealed())
	if err != nil {
		return nil
	}
	dates := make(map[string]time.Time)
	maps.Copy(dates, rec.Added)
	for id := range rec.Wraps {
		if !dates[id].IsZero() {
			continue
		}
		if at := addedByAuditLog(view, id); !at.IsZero() {
			dates[id] = at
		}
	}
	return dates
}

// addedByAuditLog returns when a key of the keyring was added, or the zero time. The log loses only
// its oldest records. So if it has the creation of the keyring and no later addition, the key is
// one of the first.
func addedByAuditLog(view *fsm.View, id string) (at time.Time) {
	for a := range view.Audit(0) {
		created := a.GetAction() == auditaction.KeyringInstall.Name()
		added := a.GetAction() == auditaction.KeyringAdd.Name() && a.GetDetail() == id
		if (created || added) && a.GetOutcome() == audit.OutcomeDone {
			at = time.UnixMilli(a.GetWallMs()).UTC().Truncate(time.Second)
		}
	}
	return at
}

// datesAfterChange returns the dates of the record's keys. A key that the keyring had before the
// change keeps its known date, or stays without one.
func (r keyringRecord) datesAfterChange(before keyringRecord, known map[string]time.Time) map[string]time.Time {
	dates := make(map[string]time.Time)
	for id := range r.Wraps {
		if _, existed := before.Wraps[id]; !existed {
			dates[id] = time.Now().UTC().Truncate(time.Second)
		} else if at, isKnown := known[id]; isKnown {
			dates[id] = at
		}
	}
	return dates
}
