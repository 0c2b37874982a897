package transfer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/ethereum/signinghistory"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// histories contains the slashing protection data that is imported together with the keys.
type histories struct {
	files []ImportedProtection
	// roots contains the genesis validators root of each element of files.
	roots [][32]byte
	byKey map[validator.PublicKey][]historyEntry
	// unsupported means that the servers store no slashing protection.
	unsupported bool
}

type historyEntry struct {
	signinghistory.Key
	// file is an index into histories.files.
	file int
}

func (h *histories) add(name string, file *signinghistory.File) {
	for _, key := range file.Keys {
		h.byKey[key.PublicKey] = append(h.byKey[key.PublicKey], historyEntry{key, len(h.files)})
	}
	h.files = append(h.files, ImportedProtection{File: name, Keys: []wire.ImportedHistory{}})
	h.roots = append(h.roots, file.GenesisValidatorsRoot)
}

// protects reports whether the import will store slashing protection for the key, with at least one
// past signature.
func (h *histories) protects(key validator.PublicKey) bool {
	hasSignature := func(entry historyEntry) bool { return !entry.IsEmpty() }
	return !h.unsupported && slices.ContainsFunc(h.byKey[key], hasSignature)
}

// readHistories reads the file of --slashing-protection. Without that flag, it reads the slashing
// protection files that were found beside the keystores. It adds the found files to files.Skipped,
// so that the report lists them.
func (f *importFlags) readHistories(files *keystore.Inventory) (*histories, error) {
	h := &histories{byKey: map[validator.PublicKey][]historyEntry{}}
	if f.protection != "" {
		file, err := readHistory(f.protection)
		if err != nil {
			return nil, err
		}
		h.add(f.protection, file)
	}
	for _, found := range files.Histories {
		row := keystore.Skipped{File: found.File, Reason: "slashing protection"}
		if f.protection == "" {
			file, err := decodeHistory(found)
			if err != nil {
				return nil, fmt.Errorf("%s: %w; nothing was imported: export the slashing protection again",
					found.File, err)
			}
			h.add(found.File, file)
		} else if !kit.SameFile(found.File, f.protection) {
			row.Reason += ": --slashing-protection names another file"
		}
		files.Skipped = append(files.Skipped, row)
	}
	return h, nil
}

func decodeHistory(found keystore.History) (*signinghistory.File, error) {
	in, err := found.Open()
	if err != nil {
		return nil, err
	}
	defer in.Close()
	return signinghistory.Read(in)
}

func (r *importRun) postHistory(
	ctx context.Context, root [32]byte, keys []signinghistory.Key,
) ([]wire.ImportedHistory, error) {
	return r.client.ImportHistory(ctx, &signinghistory.File{GenesisValidatorsRoot: root, Keys: keys}, r.now(), nil)
}

// checkChain fails if a slashing protection file belongs to a different chain than the cluster
// uses. The servers make that decision: checkChain sends them a dummy import with the file's
// genesis validators root and the all-zero public key. No cluster has that key, so nothing is
// stored.
func (r *importRun) checkChain(ctx context.Context) error {
	h := r.histories
	for i, root := range h.roots {
		if i > 0 && root == h.roots[0] {
			continue
		}
		_, err := r.postHistory(ctx, root, []signinghistory.Key{{}})
		h.unsupported = r.flags.protection == "" && storesNoHistory(err)
		if h.unsupported {
			for i := range h.files {
				h.files[i].Error = err.Error()
			}
			return nil
		}
		problem, answered := errors.AsType[*client.Problem](err)
		if answered && problem.Status < http.StatusInternalServerError && !errors.Is(err, client.ErrUnavailable) {
			err = problem
		}
		if err != nil {
			return fmt.Errorf("%s: %w; nothing was imported", h.files[i].File, err)
		}
	}
	return nil
}

// storesNoHistory reports whether err means that the servers cannot store slashing protection,
// because they do not know the beacon chain.
func storesNoHistory(err error) bool {
	return client.IsType(err, client.TypeNoWatermarks)
}

