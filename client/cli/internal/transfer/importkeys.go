package transfer

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/format"
)

type importFlags struct {
	kit.Connection
	kit.Output

	passwordFile string
	protection   string
	pool         string
	dryRun       bool
	blsOnly      bool
}

const importHelp = `Import keys of existing validators. PATH is the folder of a validator client or signer, a
single file, or a zip or tar archive. Keystores (EIP-2335) are recognized by their content,
and decrypted with --password-file or with the password files of Lighthouse, Teku, Prysm,
Nimbus, Lodestar, Web3Signer, StakeWise and Rocket Pool. The keys are sent to the cluster
encrypted for its leader. No deposit is made.

Each file is listed with its result. The command fails if there is no key, or if anything
that looks like a key is left out. Keys that the cluster already has do not change, so the
command can be interrupted and repeated. Exported keys and retired imported keys return to
their former pool, unless --pool names another.

Slashing protection in the interchange format of validator clients (EIP-3076) is
imported with the keys. It is read from --slashing-protection, or else from all
such files in the given folder or archive. Export it after you have stopped the
old validators. The report names validators that signed in the file's last 256
epochs, but are neither in the import nor in the cluster. These validators do
not affect the exit code, but you must find their keys before you wipe the old
machine.

Post-quantum keystores (ERC-8519) need their caches and their history (EIP-8559). The
deposit CLI's registration file, or the chain, says which validator each belongs to. If one
of them cannot be imported, nothing is.

Imported keys are in quarantine: their old validators may still sign, and a key that signs
in two places is slashed. Stop those validators permanently, delete their keystores, and
only then run keysteward keys confirm-stopped.

`

func ImportCommand(a *kit.App) *cobra.Command {
	f := &importFlags{}
	cmd := &cobra.Command{
		Use:     "import PATH",
		Short:   "Import keys of existing validators",
		Long:    importHelp + kit.ExitHelp,
		Example: "  keysteward keys import ./validator_keys --password-file password.txt --dry-run",
		Args:    kit.OneArgument("folder or file"),
		RunE:    f.Checked(func(cmd *cobra.Command, args []string) error { return f.run(cmd, a, args[0]) }),
	}
	f.Connection.AddTo(cmd, kit.DefaultTimeout)
	f.Output.AddTo(cmd)
	cmd.Flags().StringVar(&f.passwordFile, "password-file", "",
		"file with the password of all keystores (default: the password files next to the keystores)")
	cmd.Flags().StringVar(&f.protection, "slashing-protection", "",
		"slashing protection file of the old validators (default: all such files in the folder)")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "decrypt and compare without importing")
	cmd.Flags().BoolVar(&f.blsOnly, "bls-only", false, "leave out the post-quantum keystores")
	kit.AddPoolFlag(cmd, &f.pool,
		"pool that gets the keys (default: the pool \"default\"; "+
			"a key that was in the cluster before returns to its former pool)")
	_ = cmd.MarkFlagFilename("password-file")
	_ = cmd.MarkFlagFilename("slashing-protection")
	return cmd
}

func (f *importFlags) run(cmd *cobra.Command, a *kit.App, path string) (err error) {
	ctx := cmd.Context()
	r := &importRun{flags: f, now: a.Now, meter: a.Meter(cmd.ErrOrStderr(), f.Quiet)}
	defer r.meter.Close()
	r.password, err = readExistingPassword(f.passwordFile)
	if err != nil {
		return err
	}
	defer r.password.Zero()
	files, err := keystore.Find(ctx, path, func(done, total int) {
		if total >= kit.ManyFiles {
			r.meter.Show("files read", done, total)
		}
	})
	if err != nil {
		return err
	}
	f.sortPQFiles(ctx, &files)
	r.histories, err = f.readHistories(&files)
	if err != nil {
		return err
	}
	if len(files.Found)+len(files.Skipped)+len(files.PostQuantum) == 0 {
		return errNoKeystore(path)
	}
	r.client, err = f.Open(cmd, a)
	if err != nil {
		return err
	}
	defer r.client.Close()
	if err := r.checkAccess(ctx); err != nil {
		return err
	}
	r.importRows = newImportRows(files, r.client)
	if err := r.lookUp(ctx, r.statedKeys(files)); err != nil {
		return err
	}
	if err := r.checkChain(ctx); err != nil {
		return err
	}
	return r.importAndReport(cmd, path, files)
}

func (r *importRun) importAndReport(cmd *cobra.Command, path string, files keystore.Inventory) error {
	ctx, f := cmd.Context(), r.flags
	pq := &pqImport{client: r.client, meter: r.meter}
	err := pq.check(ctx, &files, r.password)
	defer pq.zero()
	if err != nil {
		return err
	}
	err = r.importAll(ctx, files)
	if err == nil && !f.dryRun {
		err = pq.store(ctx)
	}
	if err != nil {
		pq.markInterrupted()
	}
	r.meter.Close()
	for _, text := range pq.warnings {
		kit.Warn(cmd, text)
	}
	report := newImportReport(r.rows, r.histories.files)
	report.PostQuantumKeys = pq.rows
	if err == nil {
		report.LeftBehind = r.leftBehind()
	}
	printErr := f.Print(cmd.OutOrStdout(), report, report.table)
	if err == nil {
		r.warnOfImported(ctx, cmd)
	}
	if n := r.inOtherPools(f.pool); n > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(),
			"warning: the cluster already had %s in a pool other than %s: see keysteward keys move\n",
			format.Plural(n, "key"), f.pool)
	}
	return errors.Join(printErr, err, r.historyFailure(), r.refusal(path, len(pq.keys)))
}

// inOtherPools counts the keys of this import that already belong to a pool other than the given
// one. The import does not move them.
func (r *importRows) inOtherPools(pool string) (n int) {
	for key := range r.firstRow {
		if k, known := r.known[key]; known && pool != "" && !k.reimportable && kit.PoolName(k.pool) != pool {
			n++
		}
	}
	return n
}

// readExistingPassword reads the password of keystores that another program wrote. If file is
// empty, it returns the zero value.
func readExistingPassword(file string) (password keystore.Password, err error) {
	if file == "" {
		return password, nil
	}
	password, err = keystore.ReadExistingPassword(file)
	if err != nil {
		return password, fmt.Errorf("--password-file: %w", err)
	}
	return password, nil
}
