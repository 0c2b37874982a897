package apitest

import (
	"context"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Sealer is a fake that keeps the seed unencrypted, and stores imported keys with [Mask].
type Sealer struct {
	// Propose is the node's Propose method.
	Propose func(context.Context, *fsmpb.Command) (any, error)
	Seed    *validator.Seed
}

// Sealed reports that the node is not sealed.
func (Sealer) Sealed() (reason string, sealed bool) { return "", false }

// Secrets returns the secret key for each of the given key records.
func (s Sealer) Secrets(_ context.Context, keys []*fsmpb.Key) (secrets []*validator.SecretKey, err error) {
	secrets = make([]*validator.SecretKey, len(keys))
	for i, k := range keys {
		if k.GetImported() {
			secrets[i], err = validator.SecretKeyFromBytes(Mask(k.GetSealed()))
		} else {
			secrets[i], err = s.Seed.SigningKey(k.GetIndex())
		}
		if err != nil {
			return nil, err
		}
	}
	return secrets, nil
}

// ImportKeys masks the secret keys and proposes their import on behalf of the caller.
func (s Sealer) ImportKeys(
	ctx context.Context, pool string, secrets []*validator.SecretKey, caller *fsmpb.Caller, requestID string,
) (fsm.Imported, error) {
	c := &fsmpb.ImportKeys{Pool: pool}
	for _, secret := range secrets {
		public := secret.PublicKey()
		c.Keys = append(c.Keys, &fsmpb.ImportedKey{Pubkey: public[:], Sealed: Mask(secret.Bytes())})
	}
	value, err := s.Propose(ctx, &fsmpb.Command{Caller: caller, RequestId: requestID, Body: fsmpb.BodyOf(c)})
	added, _ := value.(fsm.Imported)
	return added, err
}

// InstallSeed proposes the fingerprint of a seed. Keys are still derived from s.Seed, not from the
// given seed.
func (s Sealer) InstallSeed(
	ctx context.Context, seed *validator.Seed, generated bool, caller *fsmpb.Caller, requestID string,
) error {
	install := &fsmpb.InstallSeed{Sealed: []byte("ciphertext"), Fingerprint: seed.Fingerprint(), Generated: generated}
	_, err := s.Propose(ctx, &fsmpb.Command{Caller: caller, RequestId: requestID, Body: fsmpb.BodyOf(install)})
	return err
}
