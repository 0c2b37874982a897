package fsm

import (
	"bytes"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// These constants limit the upload of a backup.
const (
	// MaxStagePart is the maximum length of a part, in bytes.
	MaxStagePart = 512 << 10
	// MaxStaged is the maximum length of a backup, in bytes.
	MaxStaged = 4 << 30
	// MaxStageParts is the maximum number of parts.
	MaxStageParts = 1 << 16
)

// stageRestore stores the next part of a backup. Storing part 0 discards any earlier upload.
// Repeating the newest part changes nothing.
func (w restoreTxn) stageRestore(c *fsmpb.StageRestore) Result {
	s := w.meta.GetStaging()
	n := len(c.GetData())
	switch {
	case c.GetRestoreId() == "" || len(c.GetRestoreId()) > maxName:
		return Result{Refusal: refuseRestoreNameInvalid(maxName)}
	case n == 0 || n > MaxStagePart:
		return Result{Refusal: refuseBackupPartInvalid(n, MaxStagePart)}
	case c.GetRestoreId() == s.GetRestoreId() && c.GetSequence()+1 == s.GetParts() &&
		bytes.Equal(w.stagedPart(c.GetSequence()).GetData(), c.GetData()):
		return Result{}
	case c.GetSequence() == 0:
		w.dropStaged()
		s = &fsmpb.Staging{RestoreId: c.GetRestoreId()}
		w.record(auditaction.RestoreStage, c.GetRestoreId(), "")
	case c.GetRestoreId() != s.GetRestoreId():
		return Result{Refusal: refuseBackupUploadLost(truncate(c.GetRestoreId()))}
	case c.GetSequence() != s.GetParts():
		return Result{Refusal: refuseBackupPartOutdated(c.GetSequence(), s.GetParts())}
	}
	if s.GetBytes()+uint64(n) > MaxStaged || s.GetParts() >= MaxStageParts {
		return Result{Refusal: refuseBackupTooLarge(uint64(MaxStaged), MaxStageParts)}
	}
	mustInsert(w.txn, tableStaging, &fsmpb.Staged{Sequence: c.GetSequence(), Data: c.GetData()})
	s = proto.CloneOf(s)
	s.Parts = s.GetParts() + 1
	s.Bytes = s.GetBytes() + uint64(n)
	w.meta.Staging = s
	return Result{}
}

// abandonRestore discards the upload with the command's restore ID. If the command has no ID, it
// discards any upload.
func (w restoreTxn) abandonRestore(c *fsmpb.AbandonRestore) Result {
	s := w.meta.GetStaging()
	namesAnother := c.GetRestoreId() != "" && c.GetRestoreId() != s.GetRestoreId()
	if s == nil || namesAnother {
		return Result{}
	}
	w.dropStaged()
	w.record(auditaction.RestoreAbandon, s.GetRestoreId(), "")
	return Result{}
}

func (w restoreTxn) dropStaged() {
	for _, row := range collectRows(rowsFrom(w.txn, tableStaging, nil)) {
		mustDelete(w.txn, tableStaging, row)
	}
	w.meta.Staging = nil
}

func (w restoreTxn) stagedPart(sequence uint32) *fsmpb.Staged {
	return rowByID(w.txn, tableStaging, orderKey(uint64(sequence)))
}

// Staged returns a reader for the uploaded backup.
func (v *View) Staged() io.Reader {
	var parts []io.Reader
	for row := range rowsFrom(v.txn, tableStaging, nil) {
		parts = append(parts, bytes.NewReader(row.GetData()))
	}
	return io.MultiReader(parts...)
}

// checkStaging checks that the uploaded parts are consecutive and match their counters.
func (c *invariantChecker) checkStaging() {
	s := c.meta.GetStaging()
	n := uint64(0)
	parts := uint32(0)
	for row := range rowsFrom(c.view.txn, tableStaging, nil) {
		if row.GetSequence() != parts {
			c.failf("part %d of what is staged stands in the place of %d", row.GetSequence(), parts)
		}
		n += uint64(len(row.GetData()))
		parts++
	}
	if s.GetParts() != parts || s.GetBytes() != n || (s != nil) != (parts > 0) {
		c.failf("%d bytes in %d parts are staged, counted are %d in %d", n, parts, s.GetBytes(), s.GetParts())
	}
}
