package seal

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
)

// Proposer proposes commands on the leader. Both a leadership session and a node implement it.
type Proposer interface {
	// View returns the applied state.
	View() *fsm.View
	// Propose replicates and applies a command; see [node.Node.Propose].
	Propose(ctx context.Context, cmd *fsmpb.Command) (any, error)
}

// Requester identifies the caller and the request behind a change, for the audit record.
type Requester struct {
	Caller    *fsmpb.Caller
	RequestID string
}

// These errors explain why a key-encryption key cannot be added or removed.
var (
	// ErrUnknownKey says that no member has a key-encryption key with this ID.
	ErrUnknownKey = errors.New("unknown key-encryption key")
	// ErrLastKey says that no other key-encryption key wraps the root key.
	ErrLastKey = errors.New("cannot remove the last key-encryption key")
	// ErrRemoved says that the key was removed earlier, and can be added again only by force.
	ErrRemoved = errors.New("key-encryption key was previously removed")
	// ErrLockedOut says that removing the key would leave members without a key that opens the
	// keyring.
	ErrLockedOut = errors.New("members would have no usable key-encryption key")
)

// changeTries is how many times a change of the keyring is attempted if it keeps conflicting with
// concurrent changes.
const changeTries = 4

// changeKeyring opens the keyring, modifies it with the callback edit, and proposes the result. The
// callback returns the name of the affected key-encryption key for the audit record. If the state
// machine refuses the result as outdated, changeKeyring starts again, so edit can be called several
// times.
func (s *Sealer) changeKeyring(
	ctx context.Context, p Proposer, requester Requester, kind fsmpb.UpdateKeyring_Change,
	edit func(*fsm.View, *openedKeyring) (string, error),
) error {
	for tried := 1; ; tried++ {
		err := s.changeKeyringOnce(ctx, p, requester, kind, edit)
		if !errors.Is(err, fsm.Refused(fsm.StaleKeyring)) || tried == changeTries {
			return err
		}
	}
}

func (s *Sealer) changeKeyringOnce(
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
	before := keyringRecord{Wraps: maps.Clone(r.rec.Wraps)}
	key, err := edit(view, r)
	if err != nil {
		return err
	}
	r.rec.Added = r.rec.datesAfterChange(before, Added(view))
	record, err := r.encode()
	if err != nil {
		return err
	}
	// Keep the changed keyring in memory, so that this node need not decrypt it once the change is
	// applied. Do so only if one of this node's keys can open the changed keyring. Otherwise the
	// node must become sealed, as any other member would.
	if s.canOpen(r.rec) {
		s.mu.Lock()
		s.prepared = &preparedKeyring{record: record, ring: &r.Keyring}
		s.mu.Unlock()
	}
	_, err = p.Propose(ctx, &fsmpb.Command{
		Caller: requester.Caller, RequestId: requester.RequestID, KeyringRestore: RestoreOf(view),
		Body: fsmpb.BodyOf(&fsmpb.UpdateKeyring{
			Sealed: record, Revision: view.Meta().GetSeal().GetRevision(), Change: kind, Key: key,
			CurrentVersion: r.current, OldestVersion: r.keys.versions()[0],
		}),
	})
	if err != nil {
		return fmt.Errorf("change the keyring: %w", err)
	}
	return nil
}

// canOpen reports whether one of this node's key-encryption keys can open the keyring in rec.
func (s *Sealer) canOpen(rec keyringRecord) bool {
	return slices.ContainsFunc(s.Identities(), func(i Identity) bool {
		_, ok := rec.Wraps[i.ID]
		return ok
	})
}

// Rotate creates a new data key for all new secrets. The controller re-encrypts the existing
// secrets in the background.
func (s *Sealer) Rotate(ctx context.Context, p Proposer, requester Requester) error {
	return s.changeKeyring(ctx, p, requester, fsmpb.UpdateKeyring_CHANGE_ROTATE,
		func(_ *fsm.View, r *openedKeyring) (string, error) {
			r.rotate()
			return "", nil
		})
}

