package validators

import (
	"bytes"
	"context"
	"fmt"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// disclose encrypts the secrets of an allocation for the recipient. Call it only after the state
// machine has recorded the disclosure.
func (s *Service) disclose(
	ctx context.Context, view *fsm.View, to wire.Recipient, a *fsmpb.Allocation,
) (wire.Sealed, error) {
	p := a.GetPod()
	info := wire.AllocationInfo(view.Meta().GetClusterId(), p.GetNamespace(), p.GetName(), p.GetUid())
	return s.encryptKeys(ctx, view, to, info, a.GetKeys(), a.GetFence())
}

// encryptKeys encrypts the secrets of the given keys for the recipient. info is the HPKE info,
// which binds the message to its purpose.
func (s *Service) encryptKeys(
	ctx context.Context, view *fsm.View, to wire.Recipient, info []byte, pubkeys [][]byte, fence uint64,
) (wire.Sealed, error) {
	named := make([]*fsmpb.Key, len(pubkeys))
	for i, pubkey := range pubkeys {
		named[i] = view.Key(pubkey)
		if named[i] == nil {
			return wire.Sealed{}, fmt.Errorf("key %x is not in the state", pubkey)
		}
	}
	keys, err := s.cfg.Sealer.Secrets(ctx, named)
	if err != nil {
		return wire.Sealed{}, fmt.Errorf("decrypt secret keys: %w", err)
	}
	defer func() {
		for _, k := range keys {
			k.Zero()
		}
	}()
	if len(keys) != len(named) {
		return wire.Sealed{}, fmt.Errorf("%d secrets for %d keys", len(keys), len(named))
	}
	secrets := wire.AllocationSecrets{Fence: httpserver.Int(fence), Keys: make([]wire.KeySecret, 0, len(keys))}
	defer func() { secrets.Zero() }()
	for i, key := range keys {
		public := key.PublicKey()
		if !bytes.Equal(public[:], pubkeys[i]) {
			return wire.Sealed{}, fmt.Errorf("the secret at index %d (imported: %t) gives public key %s, not key %x",
				named[i].GetIndex(), named[i].GetImported(), public, pubkeys[i])
		}
		secrets.Keys = append(secrets.Keys, wire.KeySecret{
			Pubkey: public.String(),
			Path:   derivationPath(named[i]),
			Secret: key.Bytes(),
		})
	}
	return encryptFor(to, info, secrets)
}

func encryptFor(to wire.Recipient, info []byte, secrets wire.AllocationSecrets) (wire.Sealed, error) {
	plaintext, err := secrets.Encode()
	if err != nil {
		return wire.Sealed{}, fmt.Errorf("encode secrets: %w", err)
	}
	defer clear(plaintext)
	sealed, err := to.Seal(info, plaintext)
	if err != nil {
		return wire.Sealed{}, fmt.Errorf("encrypt secrets for the caller: %w", err)
	}
	return sealed, nil
}
