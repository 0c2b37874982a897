package stakes

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

type stakeFlags struct {
	kit.Connection

	id               string
	yes, print, wait bool
}

const mainnetChainID = "0x1"

const stakeHelp = `
Repeating the command is safe: it shows the state of the first request and sends nothing
new. To make the same change a second time, give a new --id.

`

// stakeCommand returns a command that takes a public key and changes the stake of that key. The
// callback fill sets the other fields of the operation.
func stakeCommand(a *kit.App, use, short, help string, fill func(*wire.StakeOperation) error) *cobra.Command {
	f := &stakeFlags{}
	cmd := &cobra.Command{
		Use:   use,
		Short: short,
		Long:  short + ".\n" + help + stakeHelp + kit.ExitHelp,
		Args:  kit.OneArgument("public key"),
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		pubkey, err := validator.ParsePublicKey(args[0])
		if err != nil {
			return kit.UsageError(err)
		}
		op := wire.StakeOperation{Pubkey: pubkey.String()}
		if err := fill(&op); err != nil {
			return err
		}
		c, err := f.Open(cmd, a)
		if err != nil {
			return err
		}
		defer c.Close()
		return f.run(cmd, c, op)
	}
	f.addTo(cmd)
	return cmd
}

func (f *stakeFlags) addTo(cmd *cobra.Command) {
	f.AddTo(cmd, 0)
	flags := cmd.Flags()
	flags.StringVar(&f.id, "id", "",
		"ID of this change, which is executed at most once (default: derived from operation, key and amount)")
	flags.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	flags.BoolVar(&f.print, "print", false, "print the transaction for a wallet as JSON, and send nothing")
	flags.BoolVar(&f.wait, "wait", false,
		"wait until the transaction is finalized and, for a withdrawal or consolidation request, until the beacon "+
			"chain has accepted or ignored it")
}

// defaultChangeID derives the ID of a change from its operation. The result must stay the same in
// all versions, or a repeated command would pay again.
func defaultChangeID(op wire.StakeOperation) string {
	id := fmt.Sprintf("%s-%.14s", op.Kind, op.Pubkey)
	if op.AmountGwei > 0 {
		id += "-" + kit.GweiAsETH(op.AmountGwei)
	}
	if op.Target != "" {
		id += fmt.Sprintf("-%.14s", op.Target)
	}
	return id
}

func describeOperation(op wire.StakeOperation) (verb, object string) {
	switch {
	case op.Kind == wire.StakeOperationKindTopUp:
		return "add", kit.GweiAsETH(op.AmountGwei) + " ETH to " + op.Pubkey
	case op.Kind == wire.StakeOperationKindWithdrawal:
		return "withdraw", kit.GweiAsETH(op.AmountGwei) + " ETH from " + op.Pubkey
	case op.Kind == wire.StakeOperationKindExit:
		return "exit", op.Pubkey
	case op.Kind == wire.StakeOperationKindPqRequest && op.Target == "":
		return "register", "the post-quantum key of " + op.Pubkey
	case op.Kind == wire.StakeOperationKindPqRequest:
		return "consolidate", op.Pubkey + " into " + op.Target + " at Izar"
	case op.Target == op.Pubkey:
		return "convert", op.Pubkey + " to compounding"
	}
	return "consolidate", op.Pubkey + " into " + op.Target
}

func (f *stakeFlags) run(cmd *cobra.Command, c *client.Client, op wire.StakeOperation) error {
	id := cmp.Or(f.id, defaultChangeID(op))
	ctx, cancel := f.Limit(cmd.Context())
	defer cancel()
	old, err := c.StakeChange(ctx, id)
	if err != nil && !client.IsType(err, client.TypeNotFound) {
		return err
	}
	if old.Operation == op && !wasNeverSigned(old) && !f.print {
		fmt.Fprintf(cmd.ErrOrStderr(),
			"already requested at %s: nothing new is sent; to do it a second time, give a new --id\n",
			old.PlannedAt.Format(time.RFC3339))
		return f.await(ctx, cmd, c, old)
	}
	p, err := c.PreviewStakeChange(ctx, op)
	if err != nil {
		return err
	}
	showStake(cmd, p)
	if op.Kind == wire.StakeOperationKindTopUp && p.Transaction.ChainID == mainnetChainID {
		kit.Warn(cmd, validator.IzarWarning)
	}
	if f.print || !p.ByCluster {
		return f.printTransaction(cmd, p.Transaction)
	}
	return f.request(cmd, c, id, op)
}

