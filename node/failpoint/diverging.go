package failpoint

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

func (f Folder) divergingFile(node string) string { return filepath.Join(string(f), node+".otherwise") }

// SetDiverging makes the node apply log entries differently from the others, as defective
// memory or software could.
func (f Folder) SetDiverging(node string, diverging bool) error {
	if diverging {
		return f.writeFile(f.divergingFile(node), "")
	}
	if err := os.Remove(f.divergingFile(node)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("disable state divergence on %s: %w", node, err)
	}
	return nil
}
