package keys

import (
	"bytes"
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

// sentStates are those of deposits whose transaction was certainly sent.
var sentStates = []wire.DepositState{wire.DepositStateSent, wire.DepositStateMined, wire.DepositStateFinal}

type exportFlags struct {
	kit.Connection

	app         *kit.App
	networkName string
	forkVersion string
	outputFile  string
	pool        string
}

func exportCommand(a *kit.App) *cobra.Command {
	f := &exportFlags{app: a}
	cmd := &cobra.Command{
		Use:   "export",
		Short: "Print submitted deposits as deposit_data.json",
		Long: `Print submitted deposits as deposit_data.json, in the format of the deposit command line
tools, ordered by public key. Every signature is verified before anything is printed.

Planned deposits are omitted, and so are signed ones that may not have been sent; their
number is printed on stderr.

With --pool of a pool whose payer is external, it prints the deposit data of the keys that
are still offered instead, in the order in which they were generated. That includes keys
whose deposit is not final yet: paying for such a key again only adds to its stake.

` + kit.ExitHelp,
		Args: kit.NoArguments,
		RunE: f.With(a, f.run),
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	flags := cmd.Flags()
	flags.StringVar(&f.networkName, "network", "", "network_name in the file (default: the public network with the deposits' chain ID)")
	flags.StringVar(&f.forkVersion, "fork-version", "", "genesis fork version of a private network")
	flags.StringVar(&f.outputFile, "output-file", "", "write to this new file instead of stdout")
	kit.AddPoolFlag(cmd, &f.pool, "print only the deposits of this pool")
	kit.RenameToOut(cmd, "output-file")
	kit.Complete(cmd, "network", validator.NetworkNames()...)
	return cmd
}

//nolint:contextcheck // the command's context, with another limit
func (f *exportFlags) run(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
	if f.pool == "" {
		return f.submitted(ctx, cmd, c)
	}
	pool, err := c.Pool(f.pool).Get(ctx)
	if err != nil {
		return err
	}
	if pool.Spec.Payer != wire.PoolSpecPayerPayerExternal {
		return f.submitted(ctx, cmd, c)
	}
	total := int(pool.Keys[string(wire.KeyStateOffered)])
	if !cmd.Flags().Changed("timeout") { // a large pool takes longer than one request
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(cmd.Context(), offerTimeout)
		defer cancel()
	}
	m := f.app.Meter(cmd.ErrOrStderr(), f.Quiet || total < manyFiles)
	defer m.Close()
	file := offeredFile{networkName: f.networkName, progress: func(done int) { m.Show("deposits signed", done, max(done, total)) }}
	content, err := file.build(c.Pool(f.pool).OfferedDepositData(ctx))
	if err != nil {
		return err
	}
	m.Close()
	return writeDepositData(cmd, f.outputFile, content)
}

func (f *exportFlags) submitted(ctx context.Context, cmd *cobra.Command, c *client.Client) error {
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
			Pubkey: d.Pubkey, WithdrawalCredentials: d.WithdrawalCredentials, AmountGwei: d.AmountGwei, Signature: d.Signature,
		})
		if err != nil {
			return fmt.Errorf("%w: %w", client.ErrAnswer, err)
		}
		deposits = append(deposits, data)
	}
	network, err := f.network(chain)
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
	return writeDepositData(cmd, f.outputFile, file.Bytes())
}

// network returns the deposits' network. Verifying their signatures detects a wrong one.
func (f *exportFlags) network(chainID int64) (validator.Network, error) {
	if f.networkName != "" {
		return networkOf(f.networkName, f.forkVersion)
	}
	for _, name := range validator.NetworkNames() {
		// A custom network can have the chain ID of a public one.
		if n, err := networkOf(name, f.forkVersion); err == nil && n.ChainID == uint64(chainID) { //nolint:gosec // chain IDs are below 2^63
			return n, nil
		}
	}
	if f.forkVersion == "" {
		return validator.Network{}, kit.Usagef("chain %d is not a public network: give --network and --fork-version", chainID)
	}
	return networkOf("custom", f.forkVersion)
}

func parseDepositData(d wire.DepositData) (validator.DepositData, error) {
	key, err := validator.ParsePublicKey(d.Pubkey)
	if err != nil {
		return validator.DepositData{}, err
	}
	data := validator.DepositData{PublicKey: key, AmountGwei: uint64(d.AmountGwei)} //nolint:gosec // not negative
	for _, part := range []struct {
		into []byte
		text string
	}{{data.Credentials[:], d.WithdrawalCredentials}, {data.Signature[:], d.Signature}} {
		raw, err := hex.DecodeString(strings.TrimPrefix(part.text, "0x"))
		if err != nil || len(raw) != len(part.into) {
			return data, fmt.Errorf("deposit for %s: %.200q, expected %d bytes", key, part.text, len(part.into))
		}
		copy(part.into, raw)
	}
	return data, nil
}