// postHistories sends all slashing protection entries of the keys. A request can name a key only
// once, so a key with several entries takes several rounds.
func (r *importRun) postHistories(
	ctx context.Context, keys []batchKey, result func(batchKey, *ImportedProtection, wire.ImportedHistory),
) error {
	h := r.histories
	keys = slices.Clone(keys)
	for round := 0; ; round++ {
		keys = slices.DeleteFunc(keys, func(key batchKey) bool { return len(h.byKey[key.public]) <= round })
		if len(keys) == 0 || h.unsupported {
			return nil
		}
		entries := make([]signinghistory.Key, len(keys))
		for i, key := range keys {
			entries[i] = h.byKey[key.public][round].Key
		}
		results, err := r.postHistory(ctx, h.roots[0], entries)
		if err != nil {
			return err
		}
		for i, key := range keys {
			markEmpty(&results[i], entries[i])
			result(key, &h.files[h.byKey[key.public][round].file], results[i])
		}
	}
}

// checkHistories marks new keys as refused if the cluster would reject their slashing protection.
// To find out, it sends the protection before the keys are imported: for an unknown key, the
// cluster validates the data but does not store it.
//
// A retired key that is imported again is already known, so the cluster would store its protection.
// A dry run must change nothing, and therefore skips such keys.
func (r *importRun) checkHistories(ctx context.Context, keys []batchKey) error {
	keys = slices.DeleteFunc(r.withResult(keys, resultWouldImport), func(key batchKey) bool {
		r.rows[key.row].NoHistory = !r.histories.protects(key.public)
		return r.flags.dryRun && r.known[key.public].reimportable
	})
	return r.postHistories(ctx, keys, func(key batchKey, file *ImportedProtection, result wire.ImportedHistory) {
		row := &r.rows[key.row]
		accepted := result.Result == wire.HistoryResultImported || result.Result == resultEmpty
		if !accepted && result.Reason != "" {
			row.Reason = fmt.Sprintf("slashing protection in %s: %s", file.File, result.Reason)
			row.Result = ResultRefused
		}
	})
}

// importHistories imports the slashing protection of the keys. That includes keys that the cluster
// already has, because an earlier run may have ended between importing a key and importing its
// protection.
func (r *importRun) importHistories(ctx context.Context, keys []batchKey) error {
	for _, key := range keys {
		// Warn about a key that an earlier run imported, if it is still in quarantine and the
		// supplied files do not protect it. That run may have told the user to come back with a
		// slashing protection file, so the user expects the key to be covered.
		known := r.known[key.public]
		if known.imported && known.state == wire.KeyStateResting && len(r.histories.files) > 0 {
			r.rows[key.row].NoHistory = !r.histories.protects(key.public)
		}
	}
	if r.flags.dryRun {
		r.eachHistory(keys, func(row *importRow, file *ImportedProtection, entry signinghistory.Key) {
			result := wire.ImportedHistory{Pubkey: row.Pubkey, Result: wire.HistoryResultImported}
			markEmpty(&result, entry)
			if result.Result != resultEmpty {
				result.Result = resultWouldImport
			}
			file.Keys = append(file.Keys, result)
		})
		return nil
	}
	err := r.postHistories(ctx, keys, func(key batchKey, file *ImportedProtection, result wire.ImportedHistory) {
		file.Keys = append(file.Keys, result)
		if result.Result == wire.HistoryResultImported || result.Result == resultEmpty {
			return
		}
		file.Error = "the cluster rejected the data for some keys"
		// Importing the same folder a second time should succeed. By then a pod may sign with the
		// key through the remote signer, and the cluster rejects slashing protection for such a
		// key. So a rejection for a held key counts as a failure only if the user gave
		// --slashing-protection explicitly.
		if r.flags.protection != "" || r.known[key.public].state != wire.KeyStateHeld {
			r.rows[key.row].HistoryFailed = true
		}
	})
	if err != nil {
		r.eachHistory(keys, func(row *importRow, file *ImportedProtection, _ signinghistory.Key) {
			file.Error = err.Error()
			row.HistoryFailed = true
		})
	}
	return err
}

func (r *importRun) eachHistory(keys []batchKey, do func(*importRow, *ImportedProtection, signinghistory.Key)) {
	if r.histories.unsupported {
		return
	}
	for _, key := range keys {
		for _, entry := range r.histories.byKey[key.public] {
			do(&r.rows[key.row], &r.histories.files[entry.file], entry.Key)
		}
	}
}

func (r *importRun) historyFailure() error {
	if slices.ContainsFunc(r.rows, func(row importRow) bool { return row.HistoryFailed }) {
		return errors.New(
			"slashing protection not imported: do not run keys confirm-stopped before this command has succeeded")
	}
	return nil
}
