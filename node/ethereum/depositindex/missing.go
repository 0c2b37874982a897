package depositindex

import (
	"context"
	"slices"

	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// Missing returns the keys that have no deposit at all, whether final or not. It is meant for
// previews. No payment may depend on its result.
func (x *Index) Missing(ctx context.Context, keys []validator.PublicKey) (missing []validator.PublicKey, err error) {
	x.catchUp(ctx)
	if _, known := x.Before(); !known {
		return nil, waiting.For(waiting.IndexingEvents,
			"the deposit index is not complete yet: see keysteward cluster status")
	}
	for _, key := range keys {
		events, err := x.Seen(key)
		if err != nil {
			return nil, err
		}
		if len(events) == 0 {
			missing = append(missing, key)
		}
	}
	earlier, err := x.earlierByAnyClient(ctx, missing)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(missing, func(key validator.PublicKey) bool { return earlier[key] != nil }), nil
}

func (x *Index) earlierByAnyClient(
	ctx context.Context, keys []validator.PublicKey,
) (earlier map[validator.PublicKey]*Event, err error) {
	for _, url := range x.cfg.RPC {
		var client *chain.Client
		client, err = chain.NewClient(x.cfg.Services, url)
		if err != nil {
			return nil, err
		}
		earlier, err = x.Earlier(ctx, client, keys...)
		if err == nil {
			break
		}
	}
	return earlier, err
}
