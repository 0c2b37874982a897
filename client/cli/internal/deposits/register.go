package deposits

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/textfile"
)

// maxDepositFile limits the size of a deposit_data.json, in bytes. It is enough for 100,000
// deposits in UTF-16.
const maxDepositFile = 256 << 20

type registerFlags struct {
	kit.Connection

	pool  string
	force bool
}

func RegisterCommand(a *kit.App) *cobra.Command {
	f := &registerFlags{}
	cmd := &cobra.Command{
		Use:   "register FILE… --pool NAME",
		Short: "Register the keys from earlier deposit data files",
		Long: `Register the keys from files that keysteward keys generate wrote earlier. Use
this command after a restore, or if the seed was used before. The cluster
derives the keys from its seed again, and waits for their deposits. Keys that
are already registered do not change, so repeating the command is safe.

` + kit.ExitHelp,
		Example: "  keysteward keys register lido-1.json lido-2.json --pool lido",
		RunE: f.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, files []string) error {
			m := a.Meter(cmd.ErrOrStderr(), f.Quiet)
			defer m.Close()
			return f.run(ctx, cmd, c, files, m)
		}),
		Args: cobra.ArbitraryArgs,
	}
	f.AddTo(cmd, offerTimeout)
	kit.AddPoolFlag(cmd, &f.pool, "pool that gets the keys (required)")
	cmd.Flags().BoolVar(&f.force, "force", false, "register keys whose withdrawal address is not the pool's")
	kit.WithoutVariable(cmd, "force")
	return cmd
}

func (f *registerFlags) run(
	ctx context.Context, cmd *cobra.Command, c *client.Client, files []string, m *kit.Meter,
) error {
	if len(files) == 0 {
		return kit.Usagef("keys register needs a deposit_data.json, got none")
	}
	deposits, err := readDepositFiles(files)
	err = cmp.Or(kit.RequirePool(f.pool), err)
	if err != nil {
		return err
	}
	pool, err := c.Pool(f.pool).Get(ctx)
	if err == nil && !f.force {
		err = deposits.checkOwner(pool)
	}
	if err == nil {
		err = deposits.register(ctx, c.Pool(f.pool), m)
	}
	m.Close()
	if err != nil {
		return err
	}
	keys := kit.Each(deposits, func(d filedDeposit) validator.PublicKey { return d.PublicKey })
	f.Done(cmd, kit.Fields{"keys": keys, "pool": f.pool},
		"%s registered; new keys are in pool %s", format.Plural(len(keys), "key"), f.pool)
	return nil
}

// filedDeposit is an entry of a deposit_data.json.
type filedDeposit struct {
	validator.DepositData

	file string
}

type filedDeposits []filedDeposit

// readDepositFiles reads deposit_data.json files. If a key appears more than once, only its first
// entry is returned.
func readDepositFiles(names []string) (all filedDeposits, _ error) {
	seen := map[validator.PublicKey]bool{}
	for _, name := range names {
		deposits, err := readDepositFile(name)
		if err != nil {
			return nil, kit.Usagef("deposit data %s: %w", name, err)
		}
		for _, d := range deposits {
			if !seen[d.PublicKey] {
				all = append(all, filedDeposit{d, name})
				seen[d.PublicKey] = true
			}
		}
	}
	return all, nil
}

func readDepositFile(name string) ([]validator.DepositData, error) {
	text, err := textfile.ReadUpTo(name, maxDepositFile)
	if err == nil {
		text, err = textfile.Document(text)
	}
	if err != nil {
		return nil, err
	}
	// Accept a single object as a list of one, because PowerShell writes such a list without
	// brackets.
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) {
		text = fmt.Appendf(nil, "[%s]", text)
	}
	if !json.Valid(text) || !bytes.HasPrefix(bytes.TrimSpace(text), []byte("[")) {
		// Unmarshal says what is wrong, and decodes no entry of such a text.
		if err := json.Unmarshal(text, new([]depositEntry)); err != nil {
			return nil, textfile.JSONError(err, text)
		}
	}
	deposits, err := parseDepositList(text)
	if err == nil && len(deposits) == 0 {
		return nil, errors.New("the file has no deposits")
	}
	return deposits, err
}

// parseDepositList checks each entry before it decodes the next. An empty entry has 3 bytes in the
// file, and would take more than 200 in memory.
func parseDepositList(text []byte) (deposits []validator.DepositData, _ error) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	if _, err := decoder.Token(); err != nil {
		return nil, textfile.JSONError(err, text)
	}
	for decoder.More() {
		var raw json.RawMessage
		var entry depositEntry
		err := decoder.Decode(&raw)
		if err == nil {
			err = json.Unmarshal(raw, &entry)
		}
		if wrong, is := errors.AsType[*json.UnmarshalTypeError](err); is {
			wrong.Offset += decoder.InputOffset() - int64(len(raw))
		}
		if err != nil {
			return nil, textfile.JSONError(err, text)
		}
		deposit, err := entry.parse()
		if err != nil {
			return nil, fmt.Errorf("entry %d: %w", len(deposits)+1, err)
		}
		deposits = append(deposits, deposit)
	}
	return deposits, nil
}

type depositEntry struct {
	Pubkey      string      `json:"pubkey"`
	Credentials string      `json:"withdrawal_credentials"`
	Amount      json.Number `json:"amount"`
	Signature   string      `json:"signature"`
}

func (e depositEntry) parse() (validator.DepositData, error) {
	amount, err := e.Amount.Int64()
	if err != nil || amount < 1 || e.Pubkey == "" || e.Credentials == "" || e.Signature == "" {
		return validator.DepositData{}, errors.New(
			"expected pubkey, withdrawal_credentials, signature, and amount as a whole number of gwei")
	}
	return parseDepositData(wire.DepositData{
		Pubkey:                strings.ToLower(e.Pubkey),
		WithdrawalCredentials: strings.ToLower(e.Credentials),
		AmountGwei:            amount,
		Signature:             strings.ToLower(e.Signature),
	})
}

// checkOwner fails if the withdrawal address of a deposit differs from the pool's. The pool's owner
// would otherwise get the fees that another party's validator earns.
func (all filedDeposits) checkOwner(pool wire.Pool) error {
	for _, d := range all {
		address, _ := d.Credentials.Address()
		if text := validator.FormatAddress(address); !strings.EqualFold(text, pool.Spec.WithdrawalAddress) {
			return fmt.Errorf("%s has the withdrawal address %s, but pool %s has %s: nothing was registered; run "+
				"keysteward keys register with the pool for which the file was generated, or with --force if "+
				"the pool's address has changed",
				d.file, text, pool.Name, pool.Spec.WithdrawalAddress)
		}
	}
	return nil
}

func (all filedDeposits) register(ctx context.Context, pool client.Pool, m *kit.Meter) error {
	missing, err := pool.Register(ctx, kit.Each(all, func(d filedDeposit) wire.DepositData {
		return wire.DepositData{
			Pubkey:                d.PublicKey.String(),
			WithdrawalCredentials: d.Credentials.String(),
			Signature:             d.Signature.String(),
			AmountGwei:            int64(d.AmountGwei), //nolint:gosec // it was an int64
		}
	}), func(done int) { m.Show("keys registered", done, len(all)) })
	if err != nil || len(missing) == 0 {
		return err
	}
	i := max(0, slices.IndexFunc(all, func(d filedDeposit) bool { return d.PublicKey.String() == missing[0] }))
	return fmt.Errorf("key %s of %s was not found among the offered keys of the cluster's seed: give the files in "+
		"the order in which they were generated, and omit files that were generated from another seed or by "+
		"another program", missing[0], all[i].file)
}
