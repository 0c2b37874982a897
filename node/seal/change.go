package seal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
)

// Proposer is a leader's session, or the node that leads.
type Proposer interface {
	// View returns the applied state.
	View() *fsm.View
	// Propose replicates and applies a command; see [node.Node.Propose].
	Propose(ctx context.Context, cmd *fsmpb.Command) (any, error)
}

// Requester is who requested a change, for the audit record.
type Requester struct {
	Caller    *fsmpb.Caller
	RequestID string
}

// Errors of changes to the key-encryption keys.
var (
	// ErrUnknownKey says that no member has a key-encryption key with this ID.
	ErrUnknownKey = errors.New("unknown key-encryption key")
	ErrLastKey    = errors.New("cannot remove the last key-encryption key")
	// ErrRemoved says that a key was removed before; adding it again must be forced.
	ErrRemoved = errors.New("key-encryption key was removed before")
	// ErrLockedOut says that members would stay sealed.
	ErrLockedOut = errors.New("members would have no usable key-encryption key")
)

// changeTries is how often a change is repeated after concurrent ones.
const changeTries = 4

// change replaces the keyring by a version that edit modifies. edit returns the key for the
// audit record, and can be called several times.
func (s *Sealer) change(
	ctx context.Context, p Proposer, requester Requester, kind fsmpb.UpdateKeyring_Change,
	edit func(*fsm.View, *openedKeyring) (string, error),
) error {
	for tried := 1; ; tried++ {
		err := s.changeOnce(ctx, p, requester, kind, edit)
		if !errors.Is(err, fsm.Refused(fsm.StaleKeyring)) || tried == changeTries {
			return err
		}
	}
}

func (s *Sealer) changeOnce(
	ctx context.Context, p Proposer, requester Requester, kind fsmpb.UpdateKeyring_Change,
	edit func(*fsm.View, *openedKeyring) (string, error),
) error {
	view := p.View()
	s.identify(ctx, view)
	sealed := view.Secret(fsm.SecretKeyring).GetSealed()
	if sealed == nil {
		return errNoKeyring
	}
	r, err := decryptKeyring(ctx, view.Meta().GetClusterId(), sealed, s.keks)
	if err != nil {
		return fmt.Errorf("%w: %w", node.ErrSealed, err)
	}
	defer r.zero()
	key, err := edit(view, r)
	if err != nil {
		return err
	}
	record, err := r.encode()
	if err != nil {
		return err
	}
	if s.canOpen(r.rec) { // otherwise the change seals this node, like any other
		s.mu.Lock()
		s.prepared = &prepared{record: record, ring: &r.Keyring}
		s.mu.Unlock()
	}
	_, err = p.Propose(ctx, &fsmpb.Command{
		Caller: requester.Caller, RequestId: requester.RequestID, KeyringRestore: RestoreOf(view),
		Body: &fsmpb.Command_UpdateKeyring{UpdateKeyring: &fsmpb.UpdateKeyring{
			Sealed: record, Revision: view.Meta().GetSeal().GetRevision(), Change: kind, Key: key,
			CurrentVersion: r.current, OldestVersion: r.keys.versions()[0],
		}},
	})
	if err != nil {
		return fmt.Errorf("change the keyring: %w", err)
	}
	return nil
}

// canOpen reports whether one of this node's keys wraps the root key in a record.
func (s *Sealer) canOpen(rec record) bool {
	return slices.ContainsFunc(s.Identities(), func(i Identity) bool {
		_, ok := rec.Wraps[i.ID]
		return ok
	})
}

// Rotate creates a new data key for all new secrets. The controller re-encrypts existing
// ones in the background.
func (s *Sealer) Rotate(ctx context.Context, p Proposer, requester Requester) error {
	return s.change(ctx, p, requester, fsmpb.UpdateKeyring_CHANGE_ROTATE, func(_ *fsm.View, r *openedKeyring) (string, error) {
		r.rotate()
		return "", nil
	})
}

// Add wraps the root key for another key-encryption key: one of this node, or one with a
// public part that a member has announced. Its ID is the fingerprint of that part, so the
// operator approves the key by naming the ID. Adding a key again has no effect. The error
// wraps [ErrUnknownKey] if no member has such a key, and [ErrCannotWrap] if only other
// members can use it.
func (s *Sealer) Add(ctx context.Context, p Proposer, requester Requester, id string, force bool) error {
	if rec, err := decodeRecord(p.View().Secret(fsm.SecretKeyring).GetSealed()); err == nil && rec.Wraps[id].Root != nil {
		return nil
	}
	return s.change(ctx, p, requester, fsmpb.UpdateKeyring_CHANGE_ADD, func(view *fsm.View, r *openedKeyring) (string, error) {
		to, err := s.find(view, id)
		if err != nil {
			return "", err
		}
		if slices.Contains(r.rec.Removed, id) && !force {
			return "", fmt.Errorf("%w: %s", ErrRemoved, id)
		}
		r.rec.Removed = slices.DeleteFunc(r.rec.Removed, func(removed string) bool { return removed == id })
		return id, r.wrapEither(ctx, to, s.keks)
	})
}

