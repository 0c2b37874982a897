package transfer

import (
	"cmp"
	"slices"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

const (
	// recentEpochs is how long before the end of its history a validator must have signed to count
	// as active. That is about a day on mainnet, so a short outage does not hide a validator.
	recentEpochs = 256
	// usualSlotsPerEpoch dates a block, because a history does not name the length of its epochs.
	// This matters only for a key without attestations.
	usualSlotsPerEpoch = 32
)

// leftBehind is a validator that signed recently, but is neither in the import nor in use in the
// cluster.
type leftBehind struct {
	Pubkey string `json:"pubkey"`
	// LastEpoch is the target of its last attestation.
	LastEpoch uint64 `json:"lastEpoch,omitempty"`
	// File is the slashing protection file that shows its signatures.
	File string `json:"file"`
}

// leftBehind returns the validators that stop for good if the old signer is removed, sorted by
// public key. It needs no clock and asks nobody, so no failure can make the list too short.
func (r *importRun) leftBehind() (list []leftBehind) {
	isAccounted := r.accountedKeys()
	ends := r.histories.ends(isAccounted)
	for key, entries := range r.histories.byKey {
		recent := slices.IndexFunc(entries, func(entry historyEntry) bool {
			end := ends[entry.file]
			return !entry.IsEmpty() && entry.LastEpoch(usualSlotsPerEpoch) >= end-min(end, recentEpochs)
		})
		if isAccounted[key] || recent < 0 {
			continue
		}
		entry := entries[recent]
		one := leftBehind{Pubkey: key.String(), File: r.histories.files[entry.file].File}
		if entry.Attestation != nil {
			one.LastEpoch = entry.Attestation.Target
		}
		list = append(list, one)
	}
	slices.SortFunc(list, func(a, b leftBehind) int { return cmp.Compare(a.Pubkey, b.Pubkey) })
	return list
}

// accountedKeys returns the keys that have a row in the report, or that the cluster has and has not
// retired.
func (r *importRows) accountedKeys() map[validator.PublicKey]bool {
	keys := make(map[validator.PublicKey]bool, len(r.known)+len(r.firstRow))
	for key, known := range r.known {
		keys[key] = known.state != wire.KeyStateRetired
	}
	for key := range r.firstRow {
		keys[key] = true
	}
	for _, key := range r.refusedKeys {
		keys[key] = true
	}
	return keys
}

// ends returns the last epoch of each file. Trusted keys decide it if they have signed, so that one
// wrong epoch far in the future, of a key that nothing checks, cannot make all others look old.
func (h *histories) ends(isTrusted map[validator.PublicKey]bool) []uint64 {
	ofTrusted := make([]uint64, len(h.files))
	ends := make([]uint64, len(h.files))
	for key, entries := range h.byKey {
		for _, entry := range entries {
			epoch := entry.LastEpoch(usualSlotsPerEpoch)
			ends[entry.file] = max(ends[entry.file], epoch)
			if isTrusted[key] {
				ofTrusted[entry.file] = max(ofTrusted[entry.file], epoch)
			}
		}
	}
	for i := range ends {
		ends[i] = cmp.Or(ofTrusted[i], ends[i])
	}
	return ends
}

// warnOfKeysElsewhere ends the report with the signs that the old signer has further keys.
func (r ImportReport) warnOfKeysElsewhere(g *kit.Grid) {
	if i := slices.IndexFunc(r.Keys, func(row importRow) bool { return row.SecretsManager }); i >= 0 {
		g.Note("%s points to a secrets manager: keys that are kept there are not in this import", r.Keys[i].File)
	}
	if len(r.LeftBehind) == 0 {
		return
	}
	g.Note("%s left behind: signed recently, but neither in this import nor in the cluster",
		format.Plural(len(r.LeftBehind), "validator"))
	for _, one := range r.LeftBehind[:min(len(r.LeftBehind), MaxSkippedRows)] {
		g.Note("left behind: %s", one.Pubkey)
	}
	if more := len(r.LeftBehind) - MaxSkippedRows; more > 0 {
		g.Note("and %d more: --output json lists all", more)
	}
	g.Note("do NOT clear the old machine before you have found these keys, in another folder or a secrets manager")
	g.Note("do NOT import keys that run elsewhere, or that you have exported or retired")
}
