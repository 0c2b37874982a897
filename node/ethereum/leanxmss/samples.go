package leanxmss

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss/internal/keccak"
)

// CheckSamples computes some random parts of a cache again, from the seed and in plain Go, and
// fails with [ErrCache] if one differs. It checks at least one, and at most all. A sample takes
// about a second of one core for XMSS, and a tenth of that for the VRF. With 0 workers, it uses all
// cores.
//
// This finds a kernel or a machine that is often wrong, but not a single wrong node.
func CheckSamples(ctx context.Context, seed *AccountSeed, cache *Cache, samples, workers int) error {
	t, err := newTree(seed, cache.shape, keccak.Portable)
	if err != nil {
		return err
	}
	defer t.zero()
	//nolint:gosec // The generator is seeded by the system, and the choice is no secret afterwards.
	units := rand.Perm(t.units())[:min(max(1, samples), t.units())]
	return t.compute(ctx, workers, units, func(unit int, nodes []byte) error {
		if !bytes.Equal(nodes, cache.unit(unit)) {
			return fmt.Errorf("%w: part %d of the %s tree differs from the one that the seed gives",
				ErrCache, unit, t.kind)
		}
		return nil
	})
}
