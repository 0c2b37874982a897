package deposits

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/cli/internal/stakes"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/textfile"
)

// offerTimeout is the default timeout for generating, registering or exporting deposit data that
// another party pays for. It is long enough for the leader to search the chain for existing
// deposits.
const offerTimeout = 10 * time.Minute

type generateFlags struct {
	kit.Connection
	depositFiles

	pool, amount   string
	count          int64
	earlierFiles   []string
	noEarlierFiles bool
}

func GenerateCommand(a *kit.App) *cobra.Command {
	f := &generateFlags{}
	cmd := &cobra.Command{
		Use:   "generate --pool NAME --count N --out FILE",
		Short: "Generate keys that another party pays for, and write their deposit data",
		Long: `Generate keys in a pool whose payer is external, and write their deposit_data.json in the
format of the deposit command line tools. Signatures, credentials and amounts are verified
first. No secret leaves the cluster, and it never pays for these keys: they are offered
until their deposit is final. Keep every file: a restore needs them.

Until FILE is written, FILE.batch identifies the batch, so repeating an interrupted command
continues with the same keys. An existing FILE is never replaced.

After a restore, or if init did not generate the mnemonic, the cluster may have
no record of some deposit data files. It would offer their keys a second time,
perhaps to another owner. You must therefore confirm once that all files of all
pools are registered: give this pool's remaining files with --earlier, or give
--no-earlier-files. Register the files of other pools with keysteward keys
register.

` + kit.ExitHelp,
		Example: "  keysteward keys generate --pool lido --count 100 --out lido.json --keys-per-file 25",
		Args:    kit.NoArguments,
		RunE: f.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
			m := a.Meter(cmd.ErrOrStderr(), f.Quiet)
			defer m.Close()
			return f.run(ctx, cmd, c, m)
		}),
	}
	f.AddTo(cmd, offerTimeout)
	kit.AddPoolFlag(cmd, &f.pool, "pool that gets the keys (required)")
	flags := cmd.Flags()
	flags.Int64Var(&f.count, "count", 0, "number of keys, 1 to 10000 (required)")
	flags.StringVar(&f.out, "out", "", "new file for the deposit data (required)")
	f.addPerFileFlag(cmd)
	flags.StringVar(&f.amount, "amount-eth", "", "ETH of each deposit (default: the pool's amount)")
	flags.StringArrayVar(&f.earlierFiles, "earlier", nil,
		"earlier deposit_data.json to register; this also confirms that no other earlier file is missing (repeatable)")
	flags.BoolVar(&f.noEarlierFiles, "no-earlier-files", false,
		"confirm that all deposit data ever generated from the seed is registered in the cluster")
	for _, name := range []string{"out", "count", "amount-eth", "earlier", "no-earlier-files"} {
		kit.WithoutVariable(cmd, name)
	}
	_ = cmd.MarkFlagFilename("out")
	_ = cmd.MarkFlagFilename("earlier")
	return cmd
}

// batch is the content of the file FILE.batch. If the command is interrupted and repeated, this
// file lets it continue with the same keys.
type batch struct {
	wire.OfferRequest

	Pool string `json:"pool"`
}

func (f *generateFlags) batchFile() string { return f.out + ".batch" }

func (f *generateFlags) wantedBatch(cmd *cobra.Command) (b batch, err error) {
	b.Pool = f.pool
	b.Count = f.count
	switch {
	case f.count < 1 || f.count > client.MaxOffer:
		return b, kit.Usagef("--count %d: must be 1 to %d", f.count, client.MaxOffer)
	case f.out == "":
		return b, kit.Usagef("--out is required: name a new file for the deposit data")
	case f.noEarlierFiles && len(f.earlierFiles) > 0:
		return b, kit.Usagef("give either --earlier or --no-earlier-files")
	case f.amount != "":
		b.AmountGwei, err = stakes.ParseETH(f.amount)
	}
	if err := cmp.Or(kit.RequirePool(f.pool), err, f.checkFlags(cmd)); err != nil {
		return b, err
	}
	return b, f.checkOut()
}

func (f *generateFlags) checkOut() error {
	name := f.existing(int(f.count))
	if name == "" {
		return nil
	}
	if _, err := os.Lstat(f.batchFile()); err == nil {
		return fmt.Errorf(
			"--out %s exists, but may be incomplete: move it away and repeat the command, which writes the same keys",
			name)
	}
	return fmt.Errorf("--out %s exists: nothing was generated; for more keys, name a new file", name)
}

// storeBatch stores a new batch in the batch file. If an interrupted run has left a batch file
// behind, storeBatch returns the batch from that file instead.
func (f *generateFlags) storeBatch(wanted batch) (_ batch, fresh bool, _ error) {
	name := f.batchFile()
	text, err := textfile.ReadDocument(name)
	if errors.Is(err, fs.ErrNotExist) {
		wanted.ID = rand.Text()
		text, err = json.Marshal(wanted)
		if err == nil {
			err = kit.CreateFile(name, text, 0o600)
		}
		return wanted, true, err
	}
	var stored batch
	if err == nil {
		err = json.Unmarshal(text, &stored)
	}
	wanted.ID = stored.ID
	if err == nil && stored != wanted {
		flags := fmt.Sprintf("--pool %s --count %d", stored.Pool, stored.Count)
		if stored.AmountGwei != 0 {
			flags += " --amount-eth " + kit.GweiAsETH(stored.AmountGwei)
		}
		err = fmt.Errorf(
			"the file belongs to an interrupted command with %s: repeat that command, or choose another --out",
			flags,
		)
	}
	if err != nil {
		return stored, false, fmt.Errorf("read %s: %w", name, err)
	}
	return stored, false, nil
}

