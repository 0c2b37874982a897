package events

import (
	"cmp"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/format"
)

// RetentionNote says how far the audit log reaches back, for a cluster without audit files.
func RetentionNote(view *fsm.View, now time.Time) string {
	const advice = "To keep all records, start the servers with --audit-file."
	note := fmt.Sprintf("No member writes an audit file, and the cluster keeps only the newest %d audit records.",
		cmp.Or(view.Meta().GetAuditKept(), fsm.AuditKept))
	for oldest := range view.Audit(0) {
		age := now.Sub(time.UnixMilli(oldest.GetWallMs()))
		return fmt.Sprintf("%s The oldest record is %s old (%s). %s", note, ageText(age), recordTime(oldest), advice)
	}
	return note + " " + advice
}

func ageText(age time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case age >= 2*day:
		return format.Plural(int64(age/day), "day")
	case age >= 2*time.Hour:
		return format.Plural(int64(age/time.Hour), "hour")
	case age >= time.Minute:
		return format.Plural(int64(age/time.Minute), "minute")
	default:
		return "less than a minute"
	}
}