// Add wraps the root key for the key-encryption key (KEK) with this id, so that the KEK can open
// the keyring. Either this node must have the KEK, or another member must have announced its public
// half. The id of an announced KEK is its fingerprint, so the operator approves exactly that KEK.
// Adding a KEK twice has no effect.
//
// The error wraps [ErrUnknownKey] if no member has the KEK, [ErrCannotWrap] if another member has
// it but announced no public half, and [ErrRemoved] if it was removed earlier and force is false.
func (s *Sealer) Add(ctx context.Context, p Proposer, requester Requester, id string, force bool) error {
	rec, err := decodeRecord(p.View().Secret(fsm.SecretKeyring).GetSealed())
	if err == nil && rec.Wraps[id].Root != nil && !slices.Contains(p.View().RemovedKEKs(), id) {
		return nil
	}
	return s.changeKeyring(ctx, p, requester, fsmpb.UpdateKeyring_CHANGE_ADD,
		func(view *fsm.View, r *openedKeyring) (string, error) {
			to, err := s.findIdentity(view, id)
			if err != nil {
				return "", err
			}
			if slices.Contains(slices.Concat(r.rec.Removed, view.RemovedKEKs()), id) && !force {
				return "", fmt.Errorf("%w: %s", ErrRemoved, id)
			}
			r.rec.Removed = slices.DeleteFunc(r.rec.Removed, func(removed string) bool { return removed == id })
			return id, r.wrapForIdentity(ctx, to, s.keks)
		})
}

// findIdentity returns the identity with this ID among this node's keys and the keys that members
// have announced.
func (s *Sealer) findIdentity(view *fsm.View, id string) (Identity, error) {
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

// Remove removes a key-encryption key from the keyring and replaces both the root key and the
// current data key. So a party that has the removed key and an old backup cannot decrypt new
// secrets.
//
// The last key cannot be removed ([ErrLastKey]). Without force, every member must keep a key that
// opens the keyring ([ErrLockedOut]).
func (s *Sealer) Remove(ctx context.Context, p Proposer, requester Requester, id string, force bool) error {
	return s.changeKeyring(ctx, p, requester, fsmpb.UpdateKeyring_CHANGE_REMOVE,
		func(view *fsm.View, r *openedKeyring) (string, error) {
			if err := checkRemoval(view, r.rec, id, force); err != nil {
				return "", err
			}
			delete(r.rec.Wraps, id)
			r.rec.Removed = append(r.rec.Removed, id)
			r.rec.Removed = r.rec.Removed[max(0, len(r.rec.Removed)-maxRemoved):]
			r.rotate()
			return auditName(id, force), r.rotateRootKey(ctx, s.keks)
		})
}

func checkRemoval(view *fsm.View, rec keyringRecord, id string, force bool) error {
	switch _, wraps := rec.Wraps[id]; {
	case !wraps && slices.Contains(view.RemovedKEKs(), id):
		// The key is not in this keyring because it was added after the restored backup was made.
		// It has wrapped the same root key, though, so its removal must still replace that root
		// key.
		return nil
	case !wraps:
		return fmt.Errorf("%w %.100q: it does not wrap the root key", ErrUnknownKey, id)
	case len(rec.Wraps) == 1:
		return ErrLastKey
	}
	rec.Wraps = maps.Clone(rec.Wraps)
	delete(rec.Wraps, id)
	if lockedOut := lockedOutMembers(view, rec); len(lockedOut) > 0 && !force {
		return fmt.Errorf("%w: %v", ErrLockedOut, lockedOut)
	}
	return nil
}

// auditName returns the key's name for the audit record.
func auditName(id string, force bool) string {
	if force {
		return id + fsm.ByForce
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

// lockedOutMembers returns the IDs of the members that have no key-encryption key that can open the
// keyring in rec.
func lockedOutMembers(view *fsm.View, rec keyringRecord) []string {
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

// Verify tests whether each of this node's key-encryption keys opens the keyring, which is what the
// node needs after a restart. The results are in the configured order of the keys.
func (s *Sealer) Verify(ctx context.Context, view *fsm.View) ([]Verified, error) {
	rec, err := decodeRecord(view.Secret(fsm.SecretKeyring).GetSealed())
	if err != nil {
		return nil, errNoKeyring
	}
	results := make([]Verified, len(s.keks))
	for i, kek := range s.keks {
		kek = rec.withMatchingSpelling(ctx, kek, view.Meta().GetClusterId())
		identity, err := kek.Identify(ctx, view.Meta().GetClusterId())
		results[i] = Verified{ID: identity.ID, Err: err}
		if err != nil {
			continue
		}
		r, err := openWithKEK(ctx, view.Meta().GetClusterId(), rec, kek)
		results[i].Err = err
		if err == nil {
			r.zero()
		}
	}
	return results, nil
}

// Wrapping returns the key-encryption keys that wrap the root key of this state, ordered by ID. It
// returns nil if the state has no keyring.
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
