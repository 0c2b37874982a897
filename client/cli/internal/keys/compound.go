package keys

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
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

func compoundCommand(a *kit.App) *cobra.Command {
	f := &compoundFlags{}
	cmd := &cobra.Command{
		Use:   "compound (PUBLICKEY… | --pool NAME)",
		Short: "Make validators compounding",
		Long: `Make validators compounding. Their credentials change from 0x01 to 0x02 permanently
(EIP-7251). Up to 2,048 ETH then earn rewards, and rewards are no longer withdrawn automatically.

Only a validator's withdrawal address can ask for this. If that is not the cluster's funding
account, the command prints the transaction for the owner's wallet instead, one per line.

The contract's fee rises by 6% with each request beyond one per block. So many validators are
sent a few at a time, and the command waits while the fee is above --max-request-fee-gwei.

Repeating the command is safe, also after an interruption: it sends only what is missing. To
try again after a transaction has failed, give a new --id.

` + kit.ExitHelp,
		Example: `  keysteward deposits compound index:1234
  keysteward deposits compound --pool lido --dry-run`,
	}
	cmd.RunE = func(cmd *cobra.Command, keys []string) error { return f.runCompound(cmd, a, keys) }
	f.addTo(cmd)
	kit.AddPoolFlag(cmd, &f.pool, "take the validators of this pool; with public keys, refuse those of other pools")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "show what would happen to each validator, and send nothing")
	cmd.Flags().Int64Var(&f.maxFeeGwei, flagMaxRequestFee, defaultMaxRequestFeeGwei,
		"with several validators, wait while the contract's fee for a request is above this")
	kit.WithoutVariable(cmd, "dry-run")
	return takeKeys(a, cmd, severalKeys)
}

func compounding(pubkey string) wire.StakeOperation {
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
		return f.run(cmd, c, compounding(keys[0]))
	}
	r := &compoundRun{compoundFlags: f, cmd: cmd, client: c, meter: a.Meter(cmd.ErrOrStderr(), f.Quiet)}
	defer r.meter.Close()
	return r.convert(keys)
}

// compoundRun makes many validators compounding. It keeps nothing of its own between runs: the cluster's stake changes say what
// was sent, and their IDs keep two runs from sending the same request.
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
	warnOfValidators(r.cmd, kit.Each(r.plan, func(c *conversion) []string { return c.preview.Warnings }))
	kit.SetResult(r.cmd, compoundReport{r.dryRun, r.plan})
	if r.dryRun {
		return r.showPlan()
	}
	r.meter.Say(r.summary())
	if err := r.confirm(); err != nil {
		return err
	}
	// The transactions for wallets come first, so that a long wait for the fee does not hold them back.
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
	return r.leftOver()
}

func (r *compoundRun) confirm() error {
	count := len(r.with(outcomeSend))
	if r.yes || count == 0 {
		return nil
	}
	if err := kit.ConfirmByWord(r.cmd, "This cannot be undone.", "convert", format.Plural(count, "validator")+" to compounding"); err != nil {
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

// leftOver returns an error if a validator will not become compounding through this run, so that no script assumes that it does.
func (r *compoundRun) leftOver() error {
	const maxNamed = 10
	var left []error
	if printed := r.with(outcomePrint); len(printed) > 0 && !r.print {
		left = append(left, fmt.Errorf("nothing was sent for %s, because the funding account is not the withdrawal address: "+
			"send each printed transaction from its address \"from\"", format.Plural(len(printed), "validator")))
	}
	refused := r.with(outcomeRefused)
	for _, c := range refused[:min(len(refused), maxNamed)] {
		left = append(left, fmt.Errorf("key %s: %s", c.Pubkey, c.Detail))
	}
	if more := len(refused) - maxNamed; more > 0 {
		left = append(left, fmt.Errorf("%d more cannot be converted: --dry-run lists them", more))
	}
	return errors.Join(left...)
}
