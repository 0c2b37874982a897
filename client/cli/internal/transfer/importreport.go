package transfer

import (
	"strings"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

// The command reports these import results in addition to the results that the API defines. The
// values are part of the JSON output.
const (
	resultWouldImport = "would be imported"
	// resultOwn means that the cluster already has the key, derived from its seed.
	resultOwn = "own key"
	// resultRetired means that the cluster has retired the key and does not allow it to be imported
	// again.
	resultRetired   = "retired"
	resultDuplicate = "duplicate"
	ResultRefused   = "refused"
	resultSkipped   = "skipped"
	resultUnknown   = "not known"
)

// MaxSkippedRows limits how many skipped files the table lists for each reason. A data folder can
// have thousands of them.
const MaxSkippedRows = 20

// importRow is the result for a key or a file.
type importRow struct {
	Pubkey    string `json:"pubkey,omitempty"`
	Result    string `json:"result"`
	File      string `json:"file"`
	Reason    string `json:"reason,omitempty"`
	NoDeposit bool   `json:"noDeposit,omitempty"`
	Disabled  bool   `json:"disabled,omitempty"`
	// SecretsManager is true for a skipped file that points to a secrets manager.
	SecretsManager bool `json:"secretsManager,omitempty"`
	// NoHistory is true if the import stores no past signature for the key, so the key gets no
	// slashing protection from it.
	NoHistory bool `json:"noHistory,omitempty"`
	// HistoryFailed is true if the key is in the cluster, but importing its slashing protection
	// failed.
	HistoryFailed bool `json:"historyFailed,omitempty"`
}

func (r *importRow) remark(text string) { r.Reason = strings.TrimPrefix(r.Reason+"; "+text, "; ") }

func (r *importRow) setNoDeposit(missing bool) {
	r.NoDeposit = missing
	if missing {
		r.remark("no deposit found")
	}
}

// ImportReport is the JSON output of keys import.
type ImportReport struct {
	Keys   []importRow    `json:"keys"`
	Counts map[string]int `json:"counts"`
	// SlashingProtection has the result for each slashing protection file.
	SlashingProtection []ImportedProtection `json:"slashingProtection,omitempty"`
	// LeftBehind lists the validators that signed recently, but are neither in the import nor in
	// use in the cluster.
	LeftBehind []leftBehind `json:"leftBehind,omitempty"`
	// PostQuantumKeys are not part of Keys and Counts.
	PostQuantumKeys []pqImportRow `json:"postQuantumKeys,omitempty"`
}

func newImportReport(rows []importRow, protection []ImportedProtection) ImportReport {
	report := ImportReport{Keys: rows, Counts: map[string]int{}, SlashingProtection: protection}
	for _, row := range rows {
		report.Counts[row.Result]++
	}
	return report
}

func (r ImportReport) table(g *kit.Grid) {
	g.Header("PUBLIC KEY", "RESULT", "FILE", "REASON")
	totals := map[string]int64{}
	skipped := map[string]int{}
	hidden := 0
	for i, row := range r.Keys {
		totals[row.Result]++
		if row.Result == resultSkipped {
			skipped[row.Reason]++
			if skipped[row.Reason] > MaxSkippedRows {
				hidden++
				continue
			}
		}
		g.Row(row.Pubkey, row.Result, row.File, row.Reason)
		if (i+1)%1000 == 0 && g.Width == 0 {
			// The grid keeps its rows in memory to align them, so a long table is printed in parts.
			_ = g.Flush()
		}
	}
	if hidden > 0 {
		g.Note("%s skipped for the same reasons: --output json lists all", format.Plural(hidden, "more file"))
	}
	g.Note("total: %s", kit.Counts(totals, []string{
		string(wire.ImportResultImported), resultWouldImport, string(wire.ImportResultKnown),
		resultOwn, resultRetired, resultDuplicate, ResultRefused, resultSkipped, resultUnknown,
	}))
	for _, file := range r.SlashingProtection {
		file.notes(g)
	}
	r.postQuantumTable(g)
	r.warnings(g)
	r.warnOfKeysElsewhere(g)
}

func (r ImportReport) warnings(g *kit.Grid) {
	warn := func(applies func(importRow) bool, text string) (n int) {
		for _, row := range r.Keys {
			if applies(row) {
				n++
			}
		}
		if n > 0 {
			g.Note("%s %s", format.Plural(n, "key"), text)
		}
		return n
	}
	warn(func(row importRow) bool { return row.NoHistory },
		"without slashing protection: if these keys ever signed, export their slashing protection from the stopped "+
			"validator and repeat the command")
	warn(func(row importRow) bool { return row.NoDeposit },
		"without a deposit on the cluster's chain: not allocated until a deposit is final, "+
			"or until you run keysteward keys confirm-stopped --without-deposit")
	warn(func(row importRow) bool { return row.Disabled },
		"disabled in the old client: check that these keys do not run elsewhere, because a key that signs in two "+
			"places is slashed")
	failed := warn(func(row importRow) bool { return row.HistoryFailed },
		"in the cluster without their slashing protection: "+
			"do NOT run keys confirm-stopped before this command has succeeded")
	if failed == 0 && r.Counts[string(wire.ImportResultImported)] > 0 {
		g.Note("imported keys are in quarantine until you run: " +
			"keysteward keys confirm-stopped PUBLICKEY… (or --all-imported)")
	}
}

// ImportedProtection is the result for a slashing protection file.
type ImportedProtection struct {
	File string `json:"file"`
	// Keys has one result for each key that appears in File and whose keystore is part of the same
	// import.
	Keys  []wire.ImportedHistory `json:"keys"`
	Error string                 `json:"error,omitempty"`
}

func (p ImportedProtection) notes(g *kit.Grid) {
	done := 0
	how := string(wire.HistoryResultImported)
	for _, key := range p.Keys {
		switch key.Result {
		case resultWouldImport:
			how = resultWouldImport
			done++
		case wire.HistoryResultImported:
			done++
		case resultEmpty:
			// Print nothing here. The warning about missing slashing protection covers these keys.
		default:
			g.Note("slashing protection of key %s %s: %s", key.Pubkey, key.Result, key.Reason)
		}
	}
	g.Note("slashing protection of %s %s from %s", format.Plural(done, "key"), how, p.File)
	if p.Error != "" {
		g.Note("slashing protection not imported completely: %s", p.Error)
	}
}
