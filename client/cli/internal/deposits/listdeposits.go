package deposits

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/keyarg"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/cli/internal/stakes"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

// listing has the flags of "deposits list" and "deposits show".
type listing struct{ kit.Listing }

func Command(a *kit.App) *cobra.Command {
	list := &listing{}
	show := &listing{}
	const listSummary = "List deposits with their cost and status"
	listCommand := list.List(a, "list", listSummary, kit.NoArguments, list.deposits)
	listCommand = list.ByState(list.ByPod(list.ByPool(listCommand)), kit.DepositStates)
	return kit.Group(
		"deposits",
		"List and verify deposits",
		listCommand,
		keyarg.Take(
			a,
			show.Command(a, "show PUBLICKEY", "Show the deposit for a key", nil, show.deposit),
			keyarg.Shown,
		),
		exportCommand(a),
		verifyCommand(a),
		resumeCommand(a),
		stakes.TopUpCommand(
			a,
		),
		stakes.WithdrawCommand(a),
		stakes.ConsolidateCommand(a),
		stakes.CompoundCommand(a),
		stakes.ChangesCommand(a),
	)
}

func (l *listing) deposits(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
	all := wire.DepositPage{Deposits: []wire.Deposit{}}
	err := kit.ForEachPage(func(cursor string) (string, error) {
		page, err := c.Pool(l.OnlyPool).DepositPageOfPods(ctx, l.pods(), wire.DepositState(l.State), cursor)
		all.Deposits = append(all.Deposits, page.Deposits...)
		all.Counts = page.Counts
		all.Waiting = page.Waiting
		all.Funds = page.Funds
		all.Pace = page.Pace
		all.Spares = page.Spares
		return page.NextCursor, err
	})
	if err != nil {
		return err
	}
	kit.WatchFor(cmd.OutOrStdout(), all.Waiting.Code)
	return l.Print(cmd.OutOrStdout(), all, func(g *kit.Grid) {
		g.HeaderWithPool("PUBLIC KEY", "STATE", "GWEI", "NONCE", "BLOCK", "TRANSACTION")
		for _, d := range all.Deposits {
			g.Row(d.Pubkey, d.State, kit.BlankIfZero(d.AmountGwei), nonceText(d),
				kit.BlankIfZero(d.BlockNumber), d.TxHash, kit.PoolName(d.Pool))
		}
		g.Note("%s; total: %s", format.Plural(len(all.Deposits), "deposit"), kit.Counts(all.Counts, kit.DepositStates))
		if all.Waiting.Code != "" {
			g.Note("waiting: %s (%s)", all.Waiting.Detail, all.Waiting.Code)
		}
		printFunds(g, all.Funds)
		printDepositLimits(g, all.Pace)
		printSpareKeys(g, all.Spares)
	})
}

func (l *listing) pods() client.PodFilter {
	return client.PodFilter{Namespace: l.OnlyNamespace, Pod: l.OnlyPod}
}

func (l *listing) deposit(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
	pubkey, err := validator.ParsePublicKey(args[0])
	if err != nil {
		return err
	}
	d, err := c.Deposit(ctx, pubkey)
	if err != nil {
		return err
	}
	return l.Print(cmd.OutOrStdout(), d, func(g *kit.Grid) {
		g.Row("public key", d.Pubkey)
		g.Row("state", d.State)
		g.Row("amount in gwei", kit.BlankIfZero(d.AmountGwei))
		g.Row("withdrawal credentials", d.WithdrawalCredentials)
		g.Row("chain", kit.BlankIfZero(d.ChainID))
		g.Row("account", d.Account)
		g.Row("block", strings.TrimSpace(kit.BlankIfZero(d.BlockNumber)+" "+d.BlockHash))
		for _, attempt := range d.Attempts {
			g.Row("attempt", fmt.Sprintf("nonce %d, %s, fee cap %d wei, tip %d wei",
				attempt.Nonce, attempt.TxHash, attempt.FeeCapWei, attempt.TipWei))
		}
		for _, loss := range d.Losses {
			g.Row("lost", fmt.Sprintf("nonce %d, %s: %s", loss.Nonce, loss.TxHash, loss.Reason))
		}
	})
}

// nonceText returns the nonce of a deposit as text. It is empty if the deposit has no transaction
// yet.
func nonceText(d wire.Deposit) string {
	if len(d.Attempts) == 0 && d.TxHash == "" {
		return ""
	}
	return strconv.FormatInt(d.Nonce, 10)
}
