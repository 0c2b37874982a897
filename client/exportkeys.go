package client

import (
	"context"
	"fmt"
	"net/http"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// MaxExportedKeys is the maximum number of keys in one export.
const MaxExportedKeys = 1000

// ExportOptions are the options of ExportKeys.
type ExportOptions struct {
	// ID is a new UUID. Store it before the call, because a failed export can be repeated only with
	// the same ID.
	ID string
	// Force exports keys even if pods are using them through the remote signer. Those pods lose the
	// keys.
	Force bool
	// Again confirms that the copies from an earlier export of these keys have been destroyed.
	Again bool
	// PostQuantumKeys is the result of [Client.PreviewPQExport]. Without it, the validators'
	// post-quantum keys stay in the cluster.
	PostQuantumKeys []leanxmss.Key
}

// ExportKeys retires the keys and returns their secrets in the same order. It exports either all of
// the keys or none. The keys must be distinct. The KeySet has no allocation, and the caller must
// zero it. Call HistoryOfExport afterwards to get the keys' slashing protection. A Problem of type
// key-in-use means that a key may still sign.
func (c *Client) ExportKeys(ctx context.Context, keys []validator.PublicKey, options ExportOptions) (*KeySet, error) {
	clusterID, err := c.knownClusterID(ctx, AllocateOptions{}, call{})
	if err != nil {
		return nil, err
	}
	private, recipient, err := wire.NewRecipient(wire.KEMMLKEM768X25519)
	if err != nil {
		return nil, fmt.Errorf("create HPKE key: %w", err)
	}
	request := wire.KeyExport{ExportID: options.ID, Recipient: recipient, Force: options.Force, Again: options.Again}
	for _, key := range keys {
		request.Pubkeys = append(request.Pubkeys, key.String())
	}
	for _, key := range options.PostQuantumKeys {
		request.PostQuantumKeys = append(request.PostQuantumKeys, key.PublicKey.String())
		request.Clock = c.config.Clock.Now()
	}
	answer, err := doAs[wire.ExportedKeys](ctx, c, call{
		method: http.MethodPost,
		path:   pathKeys + "/export",
		json:   request,
		limit:  maxList,
	})
	if err != nil {
		return nil, fmt.Errorf("export keys: %w", err)
	}
	set, err := openKeys(private, wire.ExportInfo(clusterID, options.ID), answer.Secrets, request.Pubkeys, 0)
	if err != nil {
		return nil, err
	}
	set.Pauses = answer.Pauses
	seedInfo := wire.SeedExportInfo(clusterID, options.ID)
	set.PostQuantum, err = openPQKeys(private, seedInfo, answer, options.PostQuantumKeys)
	if err != nil {
		set.Zero()
		return nil, err
	}
	return set, nil
}
