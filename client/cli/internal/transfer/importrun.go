package transfer

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const reasonInterrupted = "import interrupted: repeat the command"

// importRun is one run of keys import. --timeout applies to each of its requests.
type importRun struct {
	*importRows
	flags     *importFlags
	client    *client.Client
	now       func() time.Time
	meter     *kit.Meter
	password  keystore.Password
	histories *histories

	// sent counts the keys that were sent to the cluster. stored counts the keys for which the
	// cluster returned a result.
	sent, stored int
}

// checkAccess checks that the leader accepts keys from this caller, and that the pool exists, so
// that a refusal comes before the slow decryption.
func (r *importRun) checkAccess(ctx context.Context) error {
	if _, err := r.client.Seed(ctx); err != nil || r.flags.pool == "" {
		return err
	}
	_, err := r.client.Pool(r.flags.pool).Get(ctx)
	return err
}

// statedKeys returns the public keys that the files and the slashing protection name.
func (r *importRun) statedKeys(files keystore.Inventory) []validator.PublicKey {
	keys := slices.Collect(maps.Keys(r.histories.byKey))
	for _, one := range files.Found {
		keys = append(keys, one.PublicKey)
	}
	for _, one := range files.Skipped {
		keys = append(keys, one.PublicKey)
	}
	return keys
}

// importAll imports all files in batches. Afterwards the report has a row for every file, even if
// an error is returned.
func (r *importRun) importAll(ctx context.Context, files keystore.Inventory) (err error) {
	defer r.opener.Zero()
	found := slices.DeleteFunc(files.Found, func(one keystore.Found) bool {
		if one.Share {
			r.refuse(one.File, one.PublicKey, ReasonShare, true)
		}
		return one.Share
	})
	done := 0
	for err == nil && done < len(found) {
		batch := found[done:min(done+KeystoresPerBatch, len(found))]
		var keys []batchKey
		keys, err = r.open(ctx, batch, r.password, func(n int) {
			r.meter.Show("keystores decrypted", done+n, len(found))
		})
		if err == nil {
			done += len(batch)
			err = r.store(ctx, keys)
		}
	}
	for _, one := range found[done:] {
		r.rows = append(r.rows, importRow{Result: resultUnknown, File: one.File, Reason: reasonInterrupted})
	}
	if known := r.finish(files.Skipped); err == nil {
		err = r.store(ctx, known)
	}
	if r.sent > 0 {
		r.meter.Show("keys imported", r.stored, r.sent)
	}
	return err
}

// store imports the keys and zeroes their secrets.
func (r *importRun) store(ctx context.Context, keys []batchKey) (err error) {
	defer zeroBatch(keys)
	for _, batch := range r.batches(keys) {
		err = r.storeBatch(ctx, batch)
		if err != nil {
			break
		}
	}
	for _, key := range keys {
		if row := &r.rows[key.row]; err != nil && row.Result == resultWouldImport {
			row.Result = resultUnknown
			row.Reason = reasonInterrupted
		}
	}
	return err
}

// batches groups the keys into requests. A batch of files may need several requests, because one
// wallet file can hold many keys, and because a request names only one pool.
func (r *importRun) batches(keys []batchKey) (batches [][]batchKey) {
	byPool := map[string][]batchKey{}
	for _, key := range keys {
		pool := r.poolFor(key)
		byPool[pool] = append(byPool[pool], key)
	}
	for _, pool := range slices.Sorted(maps.Keys(byPool)) {
		batches = slices.AppendSeq(batches, slices.Chunk(byPool[pool], KeystoresPerBatch))
	}
	return batches
}

// poolFor returns the pool to name in the import request for a key. For a retired key that is
// imported again, the default is its former pool. That pool is named explicitly, because older
// servers would forget it.
func (r *importRun) poolFor(key batchKey) string {
	if known := r.known[key.public]; known.reimportable {
		return cmp.Or(r.flags.pool, known.pool)
	}
	return r.flags.pool
}

