package client

import (
	"context"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"slices"

	"github.com/keysteward/keysteward/api/wire"
)

const pathStakeChanges = "/v1/stake-changes"

// PreviewStakeChange checks a top-up, withdrawal or consolidation, and returns a transaction that
// the user can send from a wallet. A Problem of type wrong-state means that the operation is not
// possible.
func (c *Client) PreviewStakeChange(ctx context.Context, op wire.StakeOperation) (wire.StakePreview, error) {
	return doAs[wire.StakePreview](ctx, c, call{
		method: http.MethodPost, path: "/v1/stake-preview", json: op, wait: beaconWait,
	})
}

// PreviewCompounding checks the conversion of 1 to [wire.MaxBatchKeys] validators to compounding
// credentials. It returns a preview or a refusal for each key, in their order.
func (c *Client) PreviewCompounding(ctx context.Context, pubkeys []string) ([]wire.CompoundingPreview, error) {
	answer, err := doAs[wire.CompoundingPreviews](ctx, c, call{
		method: http.MethodPost,
		path:   pathKeys + "/preview-compounding",
		json:   wire.PublicKeys{Pubkeys: pubkeys},
		wait:   5 * beaconWait, // The server makes several lookups in a row.
	})
	if err != nil {
		return nil, err
	}
	answers := func(r wire.CompoundingPreview, pubkey string) bool {
		return r.Pubkey == canonicalPubkey(pubkey) && (r.Refusal != "" || r.Preview.Transaction.Data != "")
	}
	if !slices.EqualFunc(answer.Results, pubkeys, answers) {
		return nil, fmt.Errorf("%w: expected a preview or a refusal for each of %d keys", ErrAnswer, len(pubkeys))
	}
	return answer.Results, nil
}

// ChangeStake makes the cluster send a top-up, withdrawal or consolidation from its funding
// account. Each ID is executed at most once, so repeating the call is safe. The call returns before
// the cluster sends the transaction.
func (c *Client) ChangeStake(ctx context.Context, id string, op wire.StakeOperation) (wire.StakeChange, error) {
	return doAs[wire.StakeChange](ctx, c, call{
		method: http.MethodPut,
		path:   pathStakeChanges + "/" + url.PathEscape(id),
		json:   op,
	})
}

// StakeChange returns one top-up, withdrawal or consolidation.
func (c *Client) StakeChange(ctx context.Context, id string) (wire.StakeChange, error) {
	return doAs[wire.StakeChange](ctx, c, call{
		method: http.MethodGet,
		path:   pathStakeChanges + "/" + url.PathEscape(id),
	})
}

// StakeChanges iterates over all top-ups, withdrawals and consolidations in the order of their IDs,
// and stops after an error.
func (c *Client) StakeChanges(ctx context.Context) iter.Seq2[wire.StakeChange, error] {
	return allPages(func(cursor string) ([]wire.StakeChange, string, error) {
		page, err := doAs[wire.StakeChangePage](ctx, c, c.Pool("").listCall(pathStakeChanges, "cursor", cursor))
		return page.Changes, page.NextCursor, err
	})
}
