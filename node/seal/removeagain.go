package seal

import (
	"context"
	"fmt"
	"slices"

	"github.com/keysteward/keysteward/fsm"
)

// A restore brings back the backup's root key. Every key-encryption key that was removed after the
// backup was made may have wrapped that root key, even a key that was also added only after the
// backup. So the leader removes each of these keys again, which replaces the root key.

// Removals describes the removals of key-encryption keys that a state has seen.
type Removals struct {
	ids []string
	// newest is the data key version that the latest removal created.
	newest uint32
}

// RemovalsOf returns the removals of a state.
func RemovalsOf(view *fsm.View) Removals {
	return Removals{ids: Removed(view), newest: view.Meta().GetSeal().GetNewestRemoval()}
}

// Since returns the IDs of the keys that are removed in r, but were not yet removed when the backup
// was made.
func (r Removals) Since(backup Removals) []string {
	ids := slices.DeleteFunc(slices.Clone(r.ids), func(id string) bool { return slices.Contains(backup.ids, id) })
	if len(ids) == 0 && len(r.ids) > 0 && r.newest > backup.newest {
		// A key was added by force, and removed a second time.
		return slices.Clone(r.ids[len(r.ids)-1:])
	}
	return ids
}

// WhyNotRemoved returns the reason why the leader cannot repeat the removal of a key that
// [fsm.View.RemovedKEKs] lists, or nil if it can.
func WhyNotRemoved(view *fsm.View, id string) error {
	rec, err := decodeRecord(view.Secret(fsm.SecretKeyring).GetSealed())
	if err != nil {
		return err
	}
	return checkRemoval(view, rec, id, false)
}

// removeAgain removes the next key whose removal a restore has undone, and reports whether there
// was one. It never uses force: if a member needs the key, the removal waits until an operator has
// added another key.
func (s *Sealer) removeAgain(ctx context.Context, p Proposer) (found bool, err error) {
	view := p.View()
	for _, id := range view.RemovedKEKs() {
		if WhyNotRemoved(view, id) != nil {
			continue
		}
		if err := s.Remove(ctx, p, controllerRequester(), id, false); err != nil {
			return true, fmt.Errorf("remove key-encryption key %s again: %w", id, err)
		}
		return true, nil
	}
	return false, nil
}
