package transfer

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// maxUploads limits how often a key's caches are uploaded if the leader keeps changing.
	maxUploads = 5
	// The members are asked every copyPoll, until they have copied no cache for copyPolls times.
	copyPoll  = 500 * time.Millisecond
	copyPolls = 240
)

// complete uploads the caches of a key whose seed is imported, and has the cluster check them.
func (p *pqImport) complete(ctx context.Context, k *pqKey, owner string) error {
	pubkey, err := validator.ParsePublicKey(owner)
	if err != nil {
		return fmt.Errorf("%w: %w", client.ErrAnswer, err)
	}
	var proof *leanxmss.Signature
	if k.Registration != nil {
		proof = k.Registration.Proof
	}
	for try := 1; ; try++ {
		if err := p.upload(ctx, k); err != nil {
			return err
		}
		err = p.client.PutPQTrees(ctx, pubkey, k.Key, proof)
		if try == maxUploads || !client.IsType(err, client.TypeCacheMissing) {
			return err
		}
	}
}

func (p *pqImport) upload(ctx context.Context, k *pqKey) error {
	for _, tree := range trees {
		cache, err := k.readCache(tree)
		if err == nil {
			err = p.client.PutPQCache(ctx, k.Key, tree, cache.Bytes())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitCopies returns once a majority of the members has all caches, because the operator may then
// delete hers. It uploads those that no member has.
func (p *pqImport) awaitCopies(ctx context.Context) error {
	owners := kit.Each(p.rows, func(row pqImportRow) string { return row.Pubkey })
	fewest := len(p.keys)*len(trees) + 1
	for idle := 0; idle < copyPolls; idle++ {
		missing, err := p.client.MissingPQCaches(ctx, owners)
		if err != nil {
			return err
		}
		missing = slices.DeleteFunc(missing, func(cache wire.PQCache) bool { return p.keyOf(cache) == nil })
		if len(missing) == 0 {
			return nil
		}
		if len(missing) < fewest {
			fewest, idle = len(missing), 0
		}
		if err := p.uploadLost(ctx, missing); err != nil {
			return err
		}
		p.meter.Show("caches on a majority of the members", len(p.keys)*len(trees)-len(missing), len(p.keys)*len(trees))
		if err := sleep.For(ctx, copyPoll); err != nil {
			return err
		}
	}
	return fmt.Errorf("%s did not reach a majority of the members: see keysteward status",
		format.Plural(fewest, "cache"))
}

// keyOf returns nil for the cache of a key that is not in this import.
func (p *pqImport) keyOf(cache wire.PQCache) *pqKey {
	for i, row := range p.rows {
		if row.PublicKey == cache.PublicKey {
			return p.keys[i]
		}
	}
	return nil
}

func (p *pqImport) uploadLost(ctx context.Context, missing []wire.PQCache) error {
	uploaded := map[*pqKey]bool{}
	for _, cache := range missing {
		if k := p.keyOf(cache); cache.Copies == 0 && !uploaded[k] {
			uploaded[k] = true
			if err := p.upload(ctx, k); err != nil {
				return err
			}
		}
	}
	return nil
}
