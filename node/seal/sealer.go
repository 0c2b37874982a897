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
)

// Sealer encrypts and decrypts the cluster's secrets on one node. It is sealed until one of
// its key-encryption keys opens the state's keyring. Only [Sealer.Open] and changes of the
// keyring use those keys, which may take long; everything else uses memory.
type Sealer struct {
	keks []KEK
	log  *slog.Logger
	// A data key is replaced after this many uses, or this much cluster time.
	maxUses uint64
	maxAge  time.Duration

	mu       sync.Mutex
	ring     *Keyring
	restores uint64 // number of restores before the state that ring was opened for
	ringOf   []byte // record from which ring was opened
	tried    []byte // last record that was tried
	failure  error  // why that record does not open
	unusable error  // why no key is available, before there is a keyring
	checked  bool   // unusable is valid
	prepared *prepared
	mine     []Identity // of keks, in their order; empty if never identified
	away     []error    // why each of them was unavailable at the last check
}

// prepared is a keyring that this node is proposing.
type prepared struct {
	record []byte
	ring   *Keyring
}

const (
	defaultMaxUses = 1 << 31 // of one data key; random nonces are safe for 2^32
	defaultMaxAge  = 90 * 24 * time.Hour

	retryFirst = 500 * time.Millisecond // between attempts to open, doubled each time
	retryMost  = 15 * time.Second
	lookAgain  = 30 * time.Second // between two checks of available keys
)

// NewSealer returns a sealer with the node's key-encryption keys.
func NewSealer(log *slog.Logger, keks ...KEK) *Sealer {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &Sealer{
		keks: keks, mine: make([]Identity, len(keks)), away: make([]error, len(keks)), log: log, maxUses: defaultMaxUses, maxAge: defaultMaxAge,
	}
}

var (
	errNoKeyring = fmt.Errorf("%w: the cluster has no keyring yet", node.ErrSealed)
	errChanged   = fmt.Errorf("%w: the keyring has changed and is being opened", node.ErrSealed)
	errOpening   = fmt.Errorf("%w: opening the keyring", node.ErrSealed)
)

// Usable implements node.Sealer: it reports whether the state's secrets can be decrypted
// or, before there is a keyring, whether one could be created.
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

// Keyring returns the opened keyring of this state. The error wraps [node.ErrSealed] and
// says why it is not open. While a changed keyring is being opened, the previous one is
// returned if it has all data keys in use; what it encrypts will be re-encrypted.
func (s *Sealer) Keyring(view *fsm.View) (*Keyring, error) {
	record := view.Secret(fsm.SecretKeyring).GetSealed()
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case record == nil:
		return nil, errNoKeyring
	case s.ring != nil && bytes.Equal(record, s.ringOf):
		return s.ring, nil
	case s.prepared != nil && bytes.Equal(record, s.prepared.record):
		s.setOpened(view, record, s.prepared.ring)
		return s.ring, nil
	case s.failure != nil && bytes.Equal(record, s.tried):
		return nil, fmt.Errorf("%w: %w", node.ErrSealed, s.failure)
	case s.ring != nil && s.ring.clusterID == view.Meta().GetClusterId() && s.restores == view.Meta().GetRestore().GetNumber():
		if !s.ring.opensAll(view.Meta().GetSeal()) {
			return nil, errChanged
		}
		return s.ring, nil
	}
	return nil, errOpening
}

// setOpened stores the keyring with the number of restores, because another history can use
// the same versions for other data keys.
func (s *Sealer) setOpened(view *fsm.View, record []byte, ring *Keyring) {
	s.restores = view.Meta().GetRestore().GetNumber()
	s.ring = ring
	s.ringOf = record
	s.tried = record
	s.failure = nil
	s.prepared = nil
}

// Open opens the keyring of this state, unless it is open. Without a keyring it checks
// whether a key-encryption key is available.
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
	done := s.ring != nil && bytes.Equal(record, s.ringOf)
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
	return joined(failures)
}

// Identities returns this node's key-encryption keys that could be identified at least
// once.
func (s *Sealer) Identities() []Identity {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.mine), func(i Identity) bool { return i.ID == "" })
}

// Announced returns [Sealer.Identities] for the other members.
func (s *Sealer) Announced() []*fsmpb.KeyEncryptionKey {
	mine := s.Identities()
	list := make([]*fsmpb.KeyEncryptionKey, len(mine))
	for i, identity := range mine {
		list[i] = &fsmpb.KeyEncryptionKey{Id: identity.ID, Public: identity.Public}
	}
	return list
}

func (s *Sealer) identify(ctx context.Context, view *fsm.View) {
	clusterID := view.Meta().GetClusterId()
	if clusterID == "" {
		return
	}
	rec, _ := decodeRecord(view.Secret(fsm.SecretKeyring).GetSealed()) // empty before the first keyring
	for i, kek := range s.keks {
		identity, err := rec.spelling(ctx, kek, clusterID).Identify(ctx, clusterID)
		if ctx.Err() != nil {
			return
		}
		s.mu.Lock()
		s.away[i] = err
		if err == nil {
			s.mine[i] = identity
		}
		s.mu.Unlock()
	}
}

// Run opens the keyring whenever it changes, and retries with growing pauses, until the
// context ends.
func (s *Sealer) Run(ctx context.Context, views func() *fsm.View) error {
	wait := retryFirst
	said := ""
	saidAway := ""
	for ctx.Err() == nil {
		view := views()
		changed := view.WatchSecrets()
		err := s.Open(ctx, view)
		said = s.logState(ctx, err, said) // before identify, which can take seconds
		s.identify(ctx, view)
		pause := lookAgain
		if err != nil {
			pause = wait
			wait = min(2*wait, retryMost)
		} else {
			wait = retryFirst
		}
		saidAway = s.logUnavailable(ctx, err, saidAway)
		if view.Meta().GetClusterId() == "" {
			pause = min(pause, retryFirst) // a new cluster ID does not wake those who watch secrets
		}
		timer, cancel := context.WithTimeout(ctx, pause)
		if changed.Wait(timer.Done()) {
			wait = retryFirst
		}
		cancel()
	}
	return nil
}

// logState logs a changed state, and returns it.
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
		s.log.Warn("sealed: no usable key-encryption key", "reason", now+". Restore the key or correct --seal: docs/runbook.md#nodes-are-sealed")
	}
	return now
}
