package stakes

import (
	"errors"
	"fmt"
	"math"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/keyarg"
	"github.com/keysteward/keysteward/client/cli/internal/keycheck"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

const (
	flagMaxRequestFee = "max-request-fee-gwei"
	// defaultMaxRequestFeeGwei is about a hundredth of what the gas of a request costs at 1 gwei.
	defaultMaxRequestFeeGwei = 1000
	// highestRequestFeeGwei is the servers' own limit, 0.005 ETH.
	highestRequestFeeGwei = 5_000_000
)

type compoundFlags struct {
	stakeFlags

	pool       string
	dryRun     bool
	maxFeeGwei int64
}

func CompoundCommand(a *kit.App) *cobra.Command {
	f := &compoundFlags{}
	cmd := &cobra.Command{
		Use:   "compound (PUBLICKEY… | --pool NAME)",
		Short: "Convert validators to compounding credentials",
		Long: `Convert validators to compounding credentials, from 0x01 to 0x02 (EIP-7251). This cannot be
undone. Up to 2,048 ETH then earn rewards, and rewards are no longer withdrawn
automatically.

Only a validator's withdrawal address can request this. If that is not the cluster's funding
account, the command prints the transaction for the owner's wallet instead, one per line.

The contract's fee rises by 6% with each request beyond one per block. The command therefore
sends a few requests at a time, and waits while the fee is above --max-request-fee-gwei.

Repeating the command is safe, also after an interruption: it sends only what is missing. To
try again after a transaction has failed, give a new --id.

` + kit.ExitHelp,
		Example: `  keysteward deposits compound index:1234
  keysteward deposits compound --pool lido --dry-run`,
	}
	cmd.RunE = func(cmd *cobra.Command, keys []string) error { return f.runCompound(cmd, a, keys) }
	f.addTo(cmd)
	kit.AddPoolFlag(cmd, &f.pool, "select the validators of this pool; with public keys, reject keys of other pools")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "show what would happen to each validator, and send nothing")
	cmd.Flags().Int64Var(&f.maxFeeGwei, flagMaxRequestFee, defaultMaxRequestFeeGwei,
		"maximum contract fee per request when converting several validators; the command waits while the fee is "+
			"higher")
	kit.WithoutVariable(cmd, "dry-run")
	return keyarg.Take(a, cmd, keyarg.Several)
}

func compoundingOperation(pubkey string) wire.StakeOperation {
	return wire.StakeOperation{Kind: wire.StakeOperationKindConsolidation, Pubkey: pubkey, Target: pubkey}
}

func (f *compoundFlags) runCompound(cmd *cobra.Command, a *kit.App, keys []string) error {
	switch {
	case len(keys) == 0 && f.pool == "":
		return kit.Usagef("deposits compound needs a public key or --pool, got none")
	case f.maxFeeGwei < 1 || f.maxFeeGwei > highestRequestFeeGwei:
		return kit.Usagef("--%s %d: expected 1 to %d", flagMaxRequestFee, f.maxFeeGwei, highestRequestFeeGwei)
	}
	c, err := f.Open(cmd, a)
	if err != nil {
		return err
	}
	defer c.Close()
	if len(keys) == 1 && f.pool == "" && !f.dryRun {
		return f.run(cmd, c, compoundingOperation(keys[0]))
	}
	r := &compoundRun{compoundFlags: f, cmd: cmd, client: c, meter: a.Meter(cmd.ErrOrStderr(), f.Quiet)}
	defer r.meter.Close()
	return r.convert(keys)
}

// compoundRun converts many validators to compounding credentials (0x02). It stores no state
// between runs. The cluster records each request as a stake change, so a later run sees what was
// sent. The ID of a change is derived from the request, which keeps two runs from sending it twice.
type compoundRun struct {
	*compoundFlags

	cmd    *cobra.Command
	client *client.Client
	meter  *kit.Meter
	plan   []*conversion
}

// compoundReport is the JSON output, unless transactions are printed.
type compoundReport struct {
	DryRun     bool          `json:"dryRun"`
	Validators []*conversion `json:"validators"`
}

