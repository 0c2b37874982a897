package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/raftlog"
	"github.com/keysteward/keysteward/node/stablestore"
)

// formatFile is the name of the file that holds the format version of the data folder:
//
//	1  no such file: term and vote are in the log store only
//	2  term and vote are in package stablestore, with a copy in the log store
//	9  the same as 2, but the folder is an outdated copy (see outdatedFormat)
//
// Versions that support only format 1 can run on a folder of format 2: they ignore the file.
const (
	formatFile = "format"
	dataFormat = 2
)

// ErrNewerFormat says that this version cannot read the data folder.
var ErrNewerFormat = errors.New("a newer version of keysteward wrote the data folder")

// Tests kill a process at these points while it upgrades its data folder: before the stable store
// is created, before the format file puts that store into use, and after the format file is
// written.
const (
	PointStableMissing   failpoint.Name = "stable-missing"
	PointStableUncounted failpoint.Name = "stable-uncounted"
	PointStableCounts    failpoint.Name = "stable-counts"
)

// format returns the format of the data, whether or not the folder is an outdated copy.
func (f *Folder) format() (int, error) {
	format, err := f.storedFormat()
	if format == outdatedFormat {
		return dataFormat, nil
	}
	return format, err
}

func (f *Folder) storedFormat() (int, error) {
	path := filepath.Join(f.path, formatFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 1, nil
	}
	if err != nil {
		return 0, fmt.Errorf("read the format version of the data folder: %w", err)
	}
	format, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil || format < dataFormat {
		return 0, fmt.Errorf("%w: invalid format in %s: %.20q", ErrDamaged, path, text)
	}
	if format > dataFormat && format != outdatedFormat {
		return 0, fmt.Errorf(
			"%s: %w: format %d, this version supports up to %d; start the version that wrote it, or a newer one",
			f.path, ErrNewerFormat, format, dataFormat)
	}
	return format, nil
}

// verifyStable compares the term and the vote in the stable store with their copies in the log
// store. Each value is written to the log store first. So the copy can be newer than the value in
// the stable store, but never older.
func (f *Folder) verifyStable(inLog raftlog.Found) error {
	format, err := f.format()
	if err != nil || format < dataFormat {
		return err
	}
	values, err := stablestore.Read(f.path)
	if err != nil {
		return err
	}
	copies := map[string]uint64{
		raftlog.KeyCurrentTerm:  inLog.Term,
		raftlog.KeyLastVoteTerm: inLog.VoteTerm,
	}
	for name, copied := range copies {
		if values[name] == nil {
			continue
		}
		v, err := raftlog.Number([]byte(name), values[name])
		if err != nil {
			return err
		}
		if v > copied {
			return fmt.Errorf("%w: %s is %d in %s, but %d in the log store %s: the log store is outdated",
				ErrDamaged, name, v, stablestore.File, copied, raftlog.Folder)
		}
	}
	if owner, ok := values[raftlog.KeyNodeID]; ok && string(owner) != f.nodeID {
		return fmt.Errorf("%w: %s belongs to node %s, this node is %s", ErrDamaged, stablestore.File, owner, f.nodeID)
	}
	return nil
}

// openStable opens the stable store, which holds the term and the vote. The folder must have been
// verified.
//
// The log store has a copy of both values. The stable store is rebuilt from that copy if the two
// differ. That can happen after version 0.1.0 has run on the folder, or after a crash between the
// writes to the two stores.
//
// A folder of format 1 has no stable store yet, so openStable creates one from the copy. It writes
// the format file last. After a crash before that step, the next start ignores the new store and
// creates it again.
func (f *Folder) openStable(inLog *raftlog.Store, log *slog.Logger, fail func(error)) (*stablestore.Store, error) {
	format, err := f.format()
	if err != nil {
		return nil, err
	}
	newest, err := inLog.Values()
	if err != nil {
		return nil, err
	}
	var had stablestore.Values
	if format == dataFormat {
		had, err = stablestore.Read(f.path)
		if err != nil {
			return nil, err
		}
	}
	if format < dataFormat || !had.Equal(newest) {
		failpoint.Reach(PointStableMissing)
		if err := stablestore.Create(f.path, newest); err != nil {
			return nil, err
		}
		log.Info("term and vote copied from the log store",
			"file", filepath.Join(f.path, stablestore.File), "format", format)
	}
	if format < dataFormat {
		failpoint.Reach(PointStableUncounted)
		content := []byte(strconv.Itoa(dataFormat) + "\n")
		if err := atomicfile.Write(filepath.Join(f.path, formatFile), content); err != nil {
			return nil, fmt.Errorf("write the format version of the data folder: %w", err)
		}
		failpoint.Reach(PointStableCounts)
	}
	return stablestore.Open(f.path, inLog, fail)
}