// wasNeverSigned reports whether a change has failed without a transaction, so that its ID can be
// used again.
func wasNeverSigned(s wire.StakeChange) bool {
	return s.State == wire.StakeChangeStateFailed && s.TxHash == ""
}

func showStake(cmd *cobra.Command, p wire.StakePreview) {
	w := cmd.ErrOrStderr()
	if p.Status != "" {
		fmt.Fprintf(w, "validator: %s, %s ETH\n", kit.OneLine(p.Status), kit.GweiAsETH(p.BalanceGwei))
	}
	fmt.Fprintln(w, "withdrawal credentials:", kit.OneLine(p.WithdrawalCredentials))
	for _, warning := range p.Warnings {
		fmt.Fprintln(w, "warning:", kit.OneLine(warning))
	}
}

// printTransaction prints the transaction, for the validator's owner to send from a wallet. Unless
// the user asked for this with --print, it also returns an error, so that no script assumes that
// the change was made.
func (f *stakeFlags) printTransaction(cmd *cobra.Command, tx wire.WalletTransaction) error {
	if err := kit.PrintJSONLine(cmd, tx); err != nil || f.print {
		return err
	}
	return fmt.Errorf(
		"nothing was sent, because the funding account is not the withdrawal address: "+
			"send the printed transaction from %s",
		tx.From)
}

// request asks for confirmation and submits the change. --timeout starts again after the
// confirmation.
func (f *stakeFlags) request(cmd *cobra.Command, c *client.Client, id string, op wire.StakeOperation) error {
	if verb, object := describeOperation(op); !f.yes {
		if err := kit.ConfirmByWord(cmd, "This cannot be undone.", verb, object); err != nil {
			return fmt.Errorf("%w: nothing was sent", err)
		}
	}
	ctx, cancel := f.Limit(cmd.Context())
	defer cancel()
	s, err := c.ChangeStake(ctx, id, op)
	if err != nil {
		return err
	}
	return f.await(ctx, cmd, c, s)
}

const stakePoll = 500 * time.Millisecond

// await prints each state that the change goes through. It returns once the change is signed. With
// --wait, it returns once the outcome is known.
func (f *stakeFlags) await(ctx context.Context, cmd *cobra.Command, c *client.Client, s wire.StakeChange) (err error) {
	for id, shown := s.ID, ""; ; {
		kit.SetResult(cmd, s)
		if s.State == wire.StakeChangeStateFailed || s.State == wire.StakeChangeStateUnknown {
			return fmt.Errorf("%s: %s: %s", id, s.State, s.Reason)
		}
		line := fmt.Sprintf("%s: %s %s%s", id, s.State, s.TxHash, beaconChainText(s))
		line = strings.TrimSpace(kit.OneLine(line))
		if line != shown && !f.Quiet {
			fmt.Fprintln(cmd.OutOrStdout(), line)
			shown = line
		}
		farEnough := s.State != wire.StakeChangeStatePlanned && !f.wait
		if isSettled(s) || farEnough {
			return nil
		}
		select {
		case <-ctx.Done():
			state := strings.TrimSuffix(string(s.State)+": "+s.Reason, ": ")
			return fmt.Errorf("%w: still %s: %w; the change with ID %s continues: see keysteward deposits changes",
				client.ErrOutcomeUnknown, state, ctx.Err(), id)
		case <-time.After(stakePoll):
		}
		s, err = c.StakeChange(ctx, id)
		if err != nil {
			return fmt.Errorf("%w: %w; the change with ID %s continues: see keysteward deposits changes",
				client.ErrOutcomeUnknown, err, id)
		}
	}
}

// isSettled reports whether a change is finalized, and no longer waits for the beacon chain.
func isSettled(s wire.StakeChange) bool {
	return s.State == wire.StakeChangeStateFinal && s.BeaconChain != "awaited"
}

// beaconChainText describes whether the beacon chain accepted the request of a finalized change.
func beaconChainText(s wire.StakeChange) string {
	switch {
	case s.State != wire.StakeChangeStateFinal || s.BeaconChain == "":
		return ""
	case s.Reason == "":
		return "; beacon chain: " + s.BeaconChain
	}
	return "; beacon chain: " + s.BeaconChain + ": " + s.Reason
}
