// Package auditverify verifies the hash chain of a cluster's audit records. It reads them from the
// API and from audit files (JSON lines), and compares these sources with each other and with heads
// that were saved earlier. A head is the sequence number and hash of a record.
//
// A hash chain alone cannot reveal that the whole log was rewritten, or that its end was truncated.
// A saved head, or a file that is kept outside the cluster, reveals a rewrite. To detect truncated
// files, the package compares them with the cluster's newest record.
package auditverify

import (
	"errors"
	"time"

	"github.com/keysteward/keysteward/fsm/audit"
)

// ErrDifferent is wrapped if files, cluster and saved heads do not match. A broken chain is
// an [audit.BrokenError].
var ErrDifferent = errors.New("the audit log was changed")

// ErrAgedOut is wrapped if a saved head is older than all records that the cluster keeps, and no
// file has it. That is no sign of a change, but the head proves nothing either.
var ErrAgedOut = errors.New("a saved head is too old to be verified")

// Report is the result of a verification.
type Report struct {
	// Records is the number of the cluster's records that were verified. It is -1 if only files
	// were verified.
	Records int `json:"records"`
	// Anchor is the sequence number and hash of the record just before the oldest one that the
	// cluster still keeps.
	Anchor audit.Head `json:"anchor"`
	// Head is the cluster's newest record, or the files' newest record if only files were verified.
	// Save it for later verifications.
	Head audit.Head `json:"head"`
	// FileRecords is the number of records in all files.
	FileRecords int `json:"fileRecords"`
	// FileFirst and FileLast are the sequence numbers of the first and the last record in the
	// files, or 0 if there are no records. If the files span a restore, both fields describe only
	// the audit log that replaced the earlier ones.
	FileFirst uint64 `json:"fileFirst"`
	FileLast  uint64 `json:"fileLast"`
	// CompleteFrom is the number of the record from which on no record is missing, in the cluster
	// and the files together, and CompleteSince is its time. Both are zero without records.
	CompleteFrom  uint64    `json:"completeFrom"`
	CompleteSince time.Time `json:"completeSince,omitzero"`
	// Gaps are the ranges of records that are missing at the beginning or in the middle of the
	// files, or at the end of a log that a restore has discarded.
	Gaps []audit.Gap `json:"gaps"`
	// Notes describe restores, and what could not be verified.
	Notes []string `json:"notes"`
}
