package transfer

import (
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
	report := fmt.Appendf(nil, "%s\n%s in %s can be opened\n",
		strings.Join(first, "\n"), format.Plural(len(first), "keystore"), dir)
	if err := kit.PrintDocument(cmd, report, kit.Fields{"keys": first}); err != nil {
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
		if !slices.Equal(first, now) {
			return fmt.Errorf("the keys in %s changed: %s before, now %s",
				dir, format.Plural(len(first), "key"), format.Plural(len(now), "key"))
		}
	}
	return nil
}

// open returns the sorted public keys of all keystores.
func (f *checkFlags) open(ctx context.Context, dir string, warnings io.Writer) ([]string, error) {
	rows, err := f.rows(ctx, dir, warnings)
	if err != nil {
		return nil, err
	}
	var keys []string
	var failures []error
	for _, row := range rows {
		switch row.Result {
		case resultWouldImport:
			keys = append(keys, row.Pubkey)
		case ResultRefused:
			failures = append(failures, fmt.Errorf("%s: %s", row.File, row.Reason))
		}
	}
	slices.Sort(keys)
	switch {
	case len(failures) > 0:
		return nil, errors.Join(failures...)
	case len(keys) == 0:
		return nil, errNoKeystore(dir)
	case f.keys > 0 && len(keys) != f.keys:
		return nil, fmt.Errorf("%s in %s, expected %d", format.Plural(len(keys), "key"), dir, f.keys)
	}
	return keys, nil
}

// rows decrypts the keystores in dir, and returns one result for each key or file, in the form of
// an import report. It also decrypts the key shares of distributed validators, although an import
// would refuse them.
func (f *checkFlags) rows(ctx context.Context, dir string, warnings io.Writer) ([]importRow, error) {
	files, err := keystore.Find(ctx, dir, nil)
	if err != nil {
		return nil, err
	}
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
