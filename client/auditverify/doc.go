// Package auditverify verifies the hash chain of a cluster's audit records, from its API
// and from audit files (JSON lines), and compares both with each other and with heads that
// were saved earlier.
//
// A chain alone does not detect that all of it was rewritten, or that its end was
// truncated. A head or a file outside the cluster detects the first. For the second, files
// are compared with the cluster's newest record.
package auditverify

import (
	"errors"

	"github.com/keysteward/keysteward/fsm/audit"
)

// ErrDifferent is wrapped if files, cluster and saved heads do not match. A broken chain is
// an [audit.BrokenError].
var ErrDifferent = errors.New("the audit log was changed")

// Report is the result of a verification.
type Report struct {
	// Records is the number of verified records of the cluster; -1 without a cluster.
	Records int `json:"records"`
	// Anchor is the head before the oldest record of the cluster.
	Anchor audit.Head `json:"anchor"`
	// Head is the newest record of the cluster, or else of the files. Save it.
	Head audit.Head `json:"head"`
	// FileRecords is the number of records in all files.
	FileRecords int `json:"fileRecords"`
	// FileFirst and FileLast are the first and last one of them, after a restore those of the
	// present history; 0 if there are none.
	FileFirst uint64 `json:"fileFirst"`
	FileLast  uint64 `json:"fileLast"`
	// Gaps of the files: between records, and before the first one.
	Gaps []audit.Gap `json:"gaps"`
	// Notes describe restores, and what could not be verified.
	Notes []string `json:"notes"`
}
