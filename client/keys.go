package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// MaxCheckedKeys is the maximum number of keys for [Client.CheckKeys].
const MaxCheckedKeys = 10_000

// beaconWait is how long the servers wait for a beacon node before they answer with a warning.
// Asking another server sooner would only repeat the request to the beacon node.
const beaconWait = 6 * time.Second

// CheckKeys checks keys before an operation, such as an exit, and returns the findings that affect
// the operation. It changes nothing. Servers that lack this operation answer with a [Problem] of
// [TypeNotFound].
func (c *Client) CheckKeys(ctx context.Context, check wire.KeyCheck) ([]wire.KeyFinding, error) {
	q := call{method: http.MethodPost, path: "/v1/key-checks", json: check, limit: maxList}
	asksBeaconNode := []wire.KeyCheckOperation{
		wire.KeyCheckOperationExit, wire.KeyCheckOperationImport, wire.KeyCheckOperationMove,
	}
	if slices.Contains(asksBeaconNode, check.Operation) {
		q.wait = beaconWait
	}
	answer, err := doAs[wire.KeyFindings](ctx, c, q)
	if err != nil {
		return nil, fmt.Errorf("check keys: %w", err)
	}
	return answer.Findings, nil
}

// MaxConfirmedKeys is the maximum number of public keys in one [wire.ChainConfirmation].
const MaxConfirmedKeys = 1000

// ConfirmChain confirms that the keys' former signers followed the same chain that the servers'
// beacon nodes follow now. The keys can then attest even while that chain justifies no new epoch. A
// key can be slashed if the confirmation is untrue. With dryRun, nothing is changed.
func (c *Client) ConfirmChain(
	ctx context.Context, keys wire.ChainConfirmation, dryRun bool,
) (wire.ConfirmedChain, error) {
	request := call{method: http.MethodPost, path: pathKeys + "/confirm-chain", json: keys}
	if dryRun {
		request.query = url.Values{"dryRun": {"true"}}
	}
	confirmed, err := doAs[wire.ConfirmedChain](ctx, c, request)
	if err != nil {
		return confirmed, fmt.Errorf("confirm the chain: %w", err)
	}
	return confirmed, nil
}

// TypeKeyInUse is a [Problem] type. It means that the key is held by a pod, is in quarantine, or
// has a pending deposit.
const TypeKeyInUse = "key-in-use"

// TypeOnlyCopy is a [Problem] type. It means that the key was imported. The mnemonic cannot restore
// its secret, and the cluster may have the only copy.
const TypeOnlyCopy = "only-copy"

// RetireKey retires a key permanently and returns it. A Problem of type key-in-use or only-copy
// means that the key can be retired only with force.
func (c *Client) RetireKey(
	ctx context.Context, pubkey validator.PublicKey, reason string, force bool,
) (wire.Key, error) {
	key, err := doAs[wire.Key](ctx, c, call{
		method: http.MethodPost,
		path:   pathKeys + "/" + pubkey.String() + "/retire",
		json:   wire.Retirement{Reason: reason, Force: force},
	})
	if err != nil {
		return key, fmt.Errorf("retire key %s: %w", pubkey, err)
	}
	return key, nil
}