// find returns a key of this node, or one that a member announced.
func (s *Sealer) find(view *fsm.View, id string) (Identity, error) {
	for _, identity := range s.Identities() {
		if identity.ID == id {
			return identity, nil
		}
	}
	for m := range view.Members() {
		for _, k := range m.GetKeys() {
			if k.GetId() == id {
				return Identity{ID: id, Public: k.GetPublic()}, nil
			}
		}
	}
	return Identity{}, fmt.Errorf("%w %.100q: no member has it", ErrUnknownKey, id)
}

// Remove creates a new data key, and a new root key that this key-encryption key does not
// wrap. So the removed key and an old backup cannot decrypt new secrets. The last key
// cannot be removed ([ErrLastKey]); nor, without force, the only one of a member
// ([ErrLockedOut]).
func (s *Sealer) Remove(ctx context.Context, p Proposer, requester Requester, id string, force bool) error {
	return s.change(ctx, p, requester, fsmpb.UpdateKeyring_CHANGE_REMOVE, func(view *fsm.View, r *openedKeyring) (string, error) {
		if _, ok := r.rec.Wraps[id]; !ok {
			return "", fmt.Errorf("%w %.100q: it does not wrap the root key", ErrUnknownKey, id)
		}
		if len(r.rec.Wraps) == 1 {
			return "", ErrLastKey
		}
		delete(r.rec.Wraps, id)
		if stranded := lockedOutMembers(view, r.rec); len(stranded) > 0 && !force {
			return "", fmt.Errorf("%w: %v", ErrLockedOut, stranded)
		}
		r.rec.Removed = append(r.rec.Removed, id)
		r.rec.Removed = r.rec.Removed[max(0, len(r.rec.Removed)-maxRemoved):]
		r.rotate()
		return auditName(id, force), r.rotateRootKey(ctx, s.keks)
	})
}

// auditName returns the key's name for the audit record.
func auditName(id string, force bool) string {
	if force {
		return id + " by force"
	}
	return id
}

// Removed returns the IDs of keys that were removed from this state's keyring.
func Removed(view *fsm.View) []string {
	rec, err := decodeRecord(view.Secret(fsm.SecretKeyring).GetSealed())
	if err != nil {
		return nil
	}
	return rec.Removed
}

// lockedOutMembers returns the members without a key that wraps the root key.
func lockedOutMembers(view *fsm.View, rec record) []string {
	var names []string
	for m := range view.Members() {
		opens := slices.ContainsFunc(m.GetKeys(), func(k *fsmpb.KeyEncryptionKey) bool {
			_, ok := rec.Wraps[k.GetId()]
			return ok
		})
		if !opens {
			names = append(names, m.GetNodeId())
		}
	}
	return names
}

// Verified is the result of testing a key-encryption key.
type Verified struct {
	// ID is empty if the key could not be identified.
	ID string
	// Err is nil if the key opens the keyring.
	Err error
}

// Verify tests each of this node's key-encryption keys, in their order, as after a restart.
func (s *Sealer) Verify(ctx context.Context, view *fsm.View) ([]Verified, error) {
	rec, err := decodeRecord(view.Secret(fsm.SecretKeyring).GetSealed())
	if err != nil {
		return nil, errNoKeyring
	}
	results := make([]Verified, len(s.keks))
	for i, kek := range s.keks {
		kek = rec.spelling(ctx, kek, view.Meta().GetClusterId())
		identity, err := kek.Identify(ctx, view.Meta().GetClusterId())
		results[i] = Verified{ID: identity.ID, Err: err}
		if err != nil {
			continue
		}
		r, err := openBy(ctx, view.Meta().GetClusterId(), rec, kek)
		results[i].Err = err
		if err == nil {
			r.zero()
		}
	}
	return results, nil
}

// Wrapping returns the key-encryption keys that wrap the root key of this state, ordered by
// ID; none without a keyring.
func Wrapping(view *fsm.View) []Identity {
	rec, err := decodeRecord(view.Secret(fsm.SecretKeyring).GetSealed())
	if err != nil {
		return nil
	}
	list := make([]Identity, 0, len(rec.Wraps))
	for id, w := range rec.Wraps {
		list = append(list, w.identity(id))
	}
	slices.SortFunc(list, func(a, b Identity) int { return strings.Compare(a.ID, b.ID) })
	return list
}
