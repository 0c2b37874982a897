package keys

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

// depositFiles says where deposit data goes: to standard output, to one file, or to numbered files.
type depositFiles struct {
	out string
	// perFile is the maximum number of keys in one file. 0 means no limit.
	perFile int
}

func (d *depositFiles) addPerFileFlag(cmd *cobra.Command) {
	cmd.Flags().IntVar(&d.perFile, "keys-per-file", 0,
		"maximum keys in a file, such as 25 for Lido's CSM; --out a.json then writes a-1.json, a-2.json and so on (default: one file)")
	kit.WithoutVariable(cmd, "keys-per-file")
}

func (d *depositFiles) checkFlags(cmd *cobra.Command) error {
	if cmd.Flags().Changed("keys-per-file") && (d.perFile < 1 || d.out == "") {
		return kit.Usagef("--keys-per-file %d: must be at least 1, and needs --out", d.perFile)
	}
	return nil
}

// names returns the names of the files needed for the given number of keys. The numbers in the names are padded to equal
// length, so that a shell lists the files in order.
func (d *depositFiles) names(keys int) []string {
	if d.perFile == 0 {
		return []string{d.out}
	}
	names := make([]string, (max(keys, 1)-1)/d.perFile+1)
	extension := filepath.Ext(d.out)
	digits := len(strconv.Itoa(len(names)))
	for i := range names {
		names[i] = fmt.Sprintf("%s-%0*d%s", strings.TrimSuffix(d.out, extension), digits, i+1, extension)
	}
	return names
}

// existing returns the name of the first output file that already exists, or "". The number of keys determines the file names.
func (d *depositFiles) existing(keys int) string {
	for _, name := range d.names(keys) {
		if _, err := os.Lstat(name); err == nil {
			return name
		}
	}
	return ""
}

// describe names the output files in a message, such as "3 files, a-1.json to a-3.json".
func (d *depositFiles) describe(keys int) string {
	names := d.names(keys)
	if len(names) == 1 {
		return names[0]
	}
	return fmt.Sprintf("%d files, %s to %s", len(names), names[0], names[len(names)-1])
}

// write writes content, which is one deposit_data.json, and splits it if --keys-per-file is given. It never replaces a file.
func (d *depositFiles) write(cmd *cobra.Command, content []byte) error {
	var deposits []struct {
		Pubkey string `json:"pubkey"`
	}
	if err := json.Unmarshal(content, &deposits); err != nil {
		return fmt.Errorf("read back deposit data: %w", err)
	}
	if err := d.writeParts(cmd, content); err != nil {
		return err
	}
	keys := make([]string, len(deposits))
	for i, deposit := range deposits {
		keys[i] = "0x" + deposit.Pubkey
	}
	kit.SetResult(cmd, kit.Fields{"files": d.names(len(keys)), "keys": keys})
	return nil
}

func (d *depositFiles) writeParts(cmd *cobra.Command, content []byte) error {
	if d.perFile == 0 {
		return writeDepositData(cmd, d.out, content)
	}
	var entries []json.RawMessage
	if err := json.Unmarshal(content, &entries); err != nil {
		return fmt.Errorf("split deposit data: %w", err)
	}
	if name := d.existing(len(entries)); name != "" {
		return fmt.Errorf("%s exists: nothing was written; name another --out", name)
	}
	for _, name := range d.names(len(entries)) {
		var part [][]byte
		for _, entry := range entries[:min(d.perFile, len(entries))] {
			part = append(part, entry)
		}
		if err := writeDepositData(cmd, name, joinDeposits(part)); err != nil {
			return err
		}
		entries = entries[len(part):]
	}
	return nil
}

// joinDeposits returns a deposit_data.json with these entries. An element may also be several entries, separated by commas.
func joinDeposits(entries [][]byte) []byte {
	return slices.Concat([]byte("["), bytes.Join(entries, []byte(", ")), []byte("]"))
}
