package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/keysteward/keysteward/node/failpoint"
)

// outdatedFormat replaces dataFormat in the format file of an outdated copy. The mark is a format,
// so that older versions refuse the folder too. Both numbers must have the same length.
const outdatedFormat = 9

// ErrOutdatedCopy says that another process was seen running with this folder's node ID. Either of
// the two folders can be the outdated one. A node that ran on this one could help to form a second
// cluster.
var ErrOutdatedCopy = errors.New("the data folder exists twice")

// PointMarked is where tests kill a process that has just marked its folder as an outdated copy.
const PointMarked failpoint.Name = "copy-marked"

// Outdated reports whether the folder is marked as an outdated copy.
func (f *Folder) Outdated() (bool, error) {
	format, err := f.storedFormat()
	return format == outdatedFormat, err
}

// MarkOutdated marks the folder as an outdated copy, which [Folder.OpenStores] refuses from then
// on. The stores must be open.
func (f *Folder) MarkOutdated() error {
	if err := f.overwriteFormat(outdatedFormat); err != nil {
		return fmt.Errorf("mark the data folder as a copy: %w", err)
	}
	failpoint.Reach(PointMarked)
	return nil
}

// ForgetOutdated removes the mark of an outdated copy. Only a recovery may call it, after it has
// stored the new state.
func (f *Folder) ForgetOutdated() error {
	outdated, err := f.Outdated()
	if err != nil || !outdated {
		return err
	}
	if err := f.overwriteFormat(dataFormat); err != nil {
		return fmt.Errorf("remove the mark of a copy: %w", err)
	}
	return nil
}

// overwriteFormat changes one byte of the format file in place. A crash cannot tear that write, and
// unlike a new file it needs no free space.
func (f *Folder) overwriteFormat(format int) error {
	// If the folder was replaced, it may belong to a new node and must not be written to.
	if err := f.held.check(); err != nil {
		return err
	}
	file, err := os.OpenFile(filepath.Join(f.path, formatFile), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = file.WriteString(strconv.Itoa(format))
	return errors.Join(err, file.Sync(), file.Close())
}

func (f *Folder) refuseOutdated() error {
	outdated, err := f.Outdated()
	if err != nil || !outdated {
		return err
	}
	return fmt.Errorf(
		"%w: during an earlier start, another process was already running as %s",
		ErrOutdatedCopy,
		f.nodeID,
	)
}
