package transfer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

// importSamples is how many nodes of an XMSS cache are computed again from the seed.
const importSamples = 8

// pqImportRow is the result for a post-quantum key.
type pqImportRow struct {
	PublicKey string `json:"publicKey"`
	// Pubkey is the BLS public key of its validator.
	Pubkey string `json:"pubkey"`
	Result string `json:"result"`
	File   string `json:"file"`
	Reason string `json:"reason,omitempty"`
}

// pqImport is the part of an import that concerns post-quantum keys. It checks all of them before
// anything is imported, and stores them after the BLS keys, whose validators they need.
type pqImport struct {
	*pqFolder
	client *client.Client
	meter  *kit.Meter
	// rows has one row for each key.
	rows []pqImportRow
	// warnings are about keys that are imported nevertheless.
	warnings []string
}

// sortPQFiles lists the files of post-quantum keys that get no row of their own as skipped. If
// --slashing-protection names a history of such keys, it moves that file to the others.
func (f *importFlags) sortPQFiles(ctx context.Context, files *keystore.Inventory) {
	if info, err := os.Stat(f.protection); err == nil && info.Mode().IsRegular() && len(files.PostQuantum) > 0 {
		// Whatever is wrong with the file is reported when it is read as slashing protection.
		named, _ := keystore.Find(ctx, f.protection, nil)
		if len(named.LeafHistories) > 0 && len(named.Histories) == 0 {
			files.LeafHistories = append(files.LeafHistories, named.LeafHistories...)
			f.protection = ""
		}
	}
	skip := func(file, reason string) {
		files.Skipped = append(files.Skipped, keystore.Skipped{File: file, Reason: reason})
	}
	for _, one := range files.LeafHistories {
		skip(one.File, "history of post-quantum keys")
	}
	for _, one := range files.Registrations {
		skip(one.File, "registration of post-quantum keys")
	}
	if !f.blsOnly {
		return
	}
	for _, one := range files.PostQuantum {
		skip(one.File, "post-quantum keystore: left out by --bls-only")
	}
	files.PostQuantum, files.LeafHistories, files.Registrations = nil, nil, nil
}

// check changes nothing. The caller zeroes the keys, even after an error.
func (p *pqImport) check(ctx context.Context, files *keystore.Inventory, password keystore.Password) (err error) {
	p.pqFolder, err = openPQFolder(ctx, files, password, func(done int) {
		p.meter.Show("post-quantum keystores decrypted", done, len(files.PostQuantum))
	})
	if err == nil && len(p.keys) > 0 {
		err = p.checkWithCluster(ctx, files.Found)
	}
	if err == nil {
		err = p.checkCaches(ctx)
	}
	switch {
	case err == nil:
		p.warnOfOtherHistories()
		return nil
	case len(files.Found) > 0:
		return fmt.Errorf("%w; nothing was imported: --bls-only imports only the other keys", err)
	}
	return fmt.Errorf("%w; nothing was imported", err)
}

// warnOfOtherHistories names the keys whose leaves and signatures the import cannot store.
func (p *pqImport) warnOfOtherHistories() {
	others := maps.Clone(p.histories)
	for _, k := range p.keys {
		delete(others, k.Key.PublicKey)
	}
	var names []string
	for key := range others {
		names = append(names, key.String())
	}
	if len(names) > 0 {
		p.warnings = append(p.warnings, fmt.Sprintf(
			"the history of %s, such as %s, is not imported: add their keystores to the folder",
			format.Plural(len(names), "post-quantum key"), slices.Min(names)))
	}
}

func (p *pqImport) send(ctx context.Context, dryRun bool) ([]wire.PQImportResult, error) {
	keys := kit.Each(p.keys, func(k *pqKey) client.MovedPQKey { return k.MovedPQKey })
	return p.client.ImportPQKeys(ctx, keys, dryRun)
}

