package seal

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/sleep"
)

// Sealer keeps the keyring open on one node. Opening a keyring needs a key-encryption key (KEK) and
// may be slow, so [Sealer.Run] does it in the background. [Sealer.Keyring] only reads memory. It
// compares the keyring record in the caller's view with the records that the sealer knows, and the
// first state that matches decides its result:
//
//	state       the view's record                                         result
//	no keyring  does not exist                                            sealed
//	open        is the one that was opened last                           its keyring
//	prepared    is the one that this node proposed last                   its keyring
//	failed      could not be opened at the last attempt                   sealed
//	changed     differs, with the same cluster ID and number of restores  the previous keyring,
//	                                                                      if it has all data keys
//	                                                                      in use
//	opening     is any other record                                       sealed
//
// The transitions are:
//
//   - A new record leads to prepared on the node that proposed it as a change, provided that one of
//     the node's KEKs wraps its root key. The first call of Keyring then moves to open without
//     using a KEK.
//   - Any other new record leads to changed. It leads to opening instead if no keyring was open
//     yet, or after a restore.
//   - [Sealer.Open] moves from changed, opening or failed to open if a KEK opens the record, and to
//     failed otherwise. Run retries a failed record.
//
// The invariants are:
//
//   - A node stays open while its KEKs are unavailable, until the record changes or the node
//     restarts.
//   - The previous keyring never stands in for a different record after a restore, because the
//     restored history can use the same version numbers for other data keys.
//   - A Keyring that was returned is never modified, so callers can use it without a lock.
//   - mu is never held while a KEK is used.
type Sealer struct {
	keks []KEK
	log  *slog.Logger
	// The data key is rotated after maxUses encryptions, or when it is maxAge old. The age is
	// measured in cluster time.
	maxUses uint64
	maxAge  time.Duration

	// mu guards the fields below.
	mu sync.Mutex
	// ring is the keyring that was opened last, or nil.
	ring *Keyring
	// restores is how many times the cluster had been restored from a backup when ring was opened.
	restores uint64
	// ringRecord is the record from which ring was opened.
	ringRecord []byte
	// tried is the keyring record that the sealer last tried to open. failure is the error of that
	// attempt, or nil.
	tried   []byte
	failure error
	// unusable says why no KEK is available to create the first keyring. It is meaningful only if
	// checked is true.
	unusable error
	checked  bool
	// prepared is the last keyring that this node proposed, or nil. Once it is committed, it can be
	// used without decrypting it.
	prepared *preparedKeyring
	// identities has one entry for each key in keks: its last known identity. An entry is empty if
	// the key was never identified.
	identities []Identity
	// unavailable has one entry for each key in keks: the error from the last check of that key, or
	// nil.
	unavailable []error
	// unfinishedRotation is why this leader cannot follow a rotation in a KMS, or nil.
	unfinishedRotation error
}

// preparedKeyring is a changed keyring that this node has proposed, both encoded and decrypted.
type preparedKeyring struct {
	record []byte
	ring   *Keyring
}

const (
	// defaultMaxUses is the number of encryptions after which a data key is rotated. It is half of
	// the safe limit: with random nonces, one AES-GCM key can encrypt 2^32 messages.
	defaultMaxUses = 1 << 31
	defaultMaxAge  = 90 * 24 * time.Hour

	// The delay between two attempts to open the keyring doubles from retryFirst to retryMax.
	retryFirst = 500 * time.Millisecond
	retryMax   = 15 * time.Second
	// checkInterval is the time between two checks of the key-encryption keys while the node is
	// unsealed.
	checkInterval = 30 * time.Second
)

// NewSealer returns a sealer with the node's key-encryption keys.
func NewSealer(log *slog.Logger, keks ...KEK) *Sealer {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &Sealer{
		keks: keks, identities: make([]Identity, len(keks)), unavailable: make([]error, len(keks)),
		log: log, maxUses: defaultMaxUses, maxAge: defaultMaxAge,
	}
}

var (
	errNoKeyring = fmt.Errorf("%w: the cluster has no keyring yet", node.ErrSealed)
	errChanged   = fmt.Errorf("%w: the keyring has changed and is being opened", node.ErrSealed)
	errOpening   = fmt.Errorf("%w: opening the keyring", node.ErrSealed)
)

// Usable implements node.Sealer. It reports whether this node can decrypt the state's secrets, and
// if not, why. Before the cluster has a keyring, it reports whether this node could create one.
func (s *Sealer) Usable(view *fsm.View) (string, bool) {
	_, err := s.Keyring(view)
	if errors.Is(err, errNoKeyring) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !s.checked {
			return errOpening.Error(), false
		}
		err = s.unusable
	}
	if err != nil {
		return err.Error(), false
	}
	return "", true
}

// Keyring returns the decrypted keyring of this state. The error wraps [node.ErrSealed] and says
// why it is not available.
//
// After the keyring changes, decrypting the new one takes a moment. Meanwhile Keyring returns the
// previous keyring, provided that it can decrypt all stored secrets. The caller may then encrypt a
// new secret with an outdated data key. That is safe: either the state machine refuses the secret,
// or it is re-encrypted later.
func (s *Sealer) Keyring(view *fsm.View) (*Keyring, error) {
	record := view.Secret(fsm.SecretKeyring).GetSealed()
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case record == nil:
		return nil, errNoKeyring
	case s.ring != nil && bytes.Equal(record, s.ringRecord):
		return s.ring, nil
	case s.prepared != nil && bytes.Equal(record, s.prepared.record):
		s.setOpened(view, record, s.prepared.ring)
		return s.ring, nil
	case s.failure != nil && bytes.Equal(record, s.tried):
		return nil, fmt.Errorf("%w: %w", node.ErrSealed, s.failure)
	case s.ring != nil && s.ring.clusterID == view.Meta().GetClusterId() &&
		s.restores == view.Meta().GetRestore().GetNumber():
		if !s.ring.hasAllDataKeys(view.Meta().GetSeal()) {
			return nil, errChanged
		}
		return s.ring, nil
	}
	return nil, errOpening
}

