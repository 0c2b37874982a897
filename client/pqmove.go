package client

import (
	"context"
	"crypto/hpke"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/keysteward/keysteward/api/pqwire"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	// pqImportBytes is the length of histories and registrations after which a request is sent.
	pqImportBytes = 512 << 10
)

// MovedPQKey is a post-quantum key that enters or leaves the cluster, without its caches.
type MovedPQKey struct {
	pqfile.KeyFiles
	Seed *leanxmss.AccountSeed
}

// ImportPQKeys encrypts the account seeds for the leader and imports them. It returns the result
// for each key, in the same order. A refusal of one key can keep others out, so check all with
// dryRun first. Afterwards each key needs its caches. Repeating the call is safe. The caller zeroes
// the seeds.
func (c *Client) ImportPQKeys(ctx context.Context, keys []MovedPQKey, dryRun bool) ([]wire.PQImportResult, error) {
	var results []wire.PQImportResult
	var batch []wire.PQKeyFiles
	length := 0
	for i := range keys {
		files, err := pqwire.KeyFiles(&keys[i].KeyFiles)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrRequest, err)
		}
		batch = append(batch, files)
		length += len(files.History) + len(files.Registration)
		if length < pqImportBytes && len(batch) < wire.MaxImportedPQKeys && i < len(keys)-1 {
			continue
		}
		more, err := c.importPQBatch(ctx, batch, keys[len(results):i+1], dryRun)
		if err != nil {
			return nil, fmt.Errorf("import post-quantum keys: %w", err)
		}
		results = append(results, more...)
		batch, length = nil, 0
	}
	return results, nil
}

// importPQBatch starts over if the leader changes.
func (c *Client) importPQBatch(
	ctx context.Context, files []wire.PQKeyFiles, keys []MovedPQKey, dryRun bool,
) ([]wire.PQImportResult, error) {
	request := call{method: http.MethodPost, path: "/v1/pq/imports", wait: keySearchWait}
	if dryRun {
		request.query = url.Values{"dryRun": {"true"}}
	}
	for try := 1; ; try++ {
		body, err := c.sealAccountSeeds(ctx, keys)
		if err != nil {
			return nil, err
		}
		body.Keys = files
		request.json = body
		answer, err := doAs[wire.PQImportResults](ctx, c, request)
		if err == nil && len(answer.Keys) != len(keys) {
			return nil, fmt.Errorf("%w: results for %d keys, expected %d", ErrAnswer, len(answer.Keys), len(keys))
		}
		if err == nil || try == maxImportAttempts || !IsType(err, TypeStaleRecipient) {
			return answer.Keys, err
		}
	}
}

func (c *Client) sealAccountSeeds(ctx context.Context, keys []MovedPQKey) (body wire.PQImport, _ error) {
	status, err := c.Seed(ctx)
	if err != nil {
		return body, err
	}
	if status.ClusterID == "" {
		return body, errNotBootstrapped
	}
	if err := c.checkClusterID(status.ClusterID); err != nil {
		return body, err
	}
	plaintext := make([]byte, 0, len(keys)*leanxmss.SeedLength)
	defer clear(plaintext[:cap(plaintext)])
	for i := range keys {
		seed, err := keys[i].Seed.Bytes()
		if err != nil {
			return body, fmt.Errorf("%w: %w", ErrRequest, err)
		}
		plaintext = append(plaintext, seed...)
		clear(seed)
	}
	body.Recipient = status.Recipient
	body.Sealed, err = status.Recipient.Seal(wire.SeedImportInfo(status.ClusterID), plaintext)
	return body, err
}

// PreviewPQExport returns the post-quantum keys that an export of these validators must include.
// Servers from before post-quantum keys have none.
func (c *Client) PreviewPQExport(ctx context.Context, pubkeys []validator.PublicKey) ([]leanxmss.Key, error) {
	var request wire.PublicKeys
	for _, pubkey := range pubkeys {
		request.Pubkeys = append(request.Pubkeys, pubkey.String())
	}
	answer, err := doAs[wire.PQExportPreview](ctx, c,
		call{method: http.MethodPost, path: "/v1/pq/export-previews", json: request, limit: maxList})
	if IsType(err, TypeNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("look for post-quantum keys: %w", err)
	}
	keys := make([]leanxmss.Key, len(answer.Keys))
	for i, files := range answer.Keys {
		_, keys[i], err = pqwire.ParseKey(files)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrAnswer, err)
		}
	}
	return keys, nil
}

// openPQKeys decrypts the account seeds of an export, and checks that they are the wanted ones. The
// caller zeroes them, even after an error.
func openPQKeys(
	private hpke.PrivateKey, info []byte, answer wire.ExportedKeys, wanted []leanxmss.Key,
) ([]MovedPQKey, error) {
	if len(wanted) == 0 {
		return nil, nil
	}
	keys, err := openSeeds(private, info, answer.AccountSeeds, answer.PostQuantumKeys)
	isWanted := func(key MovedPQKey, w leanxmss.Key) bool { return key.Key == w && key.Registration != nil }
	if err == nil && !slices.EqualFunc(keys, wanted, isWanted) {
		err = fmt.Errorf("%w: expected the %d post-quantum keys of the preview, with their proofs",
			ErrAnswer, len(wanted))
	}
	return keys, err
}

// openPodPQKeys is [openPQKeys] for an allocation.
func openPodPQKeys(
	private hpke.PrivateKey, clusterID string, asked wire.AllocationRequest, a wire.Allocation,
) ([]MovedPQKey, error) {
	var files []wire.PQKeyFiles
	for _, key := range a.PostQuantumKeys {
		if key.Obstacle == "" {
			files = append(files, key.Files)
		}
	}
	if len(files) == 0 {
		return nil, nil
	}
	info := wire.SeedAllocationInfo(clusterID, asked.Namespace, asked.Pod, asked.PodUID)
	return openSeeds(private, info, a.AccountSeeds, files)
}

func openSeeds(
	private hpke.PrivateKey, info []byte, sealed wire.Sealed, files []wire.PQKeyFiles,
) (keys []MovedPQKey, _ error) {
	seeds, err := sealed.Open(private, info)
	if err != nil {
		return nil, fmt.Errorf("%w: account seeds: %w", ErrAnswer, err)
	}
	defer clear(seeds)
	if len(seeds) != len(files)*leanxmss.SeedLength {
		return nil, fmt.Errorf("%w: expected %d post-quantum keys with their seeds", ErrAnswer, len(files))
	}
	for i, sent := range files {
		var key MovedPQKey
		key.KeyFiles, err = pqwire.ParseKeyFiles(sent)
		if err == nil {
			key.Seed, err = leanxmss.AccountSeedFromBytes(seeds[i*leanxmss.SeedLength:][:leanxmss.SeedLength])
		}
		if err != nil {
			return keys, fmt.Errorf("%w: %w", ErrAnswer, err)
		}
		keys = append(keys, key)
		if key.Seed.CheckParameter(key.Key) != nil {
			return keys, fmt.Errorf("%w: expected the seed of post-quantum key %s", ErrAnswer, key.Key.PublicKey)
		}
	}
	return keys, nil
}

// KeyOfPQKey returns the validator that has a post-quantum key.
func (c *Client) KeyOfPQKey(ctx context.Context, publicKey leanxmss.PublicKey) (wire.Key, error) {
	return doAs[wire.Key](ctx, c, call{method: http.MethodGet, path: pathKeys + "/" + publicKey.String()})
}