// checkFormerPool marks the keys of a batch as refused if they would return to their former pool,
// and that pool does not exist. It reports whether the batch can be imported.
func (r *importRun) checkFormerPool(ctx context.Context, keys []batchKey) (bool, error) {
	pool := r.poolFor(keys[0])
	if pool == r.flags.pool {
		return true, nil
	}
	if pool != kit.NoPool {
		_, err := r.client.Pool(pool).Get(ctx)
		if !client.IsType(err, client.TypeNotFound) {
			return err == nil, err
		}
	}
	for _, key := range keys {
		r.rows[key.row].Result = ResultRefused
		r.rows[key.row].remark("its former pool does not exist: name a pool with --pool")
	}
	return false, nil
}

func (r *importRun) storeBatch(ctx context.Context, keys []batchKey) error {
	if exists, err := r.checkFormerPool(ctx, keys); !exists {
		return err
	}
	if err := r.checkHistories(ctx, keys); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	// Ignore cancellation from here on, so that an interruption cannot leave keys without their
	// slashing protection. The protection needs a second request, because the cluster accepts it
	// only for keys that it already has.
	ctx = context.WithoutCancel(ctx)
	if newKeys := r.withResult(keys, resultWouldImport); r.flags.dryRun {
		r.previewDeposits(ctx, newKeys)
	} else if err := r.importKeys(ctx, r.poolFor(keys[0]), newKeys); err != nil {
		return err
	}
	return r.importHistories(ctx, r.withResult(keys, resultWouldImport,
		string(wire.ImportResultImported), string(wire.ImportResultKnown), resultOwn))
}

func (r *importRun) withResult(keys []batchKey, results ...string) []batchKey {
	return slices.DeleteFunc(slices.Clone(keys), func(key batchKey) bool {
		return !slices.Contains(results, r.rows[key.row].Result)
	})
}

// previewDeposits flags the report rows of keys that have no deposit. Only a dry run calls it. If
// the lookup fails, it prints a message and continues, because that failure would not stop a real
// import either.
func (r *importRun) previewDeposits(ctx context.Context, keys []batchKey) {
	if len(keys) == 0 {
		return
	}
	pubkeys := make([]string, len(keys))
	for i, key := range keys {
		pubkeys[i] = key.public.String()
	}
	missing, err := r.client.MissingDeposits(ctx, pubkeys)
	if err != nil {
		r.meter.Say("deposits not checked: " + err.Error())
	}
	for i, key := range keys {
		r.rows[key.row].setNoDeposit(slices.Contains(missing, pubkeys[i]))
	}
}

func (r *importRun) importKeys(ctx context.Context, pool string, keys []batchKey) error {
	secrets := make([]*validator.SecretKey, len(keys))
	for i, key := range keys {
		secrets[i] = key.secret
	}
	results, err := r.client.Pool(pool).ImportKeys(ctx, secrets, nil)
	r.sent += len(keys)
	r.stored += len(results)
	for i, result := range results {
		row := &r.rows[keys[i].row]
		row.Result = string(result.Result)
		row.setNoDeposit(result.NoDeposit)
		if result.Result != wire.ImportResultKnown {
			continue
		}
		if err := r.explainKnown(ctx, keys[i].public, row); err != nil {
			row.Result = resultWouldImport
			return err
		}
	}
	// The cluster returned no result for the remaining keys. It may still have stored them, without
	// their slashing protection.
	for _, key := range keys[len(results):] {
		r.rows[key.row].HistoryFailed = len(r.histories.byKey[key.public]) > 0
	}
	return err
}

// explainKnown corrects the result "known" for a key that was new or retired when this import
// began. That result can be the answer to a retry of a request that had succeeded, or a refusal to
// import a retired key again. The key's current state tells the two cases apart.
func (r *importRun) explainKnown(ctx context.Context, public validator.PublicKey, row *importRow) error {
	key, err := r.client.Key(ctx, public)
	switch {
	case err != nil && r.known[public].reimportable:
		return err
	case err != nil:
		// The key is in the cluster either way, and its slashing protection must follow.
	case key.State == wire.KeyStateRetired:
		row.Result = resultRetired
		row.remark("the key can be imported again once all nodes are upgraded and no deposit for it is pending")
	case key.Imported && key.State == wire.KeyStateResting:
		row.Result = string(wire.ImportResultImported)
	}
	return nil //nolint:nilerr // see the second case
}
