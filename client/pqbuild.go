package client

import (
	"context"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	pathPQSeeds = "/v1/pq/seeds"
	// keySearchWait is how long the leader may search the chain for used keys, and treeCheckWait
	// how long it may take to check a key.
	keySearchWait = 4 * time.Minute
	treeCheckWait = 90 * time.Second
)

// ChoosePQKeys returns the post-quantum key that each validator has, or that [Client.AccountSeed]
// would give it. It changes nothing, and takes any number of validators.
func (c *Client) ChoosePQKeys(ctx context.Context, request wire.PQSeedRequest) (keys []wire.PQKeyChoice, err error) {
	for batch := range slices.Chunk(request.Validators, wire.MaxAccountSeeds) {
		part := wire.PQSeedRequest{ChainID: request.ChainID, LogLeaves: request.LogLeaves, Validators: batch}
		answer, err := c.postPQSeeds(ctx, part, url.Values{"dryRun": {"true"}})
		if err != nil {
			return nil, fmt.Errorf("choose post-quantum keys: %w", err)
		}
		keys = append(keys, answer.Keys...)
	}
	return keys, nil
}

func (c *Client) postPQSeeds(ctx context.Context, request wire.PQSeedRequest, query url.Values) (wire.PQSeeds, error) {
	answer, err := doAs[wire.PQSeeds](ctx, c, call{
		method: http.MethodPost, path: pathPQSeeds, query: query, json: request, wait: keySearchWait,
	})
	isAnswerTo := func(k wire.PQKeyChoice, v wire.PQAccount) bool {
		return strings.EqualFold(strings.TrimPrefix(k.Pubkey, "0x"), strings.TrimPrefix(v.Pubkey, "0x"))
	}
	if err == nil && !slices.EqualFunc(answer.Keys, request.Validators, isAnswerTo) {
		err = fmt.Errorf("%w: it has other validators than the request", ErrAnswer)
	}
	return answer, err
}

// AccountSeed gives a validator its post-quantum key, and returns the key's secret, which the
// caller zeroes. The key has 2^logLeaves leaves, or the full size for 0. Each call is audited as a
// grave change, and is safe to repeat.
func (c *Client) AccountSeed(
	ctx context.Context, chainID int64, logLeaves int, v wire.PQAccount,
) (*leanxmss.AccountSeed, wire.PQKeyChoice, error) {
	clusterID, err := c.knownClusterID(ctx, AllocateOptions{}, call{})
	if err != nil {
		return nil, wire.PQKeyChoice{}, err
	}
	private, recipient, err := wire.NewRecipient(wire.KEMMLKEM768X25519)
	if err != nil {
		return nil, wire.PQKeyChoice{}, fmt.Errorf("create HPKE key: %w", err)
	}
	answer, err := c.postPQSeeds(ctx, wire.PQSeedRequest{
		ChainID: chainID, LogLeaves: logLeaves, Validators: []wire.PQAccount{v}, Recipient: recipient,
	}, nil)
	if err != nil {
		return nil, wire.PQKeyChoice{}, fmt.Errorf("get the account seed of key %s: %w", v.Pubkey, err)
	}
	plaintext, err := answer.Secrets.Open(private, wire.AccountSeedsInfo(clusterID))
	if err != nil {
		return nil, wire.PQKeyChoice{}, fmt.Errorf("%w: %w", ErrAnswer, err)
	}
	defer clear(plaintext)
	seed, err := openAccountSeed(plaintext, answer.Keys[0])
	return seed, answer.Keys[0], err
}

func openAccountSeed(plaintext []byte, key wire.PQKeyChoice) (*leanxmss.AccountSeed, error) {
	seed, err := leanxmss.AccountSeedFromBytes(plaintext)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrAnswer, err)
	}
	parameter, err := seed.Parameter(leanxmss.Size{XMSS: key.LogLeaves, VRF: key.LogSlots})
	if err != nil || "0x"+hex.EncodeToString(parameter[:]) != key.Parameter {
		seed.Zero()
		return nil, fmt.Errorf("%w: the account seed does not give the key of %s", ErrAnswer, key.Pubkey)
	}
	return seed, nil
}

// PutPQTrees completes a validator's post-quantum key, whose two caches were uploaded with
// [Client.PutPQCache]. The cluster signs the proof of possession if that is nil. Repeating the call
// is safe. After a Problem of type [TypeCacheMissing], upload the caches again.
func (c *Client) PutPQTrees(
	ctx context.Context, pubkey validator.PublicKey, key leanxmss.Key, proof *leanxmss.Signature,
) error {
	trees := wire.PQTrees{PublicKey: key.PublicKey.String(), VrfRoot: key.VRFRoot.String()}
	if proof != nil {
		trees.Proof = proof[:]
	}
	_, err := c.do(ctx, call{
		method: http.MethodPut, path: "/v1/pq/keys/" + pubkey.String(), json: trees,
		wait: treeCheckWait, work: treeCheckWait,
	})
	if err != nil {
		return fmt.Errorf("store the post-quantum key of %s: %w", pubkey, err)
	}
	return nil
}
