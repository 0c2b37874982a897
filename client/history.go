package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/signinghistory"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// historyBatch is the number of keys per request. It keeps a request below the servers' size limit
// for bodies.
const historyBatch = 1000

// ImportHistory imports slashing protection and returns the result for each key, in the same order.
// The cluster rejects a key if its slots or epochs are in the future, either by the cluster's clock
// or by the argument now. Stored slots and epochs never decrease, so repeating the call is safe.
// After an error, the results so far are returned too. The function progress may be nil.
func (c *Client) ImportHistory(
	ctx context.Context, file *signinghistory.File, now time.Time, progress func(done int),
) ([]wire.ImportedHistory, error) {
	query := url.Values{"time": {strconv.FormatInt(now.Unix(), 10)}}
	done := make([]wire.ImportedHistory, 0, len(file.Keys))
	for len(done) < len(file.Keys) {
		batch := *file
		batch.Keys = file.Keys[len(done):min(len(done)+historyBatch, len(file.Keys))]
		body, err := json.Marshal(&batch)
		if err != nil {
			return done, fmt.Errorf("%w: %w", ErrRequest, err)
		}
		answer, err := doAs[wire.ImportedHistories](ctx, c,
			call{method: http.MethodPost, path: pathKeys + "/import-history", query: query, body: body})
		if err == nil {
			err = checkHistories(batch.Keys, answer.Keys)
		}
		if err != nil {
			return done, fmt.Errorf("import slashing protection of keys %d to %d of %d: %w",
				len(done)+1, len(done)+len(batch.Keys), len(file.Keys), err)
		}
		done = append(done, answer.Keys...)
		if progress != nil {
			progress(len(done))
		}
	}
	return done, nil
}

// checkHistories compares an answer with the request.
func checkHistories(keys []signinghistory.Key, results []wire.ImportedHistory) error {
	if len(results) != len(keys) {
		return fmt.Errorf("%w: results for %d keys, expected %d", ErrAnswer, len(results), len(keys))
	}
	for i, r := range results {
		if r.Pubkey != keys[i].PublicKey.String() || !r.Result.Valid() {
			return fmt.Errorf("%w: got result %.20q for key %.100q, expected a valid result for key %s",
				ErrAnswer, r.Result, r.Pubkey, keys[i].PublicKey)
		}
	}
	return nil
}

// ExportHistory returns slashing protection for another signer, in the order of the keys. A Problem
// of type key-in-use means that the pod that holds a key may still sign. The export then requires
// force.
func (c *Client) ExportHistory(
	ctx context.Context, keys []validator.PublicKey, force bool,
) (*signinghistory.File, error) {
	return c.exportHistory(ctx, keys, wire.HistoryExport{Force: force})
}

// HistoryOfExport returns the slashing protection of keys that ExportKeys has just exported under
// the given ID. Call it before the keys sign elsewhere. If a key has only ever signed through the
// remote signer, the result is its exact history, so its validator misses no duties.
func (c *Client) HistoryOfExport(
	ctx context.Context, keys []validator.PublicKey, id string,
) (*signinghistory.File, error) {
	return c.exportHistory(ctx, keys, wire.HistoryExport{ExportID: id})
}

func (c *Client) exportHistory(
	ctx context.Context, keys []validator.PublicKey, request wire.HistoryExport,
) (*signinghistory.File, error) {
	all := &signinghistory.File{}
	for len(all.Keys) < len(keys) {
		batch := keys[len(all.Keys):min(len(all.Keys)+historyBatch, len(keys))]
		file, err := c.exportBatch(ctx, batch, request)
		if err != nil {
			return nil, fmt.Errorf("export slashing protection: %w", err)
		}
		if len(all.Keys) > 0 && file.GenesisValidatorsRoot != all.GenesisValidatorsRoot {
			return nil, fmt.Errorf("%w: the slashing protection data belongs to two different chains", ErrAnswer)
		}
		all.GenesisValidatorsRoot = file.GenesisValidatorsRoot
		all.Keys = append(all.Keys, file.Keys...)
	}
	return all, nil
}

func (c *Client) exportBatch(
	ctx context.Context, keys []validator.PublicKey, request wire.HistoryExport,
) (*signinghistory.File, error) {
	for _, key := range keys {
		request.Pubkeys = append(request.Pubkeys, key.String())
	}
	answer, err := doAs[json.RawMessage](ctx, c, call{
		method: http.MethodPost,
		path:   pathKeys + "/export-history",
		json:   request,
	})
	if err != nil {
		return nil, err
	}
	file, err := signinghistory.Decode(answer)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrAnswer, err)
	}
	if len(file.Keys) != len(keys) {
		return nil, fmt.Errorf("%w: %d keys, expected %d", ErrAnswer, len(file.Keys), len(keys))
	}
	for i, key := range keys {
		if file.Keys[i].PublicKey != key {
			return nil, fmt.Errorf("%w: slashing protection for key %s, expected %s",
				ErrAnswer, file.Keys[i].PublicKey, key)
		}
	}
	return file, nil
}
