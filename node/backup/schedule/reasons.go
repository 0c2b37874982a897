package schedule

import (
	"errors"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/backup"
)

// These errors are the reasons why a backup can fail.
var (
	// ErrMissing says that the folder or bucket does not exist.
	ErrMissing = errors.New("backup destination does not exist")
	ErrDenied  = errors.New("backup destination denied access")
	ErrFull    = errors.New("backup destination is full")
	ErrAway    = errors.New("backup destination is unreachable")
	// ErrUntrusted says that the server's certificate is from an unknown certificate
	// authority.
	ErrUntrusted = errors.New("certificate of the backup destination is not trusted: check --backup-s3-ca-file")
	// ErrNotAsWritten says that reading the backup back gave other data than was written.
	ErrNotAsWritten  = errors.New("backup differs from what was written")
	errNoCredentials = errors.New("no credentials for the backup destination")
)

// These codes say why a backup failed. They appear in the metrics and in the status.
const (
	ReasonMissing   = "missing"
	ReasonDenied    = "denied"
	ReasonFull      = "no-space"
	ReasonAway      = "unreachable"
	ReasonUntrusted = "untrusted"
	ReasonUnlike    = "not-as-written"
	ReasonSealed    = "sealed"
	ReasonOther     = "other"
)

// reasons lists all codes, so that the metric has a series for each code from the start.
var reasons = []string{
	ReasonMissing, ReasonDenied, ReasonFull, ReasonAway, ReasonUntrusted, ReasonUnlike, ReasonSealed, ReasonOther,
}

// reasonOf returns the code of an error.
func reasonOf(err error) string {
	for _, r := range []struct {
		err  error
		code string
	}{
		{ErrMissing, ReasonMissing},
		{ErrDenied, ReasonDenied},
		{errNoCredentials, ReasonDenied},
		{ErrFull, ReasonFull},
		{ErrAway, ReasonAway},
		{ErrUntrusted, ReasonUntrusted},
		{ErrNotAsWritten, ReasonUnlike},
		{backup.ErrDamaged, ReasonUnlike},
		{backup.ErrTruncated, ReasonUnlike},
		{backup.ErrNotABackup, ReasonUnlike},
		{node.ErrSealed, ReasonSealed},
	} {
		if errors.Is(err, r.err) {
			return r.code
		}
	}
	return ReasonOther
}

func sortNewestFirst(list []Entry) {
	slices.SortFunc(list, func(a, b Entry) int {
		if d := b.MadeAt.Compare(a.MadeAt); d != 0 {
			return d
		}
		return strings.Compare(b.Name, a.Name)
	})
}