func (f *generateFlags) run(ctx context.Context, cmd *cobra.Command, c *client.Client, m *kit.Meter) error {
	wanted, err := f.wantedBatch(cmd)
	if err != nil {
		return err
	}
	earlier, err := readDepositFiles(f.earlierFiles)
	if err != nil {
		return err
	}
	pool, err := c.Pool(f.pool).Get(ctx)
	if err != nil {
		return err
	}
	// Tell the servers about the deposit data that was generated before (the files given with
	// --earlier), and confirm that there is no more, so that no key is offered twice. Skip this
	// if the cluster itself pays the pool's deposits, because the servers refuse to generate
	// deposit data for such a pool anyway.
	if (f.noEarlierFiles || len(f.earlierFiles) > 0) && pool.Spec.Payer == wire.PoolSpecPayerPayerExternal {
		if err := earlier.checkOwner(pool); err != nil {
			return err
		}
		if err := earlier.register(ctx, c.Pool(f.pool), m); err != nil {
			return err
		}
		if err := c.Pool(f.pool).CompleteRegistration(ctx); err != nil {
			return err
		}
	}
	if f.amount == "" {
		for _, warning := range pool.Warnings {
			kit.Warn(cmd, warning)
		}
	}
	content, err := f.offer(ctx, cmd, c, pool, wanted, m)
	if err != nil {
		return err
	}
	if err := f.write(cmd, content); err != nil {
		return fmt.Errorf(
			"the keys are offered, but their deposit data is incomplete: %w; repeating the command uses the same keys",
			err)
	}
	if err := os.Remove(f.batchFile()); err != nil {
		return fmt.Errorf("%s is complete, but its batch file remains: %w: "+
			"delete the batch file, or the next batch with this name gets the same keys",
			f.out, err)
	}
	m.Close()
	if !f.Quiet {
		fmt.Fprintln(cmd.OutOrStdout(),
			kit.OneLine(fmt.Sprintf("%s offered in pool %s, with withdrawal address %s; the deposit data is in %s",
				format.Plural(int(f.count), "key"), f.pool, pool.Spec.WithdrawalAddress, f.describe(int(f.count)))))
	}
	return nil
}

// offer gets the deposit data for the batch from the servers, verifies it, and returns it.
func (f *generateFlags) offer(
	ctx context.Context, cmd *cobra.Command, c *client.Client, pool wire.Pool, wanted batch, m *kit.Meter,
) ([]byte, error) {
	b, fresh, err := f.storeBatch(wanted)
	if err != nil {
		return nil, err
	}
	if !fresh {
		m.Say("continuing the batch in " + f.batchFile())
	}
	file := offeredFile{
		check:    f.depositSettingsCheck(pool.Spec, b.AmountGwei),
		progress: func(done int) { m.Show("keys generated", done, int(f.count)) },
	}
	content, err := file.build(c.Pool(f.pool).Offer(ctx, b.OfferRequest))
	if fresh && len(file.keys) == 0 && errors.Is(err, client.ErrRefused) {
		_ = os.Remove(f.batchFile())
	}
	switch {
	case client.IsType(err, client.TypeOffersUnknown):
		return nil, fmt.Errorf(
			"%w; repeat with --earlier FILE for each file, or with --no-earlier-files: see --help",
			err)
	case err == nil && int64(len(file.keys)) != f.count:
		return nil, fmt.Errorf("%w: deposit data for %s, expected %d",
			client.ErrAnswer, format.Plural(len(file.keys), "key"), f.count)
	case err != nil && len(file.keys) > 0:
		return nil, fmt.Errorf("%s was not written: %w; repeating the command continues with the same keys", f.out, err)
	case err == nil:
		m.Close()
		warnOfIzar(cmd, file.network)
	}
	return content, err
}

// depositSettingsCheck returns a function that checks that a deposit has the pool's withdrawal
// credentials and the expected amount. Wrong credentials would give the stake to another party.
func (f *generateFlags) depositSettingsCheck(spec wire.PoolSpec, amountGwei int64) func(validator.DepositData) error {
	credentials, invalid := credentialsOfPool(spec)
	//nolint:gosec // not negative
	amount := cmp.Or(uint64(amountGwei), uint64(spec.AmountGwei), validator.ActivationGwei)
	return func(d validator.DepositData) error {
		if invalid == nil && d.Credentials == credentials && d.AmountGwei == amount {
			return nil
		}
		return fmt.Errorf("%w: key %s has credentials %s and %d gwei, expected %s and %d; "+
			"if pool %s was changed during the batch, "+
			"change it back, or retire the batch's keys and delete %s",
			client.ErrAnswer, d.PublicKey, d.Credentials, d.AmountGwei, credentials, amount, f.pool, f.batchFile())
	}
}

func credentialsOfPool(spec wire.PoolSpec) (validator.Credentials, error) {
	address, err := validator.ParseAddress(spec.WithdrawalAddress)
	if spec.Compounding {
		return validator.CompoundingCredentials(address), err
	}
	return validator.AddressCredentials(address), err
}
