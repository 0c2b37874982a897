package secrets

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/node/seal"
)

// ErrKEKLost means that the Secret with the key-encryption key was deleted. It must be restored
// from a copy.
var ErrKEKLost = errors.New("key-encryption key lost")

const (
	// kekKey is the name of the Secret's data field that holds the key-encryption key.
	kekKey = "kek"
	// kekIDKey is the field of the Secret PREFIX-init that contains the ID of the key-encryption
	// key.
	kekIDKey = "kek-id"
)

// ensureKEK creates the key-encryption key if there has never been one, and then records its ID in
// the Secret PREFIX-init. If it is interrupted between the two steps, the next run adds the record.
func (s *secretStore) ensureKEK(ctx context.Context, p Plan) error {
	record, err := s.get(ctx, p.initSecretName())
	if err != nil {
		return err
	}
	secret, err := s.get(ctx, p.KEK)
	switch {
	case err != nil:
		return err
	case secret != nil:
		s.print("kept %s", p.KEK)
	case record != nil && len(record.Data[kekIDKey]) > 0:
		return fmt.Errorf("%w: Secret %s contained key %s, and no other key can decrypt the cluster's data. "+
			"Restore the Secret from your copy. Only if the cluster has no data yet, delete Secret %s to "+
			"create a new key",
			ErrKEKLost, p.KEK, record.Data[kekIDKey], p.initSecretName())
	default:
		secret, err = s.createKEK(ctx, p.KEK)
		if err != nil {
			return err
		}
	}
	id, err := seal.FileID(secret.Data[kekKey])
	switch {
	case err != nil:
		return fmt.Errorf("read Secret %s, field %s: %w", p.KEK, kekKey, err)
	case record == nil:
		_, err = s.create(ctx, &corev1.Secret{
			ObjectMeta: metav1.ObjectMeta{Name: p.initSecretName()},
			Data:       map[string][]byte{kekIDKey: []byte(id)},
		}, "records that "+p.KEK+" contains key "+id)
		return err
	case string(record.Data[kekIDKey]) != id:
		s.print("NOTE: %s contains key %s instead of the original %s: "+
			"the cluster needs both until all secrets are re-encrypted",
			p.KEK, id, record.Data[kekIDKey])
	}
	return nil
}

func (s *secretStore) createKEK(ctx context.Context, name string) (*corev1.Secret, error) {
	key := make([]byte, seal.KeySize)
	defer clear(key)
	if _, err := rand.Read(key); err != nil {
		return nil, fmt.Errorf("generate key: %w", err)
	}
	digits := hex.AppendEncode(nil, key)
	defer clear(digits)
	immutable := true
	return s.create(ctx, &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Immutable:  &immutable,
		Data:       map[string][]byte{kekKey: digits},
	}, "key-encryption key; keep a copy, and store it separately from copies of the volumes")
}
