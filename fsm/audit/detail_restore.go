package audit

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
)

// ActionRestore is the action of a record whose detail is a [Restore]. That record continues the
// backup's hash chain.
const ActionRestore = "restore.finish"

// Restore says which backup has replaced which state. Each index is a log index, and each head is
// the end of an audit log.
type Restore struct {
	Number uint64

	BackupIndex uint64
	BackupTime  Time
	BackupHead  Head

	ReplacedCluster string
	ReplacedIndex   uint64
	ReplacedHead    Head
}

// String returns the stored form.
func (r Restore) String() string {
	return fmt.Sprintf("restore %d of the backup of index %d, made at %s; its audit log ended at %s; "+
		"cluster %s is given up at index %d, its audit log ended at %s",
		r.Number, r.BackupIndex, r.BackupTime, r.BackupHead, r.ReplacedCluster, r.ReplacedIndex, r.ReplacedHead)
}

var restoreForm = regexp.MustCompile(`^restore (\d+) of the backup of index (\d+), ` +
	`made at (-?\d+) ms; its audit log ended at (\S+); ` +
	`cluster (\S*) is given up at index (\d+), its audit log ended at (\S+)$`)

// ParseRestore reverses [Restore.String].
func ParseRestore(detail string) (_ Restore, ok bool) {
	m := restoreForm.FindStringSubmatch(detail)
	if m == nil {
		return Restore{}, false
	}
	number, errNumber := strconv.ParseUint(m[1], 10, 64)
	index, errIndex := strconv.ParseUint(m[2], 10, 64)
	ms, errTime := strconv.ParseInt(m[3], 10, 64)
	head, errHead := ParseMark(m[4])
	replacedIndex, errReplacedIndex := strconv.ParseUint(m[6], 10, 64)
	replacedHead, errReplacedHead := ParseMark(m[7])
	if errors.Join(errNumber, errIndex, errTime, errHead, errReplacedIndex, errReplacedHead) != nil {
		return Restore{}, false
	}
	return Restore{
		Number: number, BackupIndex: index, BackupTime: Time(ms), BackupHead: head,
		ReplacedCluster: m[5], ReplacedIndex: replacedIndex, ReplacedHead: replacedHead,
	}, true
}