// checkWithCluster accepts a key whose validator may come with the BLS keystores.
func (p *pqImport) checkWithCluster(ctx context.Context, bls []keystore.Found) error {
	results, err := p.send(ctx, true)
	if err != nil {
		return err
	}
	var failed failures
	var room int64
	fileOf := map[string]string{}
	for i, result := range results {
		k := p.keys[i]
		mayHaveValidator := func(one keystore.Found) bool {
			return one.PublicKey == validator.PublicKey{} || one.PublicKey.String() == result.Pubkey
		}
		switch other := fileOf[result.Pubkey]; {
		case result.Refusal != "" && (!result.LacksValidator || !slices.ContainsFunc(bls, mayHaveValidator)):
			failed.add(k.found.File, errors.New(result.Refusal))
		case other != "":
			failed.add(k.found.File, fmt.Errorf("%s has the same validator: keep only the key that it uses", other))
		}
		fileOf[result.Pubkey] = k.found.File
		p.rows = append(p.rows, newPQImportRow(k, result))
		if !result.Known {
			room += int64(leanxmss.XMSS.CacheLength(k.Key.Size) + leanxmss.VRF.CacheLength(k.Key.Size))
		}
	}
	if len(failed) > 0 || room == 0 {
		return failed.err()
	}
	return p.client.CheckPQRoom(ctx, room)
}

func newPQImportRow(k *pqKey, result wire.PQImportResult) pqImportRow {
	row := pqImportRow{
		PublicKey: k.Key.PublicKey.String(), Pubkey: result.Pubkey, Result: resultWouldImport, File: k.found.File,
	}
	switch {
	case result.Known:
		row.Result, row.Reason = string(wire.ImportResultKnown), "already in the cluster, which adds its history"
	case result.Replaces:
		row.Reason = "replaces the validator's other post-quantum key"
	}
	return row
}

func (p *pqImport) checkCaches(ctx context.Context) error {
	var failed failures
	for i, k := range p.keys {
		for _, tree := range trees {
			failed.add(k.found.File, p.checkCache(ctx, k, tree))
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		p.meter.Show("post-quantum keys checked", i+1, len(p.keys))
	}
	return failed.err()
}

func (p *pqImport) checkCache(ctx context.Context, k *pqKey, tree leanxmss.Tree) error {
	cache, err := k.readCache(tree)
	if k.canBuild(err) {
		p.meter.Say("building the caches of pruned keys")
		cache, err = leanxmss.BuildTree(ctx, k.Seed, tree, k.Key.Size, 0)
		k.built[tree] = cache
	}
	if err == nil {
		err = k.checkCache(tree, cache)
	}
	if err != nil || k.built[tree] != nil || tree != leanxmss.XMSS {
		return err
	}
	// The key may be registered, and then the cluster is better off with it than without.
	err = leanxmss.CheckSamples(ctx, k.Seed, cache, importSamples, 0)
	if err != nil && ctx.Err() == nil {
		p.warnings = append(p.warnings, fmt.Sprintf(
			"%s cannot sign at all its leaves, so build a key of another generation on another machine, "+
				"register it, and import it: %v",
			k.found.File, err))
	}
	return nil
}

// store imports the seeds, and then completes one key after the other.
func (p *pqImport) store(ctx context.Context) error {
	if len(p.keys) == 0 {
		return nil
	}
	results, err := p.send(ctx, false)
	var failed failures
	for i, result := range results {
		if result.Refusal != "" {
			failed.add(p.keys[i].found.File, errors.New(result.Refusal))
		}
	}
	err = errors.Join(err, failed.err())
	for i := 0; err == nil && i < len(p.keys); i++ {
		if !results[i].Known {
			err = p.complete(ctx, p.keys[i], results[i].Pubkey)
		}
		if err == nil && p.rows[i].Result == resultWouldImport {
			p.rows[i].Result = string(wire.ImportResultImported)
		}
		p.meter.Show("post-quantum keys imported", i+1, len(p.keys))
	}
	if err == nil {
		err = p.awaitCopies(ctx)
	}
	if err != nil {
		return fmt.Errorf("%w; the post-quantum keys are incomplete: keep their files, and repeat the command", err)
	}
	return nil
}

// markInterrupted is called after a failure.
func (p *pqImport) markInterrupted() {
	for i := range p.rows {
		if row := &p.rows[i]; row.Result == resultWouldImport {
			row.Result, row.Reason = resultUnknown, reasonInterrupted
		}
	}
}

func (r ImportReport) postQuantumTable(g *kit.Grid) {
	if len(r.PostQuantumKeys) == 0 {
		return
	}
	g.Header("POST-QUANTUM KEY OF", "RESULT", "FILE", "REASON")
	for _, row := range r.PostQuantumKeys {
		g.Row(row.Pubkey, row.Result, row.File, row.Reason)
	}
	g.Note("%s: keysteward pq list shows whether each is registered",
		format.Plural(len(r.PostQuantumKeys), "post-quantum key"))
}
