package keys

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/sleep"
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
	warnOfValidators(r.cmd, kit.Each(r.plan, func(c *conversion) []string { return c.preview.Warnings }))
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
		unconverted = append(unconverted, fmt.Errorf("nothing was sent for %s, because the funding account is "+
			"not the withdrawal address: send each printed transaction from its address \"from\"",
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

// outcome says what a run does with one validator.
type outcome string

const (
	outcomeSend outcome = "send"
	// outcomeSent covers the requests of earlier runs too.
	outcomeSent        outcome = "sent"
	outcomePrint       outcome = "print"
	outcomeCompounding outcome = "already-compounding"
	// outcomeLeftOut is for a key of --pool that is retired, is exiting or has no deposit.
	outcomeLeftOut outcome = "left-out"
	outcomeRefused outcome = "refused"
)

var outcomeTexts = []struct {
	outcome outcome
	text    string
}{
	{outcomeSend, "to send"},
	{outcomeSent, "sent"},
	{outcomePrint, "for the owner's wallet"},
	{outcomeCompounding, "already compounding"},
	{outcomeLeftOut, "left out (retired, exiting or unpaid)"},
	{outcomeRefused, "not possible"},
}

// conversion is the plan for one validator, and later its result.
type conversion struct {
	Pubkey  string  `json:"pubkey"`
	Outcome outcome `json:"outcome"`
	// ID identifies the stake change.
	ID     string `json:"id,omitempty"`
	Detail string `json:"detail,omitempty"`

	change  wire.StakeChange
	preview wire.StakePreview
}

func (c *conversion) refuse(format string, args ...any) {
	c.Outcome = outcomeRefused
	c.Detail = fmt.Sprintf(format, args...)
}

func (r *compoundRun) withOutcome(o outcome) []*conversion {
	return slices.DeleteFunc(slices.Clone(r.plan), func(c *conversion) bool { return c.Outcome != o })
}

func (r *compoundRun) summary() string {
	var parts []string
	for _, o := range outcomeTexts {
		if n := len(r.withOutcome(o.outcome)); n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, o.text))
		}
	}
	return format.Plural(len(r.plan), "validator") + ": " + strings.Join(parts, ", ")
}

func (r *compoundRun) makePlan(ctx context.Context, named []string) error {
	keys, err := r.selectKeys(ctx, named)
	if err != nil {
		return err
	}
	earlier := make(map[string][]wire.StakeChange)
	for s, err := range r.client.StakeChanges(ctx) {
		if err != nil {
			return err
		}
		if s.Operation == compoundingOperation(s.Operation.Pubkey) && !wasNeverSigned(s) {
			earlier[s.Operation.Pubkey] = append(earlier[s.Operation.Pubkey], s)
		}
	}
	for i, key := range keys {
		c := &conversion{Pubkey: key.Pubkey}
		r.plan = append(r.plan, c)
		switch {
		case kindOfCredentials(key) == kindCompounding:
			c.Outcome = outcomeCompounding
		case len(named) == 0 && !canHaveDuties(key):
			c.Outcome = outcomeLeftOut
		default:
			if err := r.planOne(ctx, c, earlier[key.Pubkey]); err != nil {
				return err
			}
		}
		r.meter.Show("validators checked", i+1, len(keys))
	}
	return nil
}

func canHaveDuties(key wire.Key) bool {
	inUse := []wire.KeyState{wire.KeyStateFree, wire.KeyStateHeld, wire.KeyStateShared, wire.KeyStateResting}
	return slices.Contains(inUse, key.State) && !isExiting(key.ValidatorStatus)
}

