package seal

import (
	"bytes"
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/backup"
)

// deriveBackups derives the secret that authenticates backups from the root key (HKDF-SHA256, RFC 5869). The keyring keeps
// this secret, because the root key is cleared as soon as the keyring has been opened or changed.
func (r *openedKeyring) deriveBackups() error {
	secret, err := hkdf.Key(sha256.New, r.root, []byte(r.clusterID), "keysteward backups 1", KeySize)
	if err != nil {
		return fmt.Errorf("derive the key of backups: %w", err)
	}
	r.backups = takeSecret(secret)
	return nil
}

func (k *Keyring) backupKey(fileID string) (key backup.Key, err error) {
	err = k.backups.use(func(secret []byte) error {
		key, err = backup.NewKey(secret, k.clusterID, fileID)
		return err
	})
	return key, err
}

// BackupKey returns the key that authenticates a backup of this state. It uses no key-encryption key, so backups continue
// while those keys are unavailable. The error wraps [node.ErrSealed] if the state's keyring is not open.
func (s *Sealer) BackupKey(view *fsm.View, fileID string) (backup.Key, error) {
	ring, err := s.Keyring(view)
	if err != nil {
		return backup.Key{}, err
	}
	s.mu.Lock()
	same := ring == s.ring && bytes.Equal(s.ringRecord, view.Secret(fsm.SecretKeyring).GetSealed())
	s.mu.Unlock()
	if !same {
		// The backup contains the keyring of the state. A key derived from any other keyring might not authenticate it.
		return backup.Key{}, errChanged
	}
	return ring.backupKey(fileID)
}

// OpenBackup returns the key of a backup. It decrypts the keyring in the manifest with one of this node's key-encryption
// keys. The error wraps [backup.ErrForeign] if none of them opens that keyring. It wraps [node.ErrSealed] instead if one of
// them is unavailable, because that key might have opened it.
func (s *Sealer) OpenBackup(ctx context.Context, m *backup.Manifest) (backup.Key, error) {
	r, err := decryptKeyring(ctx, m.ClusterID, m.Keyring, s.keks)
	switch {
	case err == nil:
	case errors.Is(err, ErrKEK), ctx.Err() != nil:
		return backup.Key{}, fmt.Errorf("%w: the backup's keyring: %w", node.ErrSealed, err)
	default:
		return backup.Key{}, fmt.Errorf("%w: %w", backup.ErrForeign, err)
	}
	r.zero()
	return r.backupKey(m.FileID)
}