// setOpened makes ring the open keyring. The caller holds the lock.
func (s *Sealer) setOpened(view *fsm.View, record []byte, ring *Keyring) {
	s.restores = view.Meta().GetRestore().GetNumber()
	s.ring = ring
	s.ringRecord = record
	s.tried = record
	s.failure = nil
	s.prepared = nil
}

// Open opens the keyring of this state, unless it is already open. If the state has no keyring,
// Open checks whether a key-encryption key is available.
func (s *Sealer) Open(ctx context.Context, view *fsm.View) error {
	record := view.Secret(fsm.SecretKeyring).GetSealed()
	clusterID := view.Meta().GetClusterId()
	if record == nil {
		err := s.checkKeys(ctx)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.unusable = err
		s.checked = true
		return err
	}
	s.mu.Lock()
	done := s.ring != nil && bytes.Equal(record, s.ringRecord)
	s.mu.Unlock()
	if done {
		return nil
	}
	r, err := decryptKeyring(ctx, clusterID, record, s.keks)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.tried = record
		s.failure = err
		return err
	}
	r.zero()
	s.setOpened(view, record, &r.Keyring)
	return nil
}

// checkKeys returns nil if at least one key is available.
func (s *Sealer) checkKeys(ctx context.Context) error {
	failures := []error{fmt.Errorf("%w: none configured", ErrKEK)}
	for i, kek := range s.keks {
		err := kek.Check(ctx)
		if err == nil {
			return nil
		}
		if i == 0 {
			failures = failures[:0]
		}
		failures = append(failures, err)
	}
	return joinOnOneLine(failures)
}

// Identities returns the last known identities of this node's key-encryption keys. It omits keys
// that were never available.
func (s *Sealer) Identities() []Identity {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.identities), func(i Identity) bool { return i.ID == "" })
}

// Announced returns [Sealer.Identities] in the form in which this node announces them to the other
// members.
func (s *Sealer) Announced() []*fsmpb.KeyEncryptionKey {
	identities := s.Identities()
	list := make([]*fsmpb.KeyEncryptionKey, len(identities))
	for i, identity := range identities {
		list[i] = &fsmpb.KeyEncryptionKey{Id: identity.ID, Public: identity.Public}
	}
	return list
}

// identify asks each key-encryption key for its identity, and records which keys are unavailable.
func (s *Sealer) identify(ctx context.Context, view *fsm.View) {
	clusterID := view.Meta().GetClusterId()
	if clusterID == "" {
		return
	}
	// The record is empty if the cluster has no keyring yet.
	rec, _ := decodeRecord(view.Secret(fsm.SecretKeyring).GetSealed())
	for i, kek := range s.keks {
		identity, err := rec.withMatchingSpelling(ctx, kek, clusterID).Identify(ctx, clusterID)
		if ctx.Err() != nil {
			return
		}
		s.mu.Lock()
		s.unavailable[i] = err
		if err == nil {
			s.identities[i] = identity
		}
		s.mu.Unlock()
	}
}

// Run opens the keyring whenever it changes, until the context ends. It retries failures with
// exponential backoff.
func (s *Sealer) Run(ctx context.Context, views func() *fsm.View) error {
	retry := sleep.Backoff(retryFirst, retryMax)
	loggedState := ""
	loggedUnavailable := ""
	for ctx.Err() == nil {
		view := views()
		changed := view.WatchSecrets()
		err := s.Open(ctx, view)
		// Log the state before calling identify, which can take seconds.
		loggedState = s.logState(ctx, err, loggedState)
		s.identify(ctx, view)
		pause := checkInterval
		if err != nil {
			pause = retry.NextBackOff()
		} else {
			retry.Reset()
		}
		loggedUnavailable = s.logUnavailable(ctx, err, loggedUnavailable)
		if view.Meta().GetClusterId() == "" {
			// identify needs the cluster ID, which is not set yet. Setting it does not trigger the
			// watch on secrets that wakes this loop, so poll at a short interval.
			pause = min(pause, retryFirst)
		}
		timer, cancel := context.WithTimeout(ctx, pause)
		if changed.Wait(timer.Done()) {
			retry.Reset()
		}
		cancel()
	}
	return nil
}

// logState logs when the node becomes unsealed, or sealed for a new reason. To detect a change, it
// takes the previous call's result as its last argument.
func (s *Sealer) logState(ctx context.Context, err error, before string) string {
	now := ""
	if err != nil {
		now = err.Error()
	}
	switch {
	case ctx.Err() != nil || now == before:
		return before
	case now == "":
		s.log.Info("unsealed")
	default:
		s.log.Warn("sealed: no usable key-encryption key",
			"reason", now+". Restore the key or correct --seal: docs/runbook.md#nodes-are-sealed")
	}
	return now
}