// selectKeys returns the named keys, or all keys of the pool if none is named.
func (r *compoundRun) selectKeys(ctx context.Context, named []string) (keys []wire.Key, _ error) {
	byPubkey := make(map[string]wire.Key)
	for key, err := range r.client.Pool(r.pool).Keys(ctx, "") {
		if err != nil {
			return nil, err
		}
		byPubkey[key.Pubkey] = key
		if len(named) == 0 {
			keys = append(keys, key)
		}
	}
	for _, pubkey := range named {
		key, exists := byPubkey[pubkey]
		if !exists && r.pool != "" {
			return nil, fmt.Errorf("key %s is not in pool %s", pubkey, r.pool)
		}
		if !exists {
			return nil, fmt.Errorf("key %s does not exist", pubkey)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("pool %s has no keys", r.pool)
	}
	return keys, nil
}

// planOne decides what to do with one validator. If an earlier request may still succeed, no new
// request is sent, whatever its ID. A new --id therefore repeats only the requests that have
// failed.
func (r *compoundRun) planOne(ctx context.Context, c *conversion, earlier []wire.StakeChange) error {
	if i := slices.IndexFunc(earlier, maySucceed); i >= 0 {
		c.updateOutcome(earlier[i])
		return nil
	}
	id := strings.TrimSuffix(defaultChangeID(compoundingOperation(c.Pubkey))+"-"+r.id, "-")
	if i := slices.IndexFunc(earlier, func(s wire.StakeChange) bool { return s.ID == id }); i >= 0 && !r.print {
		c.updateOutcome(earlier[i])
		return nil
	}
	var err error
	c.preview, err = r.preview(ctx, c.Pubkey)
	switch reason, refused := refusalOf(err); {
	case refused:
		c.refuse("%s", reason)
	case err != nil:
		return err
	case r.print || !c.preview.ByCluster:
		c.Outcome = outcomePrint
		c.Detail = "from " + c.preview.Transaction.From
	default:
		c.Outcome = outcomeSend
		c.ID = id
	}
	return nil
}

func maySucceed(s wire.StakeChange) bool {
	return s.State != wire.StakeChangeStateFailed && s.State != wire.StakeChangeStateUnknown
}

// updateOutcome takes the outcome from the validator's stake change.
func (c *conversion) updateOutcome(s wire.StakeChange) {
	c.change = s
	c.ID = s.ID
	c.Outcome = outcomeSent
	c.Detail = strings.TrimSpace(fmt.Sprintf("%s %s%s", s.State, s.TxHash, beaconChainText(s)))
	if !maySucceed(s) {
		c.refuse("%s: %s: %s; to try again, give a new --id", s.ID, s.State, cmp.Or(s.Reason, "no reason given"))
	}
}

// refusalOf returns the reason if err is a refusal that concerns only one validator, so that the
// other validators can still be converted.
func refusalOf(err error) (reason string, refused bool) {
	p, is := errors.AsType[*client.Problem](err)
	if !is || p.Type != client.TypeWrongState || isFeeTooHigh(err) {
		return "", false
	}
	return p.Detail, true
}

// isFeeTooHigh reports whether the contract's fee is above the servers' own limit.
func isFeeTooHigh(err error) bool {
	p, is := errors.AsType[*client.Problem](err)
	return is && p.Field == "requestFeeWei"
}

const (
	// compoundGroup is how many requests are planned between two checks of the fee. The leader
	// signs requests only as fast as blocks include earlier requests, so the next check sees their
	// effect on the fee.
	compoundGroup = 8
	// feePoll is the time between two checks of a fee that is too high. The fee changes once per
	// block.
	feePoll = 4 * time.Second
	// feeGrowth is the number of queued requests by which the contract's fee grows e-fold
	// (EIP-7251).
	feeGrowth  = 17
	weiPerGwei = 1_000_000_000
)

// sendAll returns when every request is signed, or with --wait when every outcome is known.
func (r *compoundRun) sendAll(ctx context.Context) error {
	isSigned := func(s wire.StakeChange) bool { return s.State != wire.StakeChangeStatePlanned }
	earlier := r.withOutcome(outcomeSent)
	if err := r.awaitEach(ctx, earlier, isSigned, ""); err != nil {
		return err
	}
	toSend := r.withOutcome(outcomeSend)
	done := len(earlier)
	for group := range slices.Chunk(toSend, compoundGroup) {
		r.meter.Show("requests sent", done, len(earlier)+len(toSend))
		if err := r.sendGroup(ctx, group); err != nil {
			return err
		}
		if err := r.awaitEach(ctx, group, isSigned, ""); err != nil {
			return err
		}
		done += len(group)
		r.meter.Show("requests sent", done, len(earlier)+len(toSend))
	}
	if !r.wait {
		return nil
	}
	return r.awaitEach(ctx, r.withOutcome(outcomeSent), isSettled, "requests finalized")
}

func (r *compoundRun) sendGroup(ctx context.Context, group []*conversion) error {
	feeChecked := false
	for _, c := range group {
		var err error
		if !feeChecked {
			err = r.awaitFee(ctx, c.Pubkey)
			feeChecked = err == nil
		}
		var change wire.StakeChange
		if err == nil {
			change, err = r.client.ChangeStake(ctx, c.ID, compoundingOperation(c.Pubkey))
		}
		switch reason, refused := refusalOf(err); {
		case refused:
			c.refuse("%s", reason)
		case err != nil:
			return err
		default:
			c.updateOutcome(change)
		}
	}
	return nil
}

// awaitEach polls the changes that were sent until each has failed or satisfies farEnough. A change
// that fails without a transaction ends the run, because its cause, such as a lack of funds, would
// make the other changes fail too.
func (r *compoundRun) awaitEach(
	ctx context.Context, list []*conversion, farEnough func(wire.StakeChange) bool, progress string,
) error {
	for i, c := range list {
		for polls := 0; c.Outcome == outcomeSent && !farEnough(c.change); polls++ {
			if polls > 0 && sleep.For(ctx, stakePoll) != nil {
				return fmt.Errorf("%w: %s is still %s: %w", client.ErrOutcomeUnknown, c.ID, c.change.State, ctx.Err())
			}
			change, err := r.client.StakeChange(ctx, c.ID)
			if err != nil {
				return fmt.Errorf("%w: %s continues: %w", client.ErrOutcomeUnknown, c.ID, err)
			}
			c.updateOutcome(change)
		}
		if wasNeverSigned(c.change) {
			c.refuse("%s", c.change.Reason)
			return fmt.Errorf("%s: %s", c.ID, c.change.Reason)
		}
		if progress != "" {
			r.meter.Show(progress, i+1, len(list))
		}
	}
	return nil
}

// preview asks the servers whether a validator can be converted. Except in a dry run, it waits
// while the servers refuse because the contract's fee is too high.
func (r *compoundRun) preview(ctx context.Context, pubkey string) (wire.StakePreview, error) {
	for {
		p, err := r.client.PreviewStakeChange(ctx, compoundingOperation(pubkey))
		if !isFeeTooHigh(err) || r.dryRun {
			return p, err
		}
		if err := r.pauseForFee(ctx); err != nil {
			return p, err
		}
	}
}

// awaitFee waits until the contract's fee is within --max-request-fee-gwei.
func (r *compoundRun) awaitFee(ctx context.Context, pubkey string) error {
	for {
		p, err := r.preview(ctx, pubkey)
		if err != nil {
			return err
		}
		if feeOf(p) <= r.maxFeeGwei*weiPerGwei {
			return nil
		}
		if err := r.pauseForFee(ctx); err != nil {
			return err
		}
	}
}

// feeOf returns the contract's fee in wei. Older servers do not report the fee. Their transaction
// offers at least twice the fee, so half of the offer is an upper bound.
func feeOf(p wire.StakePreview) int64 {
	if p.RequestFeeWei > 0 {
		return p.RequestFeeWei
	}
	return offeredWei(p) / 2
}

func offeredWei(p wire.StakePreview) int64 {
	wei, _ := strconv.ParseInt(p.Transaction.Value, 0, 64)
	return wei
}

func (r *compoundRun) pauseForFee(ctx context.Context) error {
	state := fmt.Sprintf("the contract's fee is above --%s %d", flagMaxRequestFee, r.maxFeeGwei)
	r.meter.Say("waiting: " + state + "; it falls by 6% with each block that has no request")
	if err := sleep.For(ctx, feePoll); err != nil {
		return fmt.Errorf("%s: %w", state, err)
	}
	return nil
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
	covered := int(feeGrowth * math.Log(float64(max(1, offeredWei(p)))/float64(max(1, feeOf(p)))))
	if len(calls) > covered {
		kit.Warn(r.cmd, fmt.Sprintf("the printed value covers the fee of only about %s in a row, "+
			"and later ones revert: send the others at one per block, or "+
			"repeat the command when the chain shows the first", format.Plural(covered, "request")))
	}
	return nil
}
