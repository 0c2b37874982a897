package client

import (
	"cmp"
	"crypto/hpke"
	"fmt"
	"regexp"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// KeySet is an allocation with its secrets.
type KeySet struct {
	// Allocation is the server's answer without the secrets.
	Allocation wire.Allocation
	// Keys are in the order of the allocation, which never changes.
	Keys []ValidatorKey
	// Retired lists keys that the caller already had (AllocateOptions.Has) and that the cluster has
	// since retired.
	Retired Retired
	// Pauses is set by ExportKeys. It lists the signing pauses that apply to the exported keys. A
	// pause cannot stop an exported copy from signing.
	Pauses []wire.Pause
	// PostQuantum is set by ExportKeys, in the order of ExportOptions.PostQuantumKeys, and by
	// AllocateKeys, in the order of those Allocation.PostQuantumKeys that have no obstacle.
	PostQuantum []MovedPQKey
}

// ValidatorKey is a validator key. It prints without its secret.
type ValidatorKey struct {
	PublicKey validator.PublicKey
	// Path is the EIP-2334 path. It is empty for an imported key.
	Path   string
	Secret *validator.SecretKey
}

// Zero clears the secrets from memory.
func (s *KeySet) Zero() {
	for _, key := range s.Keys {
		key.Secret.Zero()
	}
	for i := range s.PostQuantum {
		s.PostQuantum[i].Seed.Zero()
	}
}

// checkAllocation compares the public part of an answer with the request.
func checkAllocation(clusterID string, asked wire.AllocationRequest, minFence int64, a wire.Allocation) error {
	switch {
	case a.ClusterID != clusterID:
		return fmt.Errorf("%w: from cluster %q, expected %q", ErrAnswer, a.ClusterID, clusterID)
	case a.Namespace != asked.Namespace || a.Pod != asked.Pod || a.PodUID != asked.PodUID:
		return fmt.Errorf("%w: for pod %s/%s with UID %q, expected %s/%s with UID %q",
			ErrAnswer, a.Namespace, a.Pod, a.PodUID, asked.Namespace, asked.Pod, asked.PodUID)
	case poolField(a.Pool) != asked.Pool:
		return fmt.Errorf("%w: keys of pool %q, expected %q",
			ErrAnswer, cmp.Or(a.Pool, DefaultPool), cmp.Or(asked.Pool, DefaultPool))
	case a.State != wire.AllocationStateHeld:
		return fmt.Errorf("%w: allocation in state %s, expected %s", ErrAnswer, a.State, wire.AllocationStateHeld)
	case len(a.Keys) == 0 && a.AfterIzar:
		// The pod has no validator left, and so no fencing token.
	case len(a.Keys) == 0, int64(len(a.Keys)+a.LostKeys) < asked.Keys:
		return fmt.Errorf("%w: %d keys, expected %d", ErrAnswer, len(a.Keys), asked.Keys-int64(a.LostKeys))
	case a.Fence < minFence:
		return fmt.Errorf("%w: it has fencing token %d, but an earlier answer had %d: the server's state is outdated",
			ErrAnswer, a.Fence, minFence)
	}
	return nil
}

// openSecrets decrypts the secrets and checks each against its public key. It builds the HPKE info
// from the request, not from the answer, so the answer to another request cannot be decrypted.
func openSecrets(
	private hpke.PrivateKey, clusterID string, asked wire.AllocationRequest, a wire.Allocation,
) (*KeySet, error) {
	info := wire.AllocationInfo(clusterID, asked.Namespace, asked.Pod, asked.PodUID)
	set, err := openKeys(private, info, a.Secrets, a.Keys, a.Fence)
	if err != nil {
		return nil, err
	}
	set.Allocation = a
	set.Allocation.Secrets = wire.Sealed{}
	return set, nil
}

// openKeys decrypts the secret keys in a server's answer. It fails unless they match pubkeys one to
// one, in the same order.
func openKeys(
	private hpke.PrivateKey, info []byte, sealed wire.Sealed, pubkeys []string, fence int64,
) (*KeySet, error) {
	plaintext, err := sealed.Open(private, info)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrAnswer, err)
	}
	defer clear(plaintext)
	secrets, err := wire.DecodeSecrets(plaintext)
	defer secrets.Zero()
	if err != nil {
		// The cause is omitted, because an error of encoding/json may quote a part of the secrets.
		return nil, fmt.Errorf("%w: invalid secrets", ErrAnswer)
	}
	if secrets.Fence != fence {
		return nil, fmt.Errorf("%w: the secrets have fencing token %d, but the allocation has fencing token %d",
			ErrAnswer, secrets.Fence, fence)
	}
	if len(secrets.Keys) != len(pubkeys) {
		return nil, fmt.Errorf("%w: %d keys, but %d secrets", ErrAnswer, len(pubkeys), len(secrets.Keys))
	}
	set := &KeySet{}
	seen := map[validator.PublicKey]bool{}
	for i, secret := range secrets.Keys {
		key, err := openKey(pubkeys[i], secret)
		if err == nil && seen[key.PublicKey] {
			err = fmt.Errorf("%w: duplicate key %s", ErrAnswer, key.PublicKey)
			key.Secret.Zero()
		}
		if err != nil {
			set.Zero()
			return nil, err
		}
		seen[key.PublicKey] = true
		set.Keys = append(set.Keys, key)
	}
	return set, nil
}

// derivationPath matches an EIP-2334 path or the empty string.
var derivationPath = regexp.MustCompile(`^(m(/[0-9]{1,10}){1,8})?$`)

// openKey parses a secret, and checks that it belongs to the public key that the allocation lists
// at the same position.
func openKey(listed string, secret wire.KeySecret) (ValidatorKey, error) {
	public, err := validator.ParsePublicKey(listed)
	if err != nil {
		return ValidatorKey{}, fmt.Errorf("%w: %w", ErrAnswer, err)
	}
	if inner, err := validator.ParsePublicKey(secret.Pubkey); err != nil || inner != public {
		return ValidatorKey{}, fmt.Errorf("%w: secret for key %.100q, expected one for %s",
			ErrAnswer, secret.Pubkey, public)
	}
	if !derivationPath.MatchString(secret.Path) {
		return ValidatorKey{}, fmt.Errorf("%w: key %s has an invalid EIP-2334 path", ErrAnswer, public)
	}
	key, err := validator.SecretKeyFromBytes(secret.Secret)
	if err != nil {
		return ValidatorKey{}, fmt.Errorf("%w: key %s: %w", ErrAnswer, public, err)
	}
	if derived := key.PublicKey(); derived != public {
		key.Zero()
		return ValidatorKey{}, fmt.Errorf("%w: the secret for key %s belongs to %s", ErrAnswer, public, derived)
	}
	return ValidatorKey{PublicKey: public, Path: secret.Path, Secret: key}, nil
}
