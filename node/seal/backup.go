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

// deriveBackupSecret derives a secret from the root key (HKDF-SHA256, RFC 5869). That secret
// authenticates backups. The keyring keeps the derived secret, because the root key is cleared as
// soon as the keyring has been opened or changed.
func (r *openedKeyring) deriveBackupSecret() error {
	secret, err := hkdf.Key(sha256.New, r.root, []byte(r.clusterID), "keysteward backups 1", KeySize)
	if err != nil {
		return fmt.Errorf("derive the backup authentication key: %w", err)
	}
	r.backupSecret = takeSecret(secret)
	return nil
}

func (k *Keyring) backupKey(fileID string) (key backup.Key, err error) {
	err = k.backupSecret.use(func(secret []byte) error {
		key, err = backup.NewKey(secret, k.clusterID, fileID)
		return err
	})
	return key, err
}

// BackupKey returns the key that authenticates a backup of this state. It does not use the
// key-encryption keys, so backups still work while those keys are unavailable. The error wraps
// [node.ErrSealed] if the state's keyring is not open.
func (s *Sealer) BackupKey(view *fsm.View, fileID string) (backup.Key, error) {
	ring, err := s.Keyring(view)
	if err != nil {
		return backup.Key{}, err
	}
	s.mu.Lock()
	same := ring == s.ring && bytes.Equal(s.ringRecord, view.Secret(fsm.SecretKeyring).GetSealed())
	s.mu.Unlock()
	if !same {
		// The keyring that this node has decrypted is not the one in view. The backup will contain
		// view's keyring, and a restore derives the authentication key from that keyring. A key
		// derived now might not match, so refuse.
		return backup.Key{}, errChanged
	}
	return ring.backupKey(fileID)
}

// OpenBackup returns the key that authenticates a backup. To derive that key, it decrypts the
// manifest's keyring with one of this node's key-encryption keys (KEKs).
//
// The error wraps [backup.ErrForeign] if no KEK opens the keyring. If a KEK is unavailable, the
// error wraps [node.ErrSealed] instead, because that KEK might be the right one. If the backup
// needs a retired version of a KEK, the error wraps [ErrKeyVersion] and not ErrSealed, because a
// retry would not help.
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
