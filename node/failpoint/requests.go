package failpoint

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

func (f Folder) holdFile(node string) string { return filepath.Join(string(f), node+".words") }

// HoldRequests delays everything that the node passes to Raft until ReleaseRequests. Raft
// itself continues.
func (f Folder) HoldRequests(node string) error { return f.writeFile(f.holdFile(node), "") }

// ReleaseRequests ends HoldRequests.
func (f Folder) ReleaseRequests(node string) error {
	if err := os.Remove(f.holdFile(node)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("release the requests of %s: %w", node, err)
	}
	return nil
}

// awaitRelease blocks while HoldRequests is in effect for the node.
func (f Folder) awaitRelease(node string) {
	for {
		if _, err := os.Lstat(f.holdFile(node)); err != nil {
			return
		}
		time.Sleep(pollInterval)
	}
}
