package client

import (
	"context"
	"fmt"
	"net/http"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	pathImport = "/v1/keys/import"
	// importBatch is the number of keys per request, small enough for a progress bar.
	importBatch = 200
	// maxImportAttempts bounds how often a batch is encrypted and sent if the leader keeps
	// changing.
	maxImportAttempts = 5
)

// ImportKeys encrypts the keys of existing validators for the leader and imports them. It returns
// the result for each key, in the same order. The keys stay in quarantine until ConfirmStopped is
// called. Keys that the cluster already has are left unchanged, so repeating the call is safe.
// After an error, the results so far are returned too. The function progress may be nil. The caller
// must zero the secrets.
func (c *Client) ImportKeys(
	ctx context.Context, secrets []*validator.SecretKey, progress func(done int),
) ([]wire.ImportedKey, error) {
	return c.Pool("").ImportKeys(ctx, secrets, progress)
}

// ImportKeys imports the keys of existing validators into this pool. Keys that the cluster already
// knows stay in their pools. See [Client.ImportKeys].
func (p Pool) ImportKeys(
	ctx context.Context, secrets []*validator.SecretKey, progress func(done int),
) ([]wire.ImportedKey, error) {
	done := make([]wire.ImportedKey, 0, len(secrets))
	for len(done) < len(secrets) {
		batch := secrets[len(done):min(len(done)+importBatch, len(secrets))]
		results, err := p.c.importBatch(ctx, p.name, batch)
		if err != nil {
			return done, fmt.Errorf("import keys %d to %d of %d: %w",
				len(done)+1, len(done)+len(batch), len(secrets), err)
		}
		done = append(done, results...)
		if progress != nil {
			progress(len(done))
		}
	}
	return done, nil
}

// importBatch imports some keys, and starts over if the leader changes.
func (c *Client) importBatch(
	ctx context.Context, pool string, secrets []*validator.SecretKey,
) ([]wire.ImportedKey, error) {
	for try := 1; ; try++ {
		status, err := c.Seed(ctx)
		if err != nil {
			return nil, err
		}
		results, err := c.submitKeys(ctx, status, pool, secrets)
		if err == nil || try == maxImportAttempts || !IsType(err, TypeStaleRecipient) {
			return results, err
		}
	}
}

func (c *Client) submitKeys(
	ctx context.Context, status wire.SeedStatus, pool string, secrets []*validator.SecretKey,
) ([]wire.ImportedKey, error) {
	if status.ClusterID == "" {
		return nil, errNotBootstrapped
	}
	if err := c.checkClusterID(status.ClusterID); err != nil {
		return nil, err
	}
	pubkeys := make([]string, len(secrets))
	plaintext := make([]byte, 0, len(secrets)*wire.ImportRecord)
	defer func() { clear(plaintext[:cap(plaintext)]) }()
	for i, secret := range secrets {
		public := secret.PublicKey()
		raw := secret.Bytes()
		var err error
		plaintext, err = wire.AppendImport(plaintext, public, raw)
		clear(raw)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrRequest, err)
		}
		pubkeys[i] = public.String()
	}
	encrypted, err := status.Recipient.Seal(wire.ImportInfo(status.ClusterID), plaintext)
	if err != nil {
		return nil, fmt.Errorf("encrypt keys for the leader: %w", err)
	}
	answer, err := doAs[wire.ImportedKeys](ctx, c, call{
		method: http.MethodPost,
		path:   pathImport,
		json:   wire.SealedKeys{Recipient: status.Recipient, Sealed: encrypted, Pool: pool},
	})
	if err != nil {
		return nil, err
	}
	return answer.Keys, checkImported(pubkeys, answer.Keys)
}

// checkImported compares an answer with the request.
func checkImported(pubkeys []string, results []wire.ImportedKey) error {
	if len(results) != len(pubkeys) {
		return fmt.Errorf("%w: results for %d keys, expected %d", ErrAnswer, len(results), len(pubkeys))
	}
	for i, r := range results {
		if r.Pubkey != pubkeys[i] || !r.Result.Valid() {
			return fmt.Errorf("%w: got result %.20q for key %.100q, expected a valid result for key %s",
				ErrAnswer, r.Result, r.Pubkey, pubkeys[i])
		}
	}
	return nil
}

// MissingDeposits takes 1 to 1,000 public keys ("0x…") and returns those that have no deposit on
// the cluster's chain. A Problem of type wrong-state means that the leader cannot tell yet which
// deposits exist.
func (c *Client) MissingDeposits(ctx context.Context, pubkeys []string) ([]string, error) {
	answer, err := doAs[wire.PublicKeys](ctx, c,
		call{method: http.MethodPost, path: pathKeys + "/missing-deposits", json: wire.PublicKeys{Pubkeys: pubkeys}})
	return answer.Pubkeys, err
}

// ConfirmStopped confirms that no other validator client uses a key. It applies to imported keys
// and to adopted keys, which are derived from the seed and already had a deposit on the chain. Both
// kinds wait in quarantine for this confirmation. The argument fence is the key's fencing token at
// the time when the caller checked that the key is unused. Repeating the call is safe. A Problem of
// type not-found means that the key is not waiting for a confirmation. A Problem of type
// stale-fence means that the key has changed since the caller's check.
func (c *Client) ConfirmStopped(ctx context.Context, pubkey validator.PublicKey, fence int64) error {
	return c.confirmStopped(ctx, pubkey, wire.StoppedKey{Fence: fence})
}

// ConfirmStoppedWithoutDeposit confirms that no other validator client uses an imported key, and
// lets pods get the key even if the chain has no deposit for it. See [Client.ConfirmStopped].
func (c *Client) ConfirmStoppedWithoutDeposit(ctx context.Context, pubkey validator.PublicKey, fence int64) error {
	return c.confirmStopped(ctx, pubkey, wire.StoppedKey{Fence: fence, WithoutDeposit: true})
}

func (c *Client) confirmStopped(ctx context.Context, pubkey validator.PublicKey, stopped wire.StoppedKey) error {
	r, err := c.do(ctx, call{
		method: http.MethodPost,
		path:   pathKeys + "/" + pubkey.String() + "/confirm-stopped",
		json:   stopped,
	})
	if r.uncertain && IsType(err, TypeStaleFence) {
		// An earlier attempt succeeded, but its answer was lost.
		return nil
	}
	if err != nil {
		return fmt.Errorf("confirm that key %s is stopped: %w", pubkey, err)
	}
	return nil
}

// AllKeys returns all keys of the cluster, indexed by public key.
func (c *Client) AllKeys(ctx context.Context) (map[validator.PublicKey]wire.Key, error) {
	all := map[validator.PublicKey]wire.Key{}
	for key, err := range c.Keys(ctx, "") {
		if err != nil {
			return nil, err
		}
		public, err := validator.ParsePublicKey(key.Pubkey)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrAnswer, err)
		}
		all[public] = key
	}
	return all, nil
}
