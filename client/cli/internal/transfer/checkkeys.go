package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/format"
)

type checkFlags struct {
	keys  int
	every time.Duration

	passwordFile string
	password     keystore.Password
}

func CheckCommand() *cobra.Command {
	f := &checkFlags{}
	cmd := &cobra.Command{
		Use:   "check PATH",
		Short: "Check that all keystores in a folder can be opened",
		Long: `Open all keystores (EIP-2335) in a folder, file or archive, and print the public keys.
Keystores and passwords are found as by keysteward keys import. Nothing is written, and no
server is needed. The command fails if there is no keystore, or if anything that looks
like a key cannot be opened. Several keystores of one key count once.

A post-quantum keystore (ERC-8519) must also have its caches and its history (EIP-8559).
--keys counts such keys only in a folder without BLS keys.

With --every, the command repeats the check until it is interrupted (exit code
0), and fails if a keystore cannot be opened or the keys have changed. It can
stand in for a validator when you test pods.`,
		Example: "  keysteward keys check /keys --keys 4 --every 10s",
		Args:    kit.OneArgument("folder or file"),
		RunE:    func(cmd *cobra.Command, args []string) error { return f.run(cmd, args[0]) },
	}
	cmd.Flags().IntVar(&f.keys, "keys", 0, "expected number of keys (0: at least one)")
	cmd.Flags().DurationVar(&f.every, "every", 0, "time between checks (0: check once)")
	cmd.Flags().StringVar(&f.passwordFile, "password-file", "",
		"file with the password of all keystores (default: the password files next to the keystores)")
	_ = cmd.MarkFlagFilename("password-file")
	return cmd
}

func (f *checkFlags) run(cmd *cobra.Command, dir string) error {
	if f.keys < 0 || f.every < 0 {
		return kit.Usagef("--keys %d, --every %s: must not be negative", f.keys, f.every)
	}
	var err error
	f.password, err = readExistingPassword(f.passwordFile)
	if err != nil {
		return err
	}
	defer f.password.Zero()
	first, err := f.open(cmd.Context(), dir, cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	if err := first.print(cmd, dir); err != nil {
		return err
	}
	for f.every > 0 {
		select {
		case <-cmd.Context().Done():
			// With --every, the command runs until it is interrupted, so this is not an error.
			return nil
		case <-time.After(f.every):
		}
		now, err := f.open(cmd.Context(), dir, io.Discard)
		if cmd.Context().Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		if !slices.Equal(first.all(), now.all()) {
			return fmt.Errorf("the keys in %s changed: %s before, now %s",
				dir, format.Plural(len(first.all()), "key"), format.Plural(len(now.all()), "key"))
		}
	}
	return nil
}

// checkedKeys has the sorted public keys of a folder.
type checkedKeys struct{ bls, postQuantum []string }

func (c checkedKeys) all() []string { return slices.Concat(c.bls, c.postQuantum) }

func (c checkedKeys) print(cmd *cobra.Command, dir string) error {
	report := fmt.Appendf(nil, "%s\n%s in %s can be opened\n",
		strings.Join(c.all(), "\n"), format.Plural(len(c.all()), "keystore"), dir)
	fields := kit.Fields{"keys": append([]string{}, c.bls...)}
	if len(c.postQuantum) > 0 {
		fields["postQuantumKeys"] = c.postQuantum
	}
	return kit.PrintDocument(cmd, report, fields)
}

// open returns the public keys of all keystores.
func (f *checkFlags) open(ctx context.Context, dir string, warnings io.Writer) (keys checkedKeys, _ error) {
	files, err := keystore.Find(ctx, dir, nil)
	if err != nil {
		return keys, err
	}
	keys.postQuantum, err = checkPQFolder(ctx, &files, f.password)
	if err != nil {
		return keys, err
	}
	rows, err := f.rows(ctx, files, warnings)
	if err != nil {
		return keys, err
	}
	var failed failures
	for _, row := range rows {
		switch row.Result {
		case resultWouldImport:
			keys.bls = append(keys.bls, row.Pubkey)
		case ResultRefused:
			failed.add(row.File, errors.New(row.Reason))
		}
	}
	slices.Sort(keys.bls)
	switch n := cmp.Or(len(keys.bls), len(keys.postQuantum)); {
	case len(failed) > 0:
		return keys, errors.Join(failed...)
	case n == 0:
		return keys, errNoKeystore(dir)
	case f.keys > 0 && n != f.keys:
		return keys, fmt.Errorf("%s in %s, expected %d", format.Plural(n, "key"), dir, f.keys)
	}
	return keys, nil
}

// rows decrypts the BLS keystores, and returns one result for each key or file, in the form of an
// import report. It also decrypts the key shares of distributed validators, although an import
// would refuse them.
func (f *checkFlags) rows(ctx context.Context, files keystore.Inventory, warnings io.Writer) ([]importRow, error) {
	for _, one := range files.Found {
		if one.Share {
			fmt.Fprintf(warnings, "warning: %s: %s\n", kit.OneLine(one.File), ReasonShare)
		}
	}
	r := newImportRows(files, nil)
	defer r.opener.Zero()
	for batch := range slices.Chunk(files.Found, KeystoresPerBatch) {
		keys, err := r.open(ctx, batch, f.password, func(int) {})
		if err != nil {
			return nil, err
		}
		zeroBatch(keys)
	}
	r.finish(files.Skipped)
	return r.rows, nil
}
