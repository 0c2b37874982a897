package stakes

import (
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/keyarg"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

const ownerHelp = `
Only the validator's withdrawal address can request this. If that is not the cluster's
funding account, the command prints the transaction for the owner's wallet instead.
`

func TopUpCommand(a *kit.App) *cobra.Command {
	var amount string
	cmd := stakeCommand(a, "top-up PUBLICKEY --amount-eth AMOUNT", "Add ETH to the stake of a validator", `
The funding account pays. Only the validator's withdrawal address gets the ETH back. A balance
above 32 ETH earns rewards only if the validator is compounding.
`, func(op *wire.StakeOperation) (err error) {
		op.Kind = wire.StakeOperationKindTopUp
		op.AmountGwei, err = ParseETH(amount)
		return err
	})
	cmd.Example = "  keysteward deposits top-up index:1234 --amount-eth 8 --wait"
	cmd.Flags().StringVar(&amount, "amount-eth", "", "ETH to add, at least 1 (required)")
	return keyarg.Take(a, cmd, keyarg.One)
}

func WithdrawCommand(a *kit.App) *cobra.Command {
	var amount string
	var exit bool
	cmd := stakeCommand(a, "withdraw PUBLICKEY (--amount-eth AMOUNT | --exit)",
		"Withdraw part or all of a validator's stake", `
A compounding validator can withdraw its balance above 32 ETH (EIP-7002). --exit exits any
validator permanently, which cannot be undone: keep the validator running until its key is
retired.
`+ownerHelp, func(op *wire.StakeOperation) (err error) {
			if exit == (amount != "") {
				return kit.Usagef("give either --amount-eth or --exit")
			}
			op.Kind = wire.StakeOperationKindExit
			if !exit {
				op.Kind = wire.StakeOperationKindWithdrawal
				op.AmountGwei, err = ParseETH(amount)
			}
			return err
		})
	cmd.Example = "  keysteward deposits withdraw index:1234 --amount-eth 1.5"
	cmd.Flags().StringVar(&amount, "amount-eth", "", "ETH to withdraw")
	cmd.Flags().BoolVar(&exit, "exit", false, "exit the validator permanently and withdraw everything")
	return keyarg.Take(a, cmd, keyarg.One)
}

func ConsolidateCommand(a *kit.App) *cobra.Command {
	var into string
	cmd := stakeCommand(a, "consolidate PUBLICKEY --into PUBLICKEY", "Move the stake of a validator to another one", `
The first validator exits permanently (EIP-7251): keep it running until its key
is retired. If its pod still requests the same number of keys, the pod then gets
another key, which can cost a deposit. The target must be a compounding
validator of this cluster with the same withdrawal address.
`+ownerHelp, func(op *wire.StakeOperation) error {
		target, err := validator.ParsePublicKey(into)
		if err != nil {
			return kit.Usagef("--into: %w", err)
		}
		if target.String() == op.Pubkey {
			return kit.Usagef(
				"--into names the same key: to convert it to compounding, use keysteward deposits compound")
		}
		op.Target = target.String()
		op.Kind = wire.StakeOperationKindConsolidation
		return nil
	})
	cmd.Example = "  keysteward deposits consolidate index:1234 --into index:5678"
	cmd.Flags().StringVar(&into, "into", "", "public key or index of the validator that gets the stake (required)")
	return keyarg.Take(a, cmd, keyarg.One)
}

func ChangesCommand(a *kit.App) *cobra.Command {
	l := &kit.Listing{}
	cmd := l.List(a, "changes [CHANGE]", "List top-ups, withdrawals and consolidations", kit.OptionalArgument("ID"),
		func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) (err error) {
			all := wire.StakeChangePage{Changes: []wire.StakeChange{}}
			for s, err := range c.StakeChanges(ctx) {
				if err != nil {
					return err
				}
				if l.HasState(string(s.State)) {
					all.Changes = append(all.Changes, s)
				}
			}
			namesOf := func(s wire.StakeChange) []string { return []string{s.ID} }
			all.Changes, err = kit.Named(all.Changes, args, "change", namesOf)
			if err != nil {
				return err
			}
			slices.SortStableFunc(all.Changes, func(a, b wire.StakeChange) int {
				return a.PlannedAt.Compare(b.PlannedAt)
			})
			return l.Print(cmd.OutOrStdout(), all, func(g *kit.Grid) {
				g.Header("ID", "STATE", "PLANNED", "OPERATION", "TRANSACTION", "REASON")
				for _, s := range all.Changes {
					verb, object := describeOperation(s.Operation)
					g.Row(s.ID, s.State, s.PlannedAt.Format(time.RFC3339), verb+" "+object, s.TxHash, s.Reason)
				}
			})
		})
	cmd.Example = "  keysteward deposits changes --state pending"
	return l.ByState(cmd, []string{
		string(wire.StakeChangeStatePlanned), string(wire.StakeChangeStatePending), string(wire.StakeChangeStateFinal),
		string(wire.StakeChangeStateFailed), string(wire.StakeChangeStateUnknown),
	})
}

// ethAmount matches an amount of ETH. It allows no comma, because 1,000 is one ETH for some users
// and a thousand for others.
var ethAmount = regexp.MustCompile(`^([0-9]{1,4})(?:\.([0-9]{1,9}))?$`)

// ParseETH returns the value of --amount-eth in gwei.
func ParseETH(text string) (int64, error) {
	if m := ethAmount.FindStringSubmatch(text); m != nil {
		digits := m[1] + m[2] + strings.Repeat("0", format.GweiDigits-len(m[2]))
		if gwei, err := strconv.ParseInt(digits, 10, 64); err == nil && gwei > 0 {
			return gwei, nil
		}
	}
	return 0, kit.Usagef("--amount-eth %q: expected ETH above 0 and below 10000, "+
		"with at most 9 digits after a decimal point, such as 8 or 1.5", text)
}
