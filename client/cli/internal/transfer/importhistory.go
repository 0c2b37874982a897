package transfer

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/signinghistory"
	"github.com/keysteward/keysteward/node/format"
)

type importHistoryFlags struct {
	kit.Connection
	kit.Output
}

// HistoryReport is the JSON output of keys history import.
type HistoryReport struct {
	Keys   []wire.ImportedHistory `json:"keys"`
	Counts map[string]int         `json:"counts"`
}

func importHistoryCommand(a *kit.App) *cobra.Command {
	f := &importHistoryFlags{}
	cmd := &cobra.Command{
		Use:   "import FILE",
		Short: "Import slashing protection that another signer exported",
		Long: `Import slashing protection that another signer exported in the interchange format of
validator clients (EIP-3076), complete or minimal. Stop that signer permanently before you
export its file: what it signs later is not in the file. The answer of the keymanager API to
DELETE /eth/v1/keystores is accepted too.

The cluster keeps the highest slot and epochs of each key, so the command can be
repeated, and older files do not lower the protection. The remote signer refuses
to sign anything up to that slot and those epochs.

Keys that the cluster does not have are left out and reported; import their keystores first.
The cluster rejects:
  - the whole file, if it is not for the servers' network;
  - keys that sign through the remote signer now;
  - keys with slots or epochs beyond the next epoch, by the leader's clock or by this
    machine's: they could not sign until then.

` + kit.ExitHelp,
		Example: "  keysteward keys history import slashing-protection.json",
		Args:    kit.OneArgument("file"),
		RunE: f.Checked(f.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
			file, err := readHistory(args[0])
			if err != nil {
				return err
			}
			m := a.Meter(cmd.ErrOrStderr(), f.Quiet)
			defer m.Close()
			results, err := c.ImportHistory(ctx, file, a.Now(), func(done int) {
				m.Show("slashing protection imported", done, len(file.Keys))
			})
			m.Close()
			for i := range results {
				markEmpty(&results[i], file.Keys[i])
			}
			return errors.Join(f.report(cmd, results), err, notImported(results))
		})),
	}
	f.Connection.AddTo(cmd, kit.DefaultTimeout)
	f.Output.AddTo(cmd)
	return cmd
}

// resultEmpty is the result for a key that has no signature in the file. The value is part of the
// JSON output.
const resultEmpty wire.HistoryResult = "empty"

// markEmpty changes the result to resultEmpty if the entry records no signature. Such an entry
// forbids nothing, so it must not count as slashing protection.
func markEmpty(result *wire.ImportedHistory, entry signinghistory.Key) {
	if result.Result == wire.HistoryResultImported && entry.IsEmpty() {
		result.Result = resultEmpty
		result.Reason = "the file has no signature for this key, so it does not protect the key"
	}
}

// readHistory reads a slashing protection file with at least one key.
func readHistory(name string) (*signinghistory.File, error) {
	in, err := os.Open(name)
	if err != nil {
		return nil, fmt.Errorf("slashing protection: %w", err)
	}
	defer in.Close()
	file, err := signinghistory.Read(in)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if len(file.Keys) == 0 {
		return nil, fmt.Errorf("%s: the file has no keys", name)
	}
	return file, nil
}

func (f *importHistoryFlags) report(cmd *cobra.Command, results []wire.ImportedHistory) error {
	report := HistoryReport{Keys: results, Counts: map[string]int{}}
	totals := map[string]int64{}
	for _, r := range results {
		report.Counts[string(r.Result)]++
		totals[string(r.Result)]++
	}
	return f.Print(cmd.OutOrStdout(), report, func(g *kit.Grid) {
		g.Header("PUBLIC KEY", "RESULT", "REASON")
		for _, r := range results {
			g.Row(r.Pubkey, r.Result, r.Reason)
		}
		g.Note("total: %s", kit.Counts(totals, []string{
			string(wire.HistoryResultImported), string(resultEmpty),
			string(wire.HistoryResultUnknown), string(wire.HistoryResultRejected),
		}))
	})
}

// notImported returns an error if a key was left out, or if the file protects no key at all.
func notImported(results []wire.ImportedHistory) error {
	n := 0
	empty := 0
	for _, r := range results {
		if r.Result == resultEmpty {
			empty++
		} else if r.Result != wire.HistoryResultImported {
			n++
		}
	}
	if empty > 0 && empty == len(results) {
		return errors.New("the file has no signatures, so it protects nothing: " +
			"if the keys ever signed, export it from the data folder of their validator")
	}
	if n == 0 {
		return nil
	}
	return fmt.Errorf("slashing protection of %d of %s not imported", n, format.Plural(len(results), "key"))
}
