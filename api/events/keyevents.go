package events

import (
	"fmt"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

const maxKeyEvents = 1000

func listKeyEvents(c *httpserver.Call) (httpserver.Answer, error) {
	k, err := FindKey(c.View, "pubkey", c.Param("pubkey"))
	if err != nil {
		return httpserver.Answer{}, err
	}
	return httpserver.OK(OfKey(c.View, k)), nil
}

// FindKey returns the key that a field of a request names. An unknown key is an error, so that it
// does not look like a key that no pod has had.
func FindKey(view *fsm.View, field, text string) (*fsmpb.Key, error) {
	pubkey, err := validator.ParsePublicKey(text)
	if err != nil {
		return nil, problem.BadField(field, "not a BLS public key: expected 0x and %d hex digits", 2*fsm.PubkeyLength)
	}
	k := view.Key(pubkey[:])
	if k == nil {
		return nil, problem.New(problem.NotFound,
			"key %s does not exist: if a restore has removed it, search the audit files", pubkey)
	}
	return k, nil
}

// OfKey returns a key's events, oldest first. It hides nothing, so it is only for callers who may
// read audit records.
func OfKey(view *fsm.View, k *fsmpb.Key) wire.KeyEvents {
	found := view.RecordsOfKey(k)
	answer := wire.KeyEvents{Events: []wire.Event{}, Notes: historyGaps(view, found)}
	for i, a := range found.Records {
		found.Records[i] = fsm.UnfoldFor(a, k)
	}
	groups := groupRepeats(found.Records)
	if excess := len(groups) - maxKeyEvents; excess > 0 {
		groups = groups[excess:]
		answer.Notes = append(answer.Notes,
			fmt.Sprintf("This list omits %s: see keysteward audit list --key.", format.Plural(excess, "older event")))
	}
	rd := newReader(view, &access.Caller{Role: access.RoleAuditor})
	for _, group := range groups {
		e := rd.eventOf(record{Audit: group[0]})
		if restore, ok := audit.ParseRestore(group[0].GetDetail()); ok && e.Action == audit.ActionRestore {
			e.Title = "Gap: backup restored"
			e.Summary = e.Title
			e.Detail = "The records since the backup of " + readableTime(restore.BackupTime) +
				" are lost. Other pods may have had the key."
		}
		if n := len(group); n > 1 {
			e.Detail += fmt.Sprintf(" (%d times until %s)", n, recordTime(group[n-1]))
		}
		// The note keeps the UID, because only the UID tells apart pods that had the same name.
		e.Note = record{Audit: group[0]}.withoutCount(e.Detail)
		answer.Events = append(answer.Events, e)
	}
	return answer
}

// groupRepeats groups consecutive records with the same content, such as the downloads of a pod
// that keeps restarting.
func groupRepeats(records []*fsmpb.Audit) (groups [][]*fsmpb.Audit) {
	content := func(a *fsmpb.Audit) [6]string {
		c := a.GetCaller()
		return [...]string{a.GetAction(), a.GetObject(), a.GetDetail(), c.GetName(), c.GetCredential(), c.GetRemote()}
	}
	start := 0
	for i, a := range records {
		if next := i + 1; next == len(records) || content(records[next]) != content(a) {
			groups = append(groups, records[start:next])
			start = next
		}
	}
	return groups
}

// historyGaps returns notes about the parts of a key's history that the records cannot show.
func historyGaps(view *fsm.View, found fsm.KeyRecords) []string {
	oldest := view.AuditBy(view.AuditAnchor().Seq + 1)
	notes := []string{fmt.Sprintf("The audit records begin at %s, with record %d.",
		recordTime(oldest), oldest.GetSeq())}
	if oldest.GetSeq() > 1 {
		notes[0] += " Older ones are only in audit files."
	}
	if found.Unlisted != nil {
		notes = append(notes,
			fmt.Sprintf("Pods and their events up to %s may be missing, because audit records did not list keys "+
				"before feature level %d.",
				recordTime(found.Unlisted), fsm.HistoryLevel))
	}
	return append(notes, "The log does not record which pods of a shared pool served a key. "+
		"Those pods get no keystores.")
}

func recordTime(a *fsmpb.Audit) string { return readableTime(audit.Time(a.GetWallMs())) }
