package transfer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// KeystoresPerBatch is how many keystores are processed at a time. It limits how many secret keys
// are in memory, and how much work is lost if the import is interrupted.
const KeystoresPerBatch = 200

const ReasonShare = "share of a distributed validator's key: it cannot validate alone; import the combined key"

// knownKey has the fields of a wire.Key that an import needs.
type knownKey struct {
	state                             wire.KeyState
	retiredReason, pool               string
	imported, reimportable, noDeposit bool
}

// importRows collects the report of an import: one row for each key, and one for each file without
// a key. "keys check" uses it too, with no known keys.
type importRows struct {
	rows []importRow
	// cluster is nil for "keys check".
	cluster *client.Client
	// known has what the cluster had before the import, of the keys in asked.
	known map[validator.PublicKey]knownKey
	asked map[validator.PublicKey]bool
	// firstRow maps a key to the row of its first usable keystore.
	firstRow map[validator.PublicKey]int
	// claims counts, for each public key, the keystores that claim to contain it.
	claims map[validator.PublicKey]int
	// refusedKeys maps the index of a refused row to the public key that its file claims to
	// contain. The refusal is dropped if another file or the cluster has that key.
	refusedKeys map[int]validator.PublicKey
	// notLoaded says, for each key, why Web3Signer would not load it. The text is empty if it would
	// load any of the key's files.
	notLoaded map[validator.PublicKey]string
	// opener must be zeroed after the last batch.
	opener keystore.Opener
}

// batchKey links a key of an import to its row in the report. A key that occurs in several files
// has only one batchKey, for the first file.
type batchKey struct {
	public validator.PublicKey
	// secret is nil unless the key is to be imported.
	secret *validator.SecretKey
	row    int
}

func newImportRows(files keystore.Inventory, cluster *client.Client) *importRows {
	r := &importRows{
		rows:        make([]importRow, 0, len(files.Found)+len(files.Skipped)),
		cluster:     cluster,
		known:       map[validator.PublicKey]knownKey{},
		asked:       map[validator.PublicKey]bool{},
		firstRow:    map[validator.PublicKey]int{},
		claims:      map[validator.PublicKey]int{},
		refusedKeys: map[int]validator.PublicKey{},
		notLoaded:   map[validator.PublicKey]string{},
	}
	for _, one := range files.Found {
		r.claims[one.PublicKey]++
	}
	return r
}

// lookUp adds to the known keys. It asks for no key twice, because the import may have stored it
// since.
func (r *importRows) lookUp(ctx context.Context, pubkeys []validator.PublicKey) error {
	var wanted []validator.PublicKey
	for _, pubkey := range pubkeys {
		if r.cluster != nil && !r.asked[pubkey] && pubkey != (validator.PublicKey{}) {
			r.asked[pubkey] = true
			wanted = append(wanted, pubkey)
		}
	}
	if len(wanted) == 0 {
		return nil
	}
	found, err := r.cluster.KnownKeys(ctx, wanted)
	for pubkey, key := range found {
		r.known[pubkey] = knownKey{
			state:         key.State,
			retiredReason: key.RetiredReason,
			imported:      key.Imported,
			reimportable:  key.Reimportable,
			noDeposit:     key.NoDeposit,
			pool:          key.Pool,
		}
	}
	return err
}

// lookUpOpened looks up the keys that only decryption has revealed, such as those of a wallet. After
// a failure it zeroes the secrets.
func (r *importRows) lookUpOpened(ctx context.Context, opened []keystore.Opened) error {
	var keys []batchKey
	for _, one := range opened {
		for _, entry := range one.Keys {
			keys = append(keys, batchKey{public: entry.PublicKey, secret: entry.Secret})
		}
	}
	err := r.lookUp(ctx, kit.Each(keys, func(key batchKey) validator.PublicKey { return key.public }))
	if err != nil {
		zeroBatch(keys)
	}
	return err
}

// open adds a row to the report for each keystore of a batch. It decrypts the keystores whose keys
// the cluster does not have yet. The caller must zero the secrets.
func (r *importRows) open(
	ctx context.Context, batch []keystore.Found, password keystore.Password, progress func(done int),
) ([]batchKey, error) {
	opened, err := r.opener.OpenAll(ctx, slices.DeleteFunc(slices.Clone(batch), r.isKnown),
		password, keystore.Options{Progress: progress})
	if err != nil {
		return nil, err
	}
	if err := r.lookUpOpened(ctx, opened); err != nil {
		return nil, err
	}
	progress(len(batch))
	var keys []batchKey
	for _, found := range batch {
		one := keystore.Opened{Keys: []keystore.Entry{{PublicKey: found.PublicKey}}}
		if !r.isKnown(found) {
			one = opened[0]
			opened = opened[1:]
		}
		if one.Err != nil {
			damaged := errors.Is(one.Err, keystore.ErrKeystore) || errors.Is(one.Err, keystore.ErrPublicKeyMismatch)
			r.refuse(found.File, found.PublicKey, openFailure(one.Err), damaged)
		} else if len(one.Keys) == 0 {
			r.rows = append(r.rows, importRow{Result: resultSkipped, File: found.File, Reason: "wallet without keys"})
		}
		for _, entry := range one.Keys {
			if key, isFirst := r.add(found, entry); isFirst {
				keys = append(keys, key)
			}
		}
	}
	return keys, nil
}

func openFailure(err error) string {
	if errors.Is(err, keystore.ErrNoPassword) {
		return err.Error() + ": give --password-file"
	}
	return err.Error()
}

