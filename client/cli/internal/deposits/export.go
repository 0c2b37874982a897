package deposits

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

// sentStates are the states in which the transaction of a deposit has certainly been sent.
var sentStates = []wire.DepositState{wire.DepositStateSent, wire.DepositStateMined, wire.DepositStateFinal}

type exportFlags struct {
	kit.Connection
	depositFiles

	app           *kit.App
	networkName   string
	forkVersion   string
	pool          string
	paid, offered bool
}

func exportCommand(a *kit.App) *cobra.Command {
	f := &exportFlags{app: a}
	cmd := &cobra.Command{
		Use:   "export",
		Short: "Print deposit_data.json for paid deposits or offered keys",
		Long: `Print deposit_data.json, in the format of the deposit command line tools. Every
signature is verified first. A line on stderr shows which kind of file it is:

--paid     the deposits that the cluster has submitted, ordered by public key. This is a
           record: do not pay it. Planned deposits are omitted, and so are signed ones that
           may not have been sent.
--offered  the deposit data to pay for a pool's offered keys, in the order in which they
           were generated. That includes keys whose deposit is not final yet: paying for
           such a key again only adds to its stake. A key is left out, with a warning, if
           its withdrawal credentials differ from the pool's current ones.

The default is --offered for a --pool whose payer is external, and otherwise --paid.

` + kit.ExitHelp,
		Example: "  keysteward deposits export --pool lido --offered --out deposit_data.json",
		Args:    kit.NoArguments,
		RunE:    f.With(a, f.run),
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	flags := cmd.Flags()
	flags.StringVar(&f.networkName, "network", "", "network_name in the file (default: the servers' network)")
	flags.StringVar(&f.forkVersion, "fork-version", "",
		"genesis fork version of a private network (default: the servers' fork version)")
	flags.StringVar(&f.out, "output-file", "", "write to this new file instead of stdout")
	flags.BoolVar(&f.paid, "paid", false, "print the deposits that the cluster has paid")
	flags.BoolVar(&f.offered, "offered", false, "print the deposit data that is to be paid (needs --pool)")
	f.addPerFileFlag(cmd)
	kit.AddPoolFlag(cmd, &f.pool, "print only the deposits of this pool")
	kit.WithoutVariable(cmd, "paid")
	kit.WithoutVariable(cmd, "offered")
	kit.RenameToOut(cmd, "output-file")
	kit.AllowStdout(cmd, "")
	kit.Complete(cmd, "network", validator.NetworkNames()...)
	return cmd
}

func (f *exportFlags) run(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
	if f.offered && (f.paid || f.pool == "") {
		return kit.Usagef("--offered needs --pool, and cannot be used with --paid")
	}
	if err := f.checkFlags(cmd); err != nil {
		return err
	}
	if f.pool == "" || f.paid {
		return f.exportPaid(ctx, cmd, c)
	}
	pool, err := c.Pool(f.pool).Get(ctx)
	if err != nil {
		return err
	}
	if f.offered || pool.Spec.Payer == wire.PoolSpecPayerPayerExternal {
		return f.exportOffered(ctx, cmd, c, pool)
	}
	return f.exportPaid(ctx, cmd, c)
}

// exportOffered writes the deposit data of a pool's offered keys: the keys whose deposit another
// party is to pay.
//
//nolint:contextcheck // the command's context, with another limit
func (f *exportFlags) exportOffered(ctx context.Context, cmd *cobra.Command, c *client.Client, pool wire.Pool) error {
	total := int(pool.Keys[string(wire.KeyStateOffered)])
	if !cmd.Flags().Changed("timeout") {
		// The default timeout is for one request. A large pool needs longer.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(cmd.Context(), offerTimeout)
		defer cancel()
	}
	m := f.app.Meter(cmd.ErrOrStderr(), f.Quiet || total < kit.ManyFiles)
	defer m.Close()
	file := offeredFile{
		networkName: f.networkName,
		check:       func(d validator.DepositData) error { return checkCredentials(d, pool) },
		progress:    func(done int) { m.Show("deposits signed", done, max(done, total)) },
	}
	content, err := file.build(c.Pool(f.pool).OfferedDepositData(ctx))
	if err != nil {
		return err
	}
	m.Close()
	warnOfLeftOut(cmd, file.leftOut)
	if len(file.keys) > 0 {
		warnOfIzar(cmd, file.network)
	}
	if err := f.write(cmd, content); err != nil {
		return err
	}
	f.printSummary(cmd, len(file.keys), fmt.Sprintf("to be paid: %s of pool %s, with withdrawal address %s",
		format.Plural(len(file.keys), "offered key"), f.pool, pool.Spec.WithdrawalAddress))
	return nil
}

// checkCredentials fails if the withdrawal credentials of a deposit differ from the pool's, for
// example because they belong to a former owner. Current servers leave such deposits out, but older
// servers do not.
func checkCredentials(d validator.DepositData, pool wire.Pool) error {
	wanted, err := credentialsOfPool(pool.Spec)
	if err != nil || d.Credentials != wanted {
		return fmt.Errorf("%w: key %s has the withdrawal credentials %s, but pool %s has %s: nothing was written",
			client.ErrAnswer, d.PublicKey, d.Credentials, pool.Name, wanted)
	}
	return nil
}

func warnOfLeftOut(cmd *cobra.Command, keys []wire.LeftOutOffer) {
	const maxNamed = 10
	if len(keys) == 0 {
		return
	}
	kit.Warn(cmd, "left out: "+format.Plural(len(keys), "offered key")+" with withdrawal credentials that differ "+
		"from the pool's current ones; generate new keys in their place")
	for _, k := range keys[:min(len(keys), maxNamed)] {
		fmt.Fprintln(cmd.ErrOrStderr(), kit.OneLine("  "+k.Pubkey+" has "+k.WithdrawalCredentials))
	}
	if len(keys) > maxNamed {
		fmt.Fprintf(cmd.ErrOrStderr(), "  and %d more\n", len(keys)-maxNamed)
	}
}

// printSummary prints what kind of deposit data was written, and where.
func (f *exportFlags) printSummary(cmd *cobra.Command, keys int, kind string) {
	if f.out != "" {
		kind += "; written to " + f.describe(keys)
	}
	if !f.Quiet {
		fmt.Fprintln(cmd.ErrOrStderr(), kit.OneLine(kind))
	}
}

func (f *exportFlags) exportPaid(ctx context.Context, cmd *cobra.Command, c *client.Client) error {
	var deposits []validator.DepositData
	signed := 0
	chain := int64(0)
	for d, err := range c.Pool(f.pool).Deposits(ctx, "") {
		if err != nil {
			return err
		}
		if d.State == wire.DepositStateSigned {
			signed++
		}
		if !slices.Contains(sentStates, d.State) {
			continue
		}
		if chain != 0 && d.ChainID != chain {
			return fmt.Errorf("%w: deposits on different chains, %d and %d", client.ErrAnswer, chain, d.ChainID)
		}
		chain = d.ChainID
		data, err := parseDepositData(wire.DepositData{
			Pubkey:                d.Pubkey,
			WithdrawalCredentials: d.WithdrawalCredentials,
			AmountGwei:            d.AmountGwei,
			Signature:             d.Signature,
		})
		if err != nil {
			return fmt.Errorf("%w: %w", client.ErrAnswer, err)
		}
		deposits = append(deposits, data)
	}
	network, err := f.network(ctx, c, chain)
	if err != nil {
		return err
	}
	var file bytes.Buffer
	if err := validator.EncodeDepositFile(&file, network, deposits); err != nil {
		return fmt.Errorf("deposit data for %s: %w", network.Name, err)
	}
	if signed > 0 && !f.Quiet {
		fmt.Fprintf(cmd.ErrOrStderr(), "omitted: %s, signed but possibly not sent\n", format.Plural(signed, "deposit"))
	}
	if err := f.write(cmd, file.Bytes()); err != nil {
		return err
	}
	f.printSummary(cmd, len(deposits),
		"already paid: "+format.Plural(len(deposits), "deposit")+" of the cluster; do not pay them again")
	return nil
}

// network determines which Ethereum network the deposits were signed for. A wrong result is
// detected later, when their signatures are verified.
func (f *exportFlags) network(ctx context.Context, c *client.Client, chainID int64) (validator.Network, error) {
	servers, err := c.DepositPage(ctx, wire.DepositStatePlanned, "")
	if err != nil {
		return validator.Network{}, err
	}
	if f.networkName != "" {
		if _, unknown := validator.NetworkByName(strings.ToLower(f.networkName)); unknown != nil {
			return networkOf(f.networkName, cmp.Or(f.forkVersion, servers.ForkVersion))
		}
		return networkOf(f.networkName, f.forkVersion)
	}
	if servers.Network != "" {
		return networkOf(servers.Network, cmp.Or(f.forkVersion, servers.ForkVersion))
	}
	// The servers did not report a network, because they no longer have an execution client.
	// Try to find the network by its chain ID.
	wantedChain := uint64(chainID) //nolint:gosec // chain IDs are below 2^63
	for _, name := range validator.NetworkNames() {
		// A custom network can have the chain ID of a public network, so a given --fork-version
		// must match too.
		if n, err := networkOf(name, f.forkVersion); err == nil && n.ChainID == wantedChain {
			return n, nil
		}
	}
	if f.forkVersion == "" {
		return validator.Network{}, kit.Usagef("chain %d is not a public network: give --network and --fork-version",
			chainID)
	}
	return networkOf("custom", f.forkVersion)
}

func parseDepositData(d wire.DepositData) (validator.DepositData, error) {
	key, err := validator.ParsePublicKey(d.Pubkey)
	if err != nil {
		return validator.DepositData{}, err
	}
	data := validator.DepositData{PublicKey: key, AmountGwei: uint64(d.AmountGwei)} //nolint:gosec // not negative
	hexFields := []struct {
		into []byte
		text string
	}{
		{data.Credentials[:], d.WithdrawalCredentials},
		{data.Signature[:], d.Signature},
	}
	for _, part := range hexFields {
		raw, err := hex.DecodeString(strings.TrimPrefix(part.text, "0x"))
		if err != nil || len(raw) != len(part.into) {
			return data, fmt.Errorf("deposit for %s: %.200q, expected %d bytes", key, part.text, len(part.into))
		}
		copy(part.into, raw)
	}
	return data, nil
}