func (r *compoundRun) convert(keys []string) error {
	ctx, cancel := r.Limit(r.cmd.Context())
	defer cancel()
	if err := r.makePlan(ctx, keys); err != nil {
		return fmt.Errorf("%w; nothing new was sent", err)
	}
	r.meter.Close()
	keycheck.WarnOfValidators(r.cmd, kit.Each(r.plan, func(c *conversion) []string { return c.preview.Warnings }))
	kit.SetResult(r.cmd, compoundReport{r.dryRun, r.plan})
	if r.dryRun {
		return r.showPlan()
	}
	r.meter.Say(r.summary())
	if err := r.confirm(); err != nil {
		return err
	}
	// Print the transactions for owners' wallets first, so that a long wait for the fee does not
	// delay them.
	if err := r.printCalls(); err != nil {
		return err
	}
	ctx, cancel = r.Limit(r.cmd.Context())
	defer cancel()
	if err := r.sendAll(ctx); err != nil {
		return fmt.Errorf("%w; %s; repeat the command to continue: it sends nothing twice", err, r.summary())
	}
	r.meter.Close()
	r.meter.Say(r.summary())
	return r.checkAllConverted()
}

func (r *compoundRun) confirm() error {
	count := len(r.withOutcome(outcomeSend))
	if r.yes || count == 0 {
		return nil
	}
	object := format.Plural(count, "validator") + " to compounding"
	if err := kit.ConfirmByWord(r.cmd, "This cannot be undone.", "convert", object); err != nil {
		return fmt.Errorf("%w: nothing was sent", err)
	}
	return nil
}

func (r *compoundRun) showPlan() error {
	g := kit.NewGrid(r.cmd.OutOrStdout())
	g.Header("PUBLIC KEY", "ACTION", "DETAIL")
	for _, c := range r.plan {
		g.Row(c.Pubkey, c.Outcome, c.Detail)
	}
	if err := g.Flush(); err != nil {
		return err
	}
	g.Note("%s; nothing was sent (--dry-run)", r.summary())
	return nil
}

// checkAllConverted returns an error if a validator will not become compounding through this run,
// so that scripts do not assume success.
func (r *compoundRun) checkAllConverted() error {
	const maxNamed = 10
	var unconverted []error
	if printed := r.withOutcome(outcomePrint); len(printed) > 0 && !r.print {
		unconverted = append(unconverted, fmt.Errorf("nothing was sent for %s, because the funding account is not "+
			"the withdrawal address: send each printed transaction from the address in its \"from\" field",
			format.Plural(len(printed), "validator")))
	}
	refused := r.withOutcome(outcomeRefused)
	for _, c := range refused[:min(len(refused), maxNamed)] {
		unconverted = append(unconverted, fmt.Errorf("key %s: %s", c.Pubkey, c.Detail))
	}
	if more := len(refused) - maxNamed; more > 0 {
		unconverted = append(unconverted, fmt.Errorf("%d more cannot be converted: --dry-run lists them", more))
	}
	return errors.Join(unconverted...)
}

// printCalls prints the transactions that owners must send from their wallets. Each request raises
// the contract's fee, so printCalls warns if the fee would outgrow the value that the transactions
// offer.
func (r *compoundRun) printCalls() error {
	calls := r.withOutcome(outcomePrint)
	for _, c := range calls {
		if err := kit.PrintJSONLine(r.cmd, c.preview.Transaction); err != nil {
			return err
		}
	}
	if len(calls) == 0 {
		return nil
	}
	p := calls[0].preview
	covered := int(feeGrowth * math.Log(float64(max(1, offeredWei(p)))/float64(max(1, p.RequestFeeWei))))
	if len(calls) > covered {
		kit.Warn(r.cmd, fmt.Sprintf("the value in the printed transactions covers the fee for only about %s in a "+
			"row, and later requests revert: send the rest at one per block, or repeat the command once the "+
			"first requests are on the chain",
			format.Plural(covered, "request")))
	}
	return nil
}
