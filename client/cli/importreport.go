package cli

import (
	"strings"

	"github.com/keysteward/keysteward/api/wire"
)

// Results in addition to those of the API. They are part of the JSON output.
const (
	resultWould     = "would be imported"
	resultOwn       = "own key" // known, and derived from the cluster's seed
	resultRetired   = "retired" // known, and cannot return
	resultDuplicate = "duplicate"
	resultRefused   = "refused"
	resultSkipped   = "skipped"
	resultUnknown   = "not known"
)

// maxSkippedRows is per reason in the table: data folders have thousands of other files.
const maxSkippedRows = 20

// importRow is the result for a key or a file.
type importRow struct {
	Pubkey    string `json:"pubkey,omitempty"`
	Result    string `json:"result"`
	File      string `json:"file"`
	Reason    string `json:"reason,omitempty"`
	NoDeposit bool   `json:"noDeposit,omitempty"`
	Disabled  bool   `json:"disabled,omitempty"`
	// NoHistory marks a key for which the import stores no signature.
	NoHistory bool `json:"noHistory,omitempty"`
	// HistoryFailed marks a key that is in the cluster without the slashing protection of its file.
	HistoryFailed bool `json:"historyFailed,omitempty"`
}

func (r *importRow) remark(text string) { r.Reason = strings.TrimPrefix(r.Reason+"; "+text, "; ") }

func (r *importRow) setNoDeposit(missing bool) {
	if r.NoDeposit = missing; missing {
		r.remark("no deposit found")
	}
}

// importReport is the JSON output of keys import.
type importReport struct {
	Keys   []importRow    `json:"keys"`
	Counts map[string]int `json:"counts"`
	// SlashingProtection has the files that were imported.
	SlashingProtection []importedProtection `json:"slashingProtection,omitempty"`
}

func newImportReport(rows []importRow, protection []importedProtection) importReport {
	report := importReport{Keys: rows, Counts: map[string]int{}, SlashingProtection: protection}
	for _, row := range rows {
		report.Counts[row.Result]++
	}
	return report
}

func (r importReport) table(g *grid) {
	g.header("PUBLIC KEY", "RESULT", "FILE", "REASON")
	inAll, skipped, hidden := map[string]int64{}, map[string]int{}, 0
	for i, row := range r.Keys {
		if inAll[row.Result]++; row.Result == resultSkipped {
			if skipped[row.Reason]++; skipped[row.Reason] > maxSkippedRows {
				hidden++
				continue
			}
		}
		g.row(row.Pubkey, row.Result, row.File, row.Reason)
		if (i+1)%1000 == 0 && g.width == 0 {
			_ = g.flush() // it keeps rows in memory to align them
		}
	}
	if hidden > 0 {
		g.note("%s skipped for the same reasons: --output json lists all", plural(hidden, "more file"))
	}
	g.note("total: %s", counts(inAll, []string{
		string(wire.ImportResultImported), resultWould, string(wire.ImportResultKnown), resultOwn, resultRetired, resultDuplicate, resultRefused, resultSkipped, resultUnknown,
	}))
	for _, file := range r.SlashingProtection {
		file.notes(g)
	}
	r.warnings(g)
}

func (r importReport) warnings(g *grid) {
	warn := func(applies func(importRow) bool, text string) (n int) {
		for _, row := range r.Keys {
			if applies(row) {
				n++
			}
		}
		if n > 0 {
			g.note("%s %s", plural(n, "key"), text)
		}
		return n
	}
	warn(func(row importRow) bool { return row.NoHistory }, "without slashing protection: if they ever signed, export it from the stopped validator and repeat the command")
	warn(func(row importRow) bool { return row.NoDeposit }, "without a deposit on the cluster's chain: not allocated until one is final, or after keysteward keys confirm-stopped --without-deposit")
	warn(func(row importRow) bool { return row.Disabled }, "disabled in the old client: check that they do not run elsewhere, or they are slashed")
	failed := warn(func(row importRow) bool { return row.HistoryFailed }, "in the cluster without their slashing protection: do NOT run keys confirm-stopped before this command has succeeded")
	if failed == 0 && r.Counts[string(wire.ImportResultImported)] > 0 {
		g.note("imported keys are in quarantine until you run: keysteward keys confirm-stopped PUBLICKEY… (or --all-imported)")
	}
}

// importedProtection is the result for a slashing protection file.
type importedProtection struct {
	File string `json:"file"`
	// Keys are those with a keystore in the same import.
	Keys  []wire.ImportedHistory `json:"keys"`
	Error string                 `json:"error,omitempty"`
}

func (p importedProtection) notes(g *grid) {
	done, how := 0, string(wire.HistoryResultImported)
	for _, key := range p.Keys {
		switch key.Result {
		case resultWould:
			how = resultWould
			done++
		case wire.HistoryResultImported:
			done++
		case resultEmpty: // counted in the warnings
		default:
			g.note("slashing protection of key %s %s: %s", key.Pubkey, key.Result, key.Reason)
		}
	}
	g.note("slashing protection of %s %s from %s", plural(done, "key"), how, p.File)
	if p.Error != "" {
		g.note("slashing protection not imported completely: %s", p.Error)
	}
}