// isKnown reports whether the cluster already has a keystore's key, so that the import can skip
// decrypting it. It relies on the unverified public key that the keystore states. If several
// keystores state the same public key, one of them may really contain a different key. In that case
// the public key must also appear in the file's path, where validator clients put it.
func (r *importRows) isKnown(found keystore.Found) bool {
	known, ok := r.known[found.PublicKey]
	if !ok || known.reimportable {
		return false
	}
	isOnlyClaim := r.claims[found.PublicKey] == 1
	return isOnlyClaim || strings.Contains(found.File, found.PublicKey.String()[2:])
}

func (r *importRows) add(found keystore.Found, entry keystore.Entry) (key batchKey, isFirst bool) {
	key = batchKey{public: entry.PublicKey, row: len(r.rows)}
	row := r.classify(entry.PublicKey, found.File)
	isFirst = row.Result != resultDuplicate
	if isFirst {
		r.firstRow[key.public] = key.row
	}
	if isFirst || found.NotLoaded == "" {
		r.notLoaded[key.public] = found.NotLoaded
	}
	if found.Disabled && found.NotLoaded == "" {
		row.Disabled = true
		row.remark("disabled in the old client")
	}
	if row.Result == resultWouldImport {
		key.secret = entry.Secret
	} else if entry.Secret != nil {
		entry.Secret.Zero()
	}
	r.rows = append(r.rows, row)
	return key, isFirst
}

func (r *importRows) classify(key validator.PublicKey, file string) importRow {
	row := importRow{Pubkey: key.String(), Result: resultWouldImport, File: file}
	known, isKnown := r.known[key]
	switch first, again := r.firstRow[key]; {
	case again:
		row.Result = resultDuplicate
		row.Reason = "same key as " + r.rows[first].File
	case !isKnown:
		// The key is new, so it is imported.
	case known.reimportable:
		row.Reason = fmt.Sprintf("was retired in the cluster (%s)", known.retiredReason)
		if known.pool != "" {
			row.Reason += ", in pool " + known.pool
		}
	case known.state == wire.KeyStateRetired:
		row.Reason = fmt.Sprintf("permanently retired in the cluster (%s): no pod gets it", known.retiredReason)
		row.Result = resultRetired
	case known.imported:
		row.Result = string(wire.ImportResultKnown)
		row.Reason = "already in the cluster: " + string(known.state)
		row.setNoDeposit(known.noDeposit)
	default:
		row.Reason = fmt.Sprintf("derived from the cluster's seed: %s; no other validator may use it", known.state)
		row.Result = resultOwn
	}
	return row
}

// refuse adds a row for a file that cannot be imported. key is the zero value if the file states no
// public key.
func (r *importRows) refuse(file string, key validator.PublicKey, reason string, damaged bool) {
	row := importRow{Result: ResultRefused, File: file, Reason: reason}
	if key != (validator.PublicKey{}) && !damaged {
		row.Pubkey = key.String()
		r.refusedKeys[len(r.rows)] = key
	}
	r.rows = append(r.rows, row)
}

// finish completes the import report. It first adds a row for each skipped file. It then reviews
// the files that were refused but are not damaged. If the key of such a file is also in a usable
// file or already in the cluster, no key is missing, so the refusal is dropped. finish returns the
// keys of such files that are in the cluster but in no usable file.
func (r *importRows) finish(skipped []keystore.Skipped) (known []batchKey) {
	for _, one := range skipped {
		if one.Damaged || one.Unavailable {
			r.refuse(one.File, one.PublicKey, one.Reason, one.Damaged)
		} else {
			r.rows = append(r.rows, importRow{
				Result: resultSkipped, File: one.File, Reason: one.Reason, SecretsManager: one.SecretsManager,
			})
		}
	}
	r.markNotLoaded()
	for i, refused := range r.rows {
		key, statesKey := r.refusedKeys[i]
		if !statesKey {
			continue
		}
		row := r.classify(key, refused.File)
		if row.Result == resultWouldImport {
			continue
		}
		r.rows[i] = row
		if row.Result != resultDuplicate {
			r.firstRow[key] = i
			known = append(known, batchKey{public: key, row: i})
		}
	}
	return known
}

// markNotLoaded warns of the keys that Web3Signer would load from none of their files. A backup
// copy of a file that it loads is therefore no cause for a warning.
func (r *importRows) markNotLoaded() {
	for key, reason := range r.notLoaded {
		if reason != "" {
			row := &r.rows[r.firstRow[key]]
			row.Disabled = true
			row.remark("disabled: Web3Signer would not load it, because " + reason)
		}
	}
}

// refusal returns an error if a file or key was rejected, or if no key was found.
func (r *importRows) refusal(path string, postQuantumKeys int) error {
	n := 0
	for _, row := range r.rows {
		if row.Result == ResultRefused || row.Result == resultRetired {
			n++
		}
	}
	switch {
	case n > 0:
		return fmt.Errorf("%d of %d rejected", n, len(r.rows))
	case postQuantumKeys > 0:
	case !slices.ContainsFunc(r.rows, func(row importRow) bool { return row.Result != resultSkipped }):
		return errNoKeystore(path)
	}
	return nil
}

func errNoKeystore(path string) error {
	return fmt.Errorf("no keystore in %s: give the folder of the validator client, a keystore or an archive", path)
}

func zeroBatch(keys []batchKey) {
	for _, key := range keys {
		if key.secret != nil {
			key.secret.Zero()
		}
	}
}
