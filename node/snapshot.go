package node

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// Snapshot writes a snapshot now and returns when it is on disk. It does nothing if nothing was applied since the last
// snapshot.
func (n *Node) Snapshot() error {
	if err := n.raft.Snapshot().Error(); err != nil && err != raft.ErrNothingNewToSnapshot { //nolint:errorlint // the library's own, unwrapped
		return fmt.Errorf("snapshot: %w", err)
	}
	return nil
}
