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

// deriveBackups derives a secret from the root key (HKDF-SHA256, RFC 5869). That secret authenticates backups. The keyring
// keeps the derived secret, because the root key is cleared as soon as the keyring has been opened or changed.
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

// BackupKey returns the key that authenticates a backup of this state. It does not use the key-encryption keys, so backups
// still work while those keys are unavailable. The error wraps [node.ErrSealed] if the state's keyring is not open.
func (s *Sealer) BackupKey(view *fsm.View, fileID string) (backup.Key, error) {
	ring, err := s.Keyring(view)
	if err != nil {
		return backup.Key{}, err
	}
	s.mu.Lock()
	same := ring == s.ring && bytes.Equal(s.ringRecord, view.Secret(fsm.SecretKeyring).GetSealed())
	s.mu.Unlock()
	if !same {
		// The backup will contain the keyring that is in view. A key that was derived from a different keyring might fail to
		// authenticate the backup.
		return backup.Key{}, errChanged
	}
	return ring.backupKey(fileID)
}

// OpenBackup returns the key of a backup. It decrypts the keyring in the manifest with one of this node's key-encryption
// keys. The error wraps [backup.ErrForeign] if none of these keys opens that keyring. If one of the keys is unavailable, the
// error wraps [node.ErrSealed] instead, because the unavailable key might be the right one. Retrying does not help
// with a version of a key that was retired, so that error wraps only [ErrKeyVersion].
func (s *Sealer) OpenBackup(ctx context.Context, m *backup.Manifest) (backup.Key, error) {
	r, err := decryptKeyring(ctx, m.ClusterID, m.Keyring, s.keks)
	switch {
	case err == nil:
	case errors.Is(err, ErrKeyVersion):
		return backup.Key{}, fmt.Errorf("the backup's keyring: %w", err)
	case errors.Is(err, ErrKEK), ctx.Err() != nil:
		return backup.Key{}, fmt.Errorf("%w: the backup's keyring: %w", node.ErrSealed, err)
	default:
		return backup.Key{}, fmt.Errorf("%w: %w", backup.ErrForeign, err)
	}
	r.zero()
	return r.backupKey(m.FileID)
}
