package cli

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

var (
	keyStates = []string{
		string(wire.KeyStateGenerated), string(wire.KeyStateDepositing), string(wire.KeyStateFree),
		string(wire.KeyStateHeld), string(wire.KeyStateResting), string(wire.KeyStateRetired),
	}
	depositStates = []string{
		string(wire.DepositStatePlanned), string(wire.DepositStateSigned), string(wire.DepositStateSent),
		string(wire.DepositStateMined), string(wire.DepositStateFinal),
	}
)

func (a *app) assignmentsCommand() *cobra.Command {
	l := &listing{}
	consistency := string(wire.ConsistencyStale)
	cmd := l.list(a, "assignments", "List the public keys that each pod holds", noArguments,
		func(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
			if !wire.Consistency(consistency).Valid() {
				return usagef("--consistency %q: choose one of stale, linearizable", consistency)
			}
			list, err := c.Assignments(ctx, wire.Consistency(consistency))
			if err != nil {
				return err
			}
			list.Assignments = slices.DeleteFunc(list.Assignments, func(a wire.Allocation) bool {
				return !l.hasPod(a.Namespace, a.Pod) || !l.hasState(string(a.State))
			})
			return l.print(cmd.OutOrStdout(), list, func(g *grid) { assignmentsTable(g, list) })
		})
	cmd.Flags().StringVar(&consistency, "consistency", consistency, "stale (any node, the age is shown) or linearizable (leader)")
	complete(cmd, "consistency", string(wire.ConsistencyStale), string(wire.ConsistencyLinearizable))
	return l.byState(l.byPod(cmd), []string{string(wire.AllocationStateHeld), string(wire.AllocationStateResting)})
}

// assignmentsTable has the column SIGNER only if a pod uses the remote signer.
func assignmentsTable(g *grid, list wire.Assignments) {
	header := []any{"NAMESPACE", "POD", "UID", "STATE", "FENCE", "PUBLIC KEY"}
	if slices.ContainsFunc(list.Assignments, func(a wire.Allocation) bool { return a.RemoteSigner }) {
		header = append(header, "SIGNER")
	}
	g.header(header...)
	g.nameCells = 2
	keys := 0
	for _, a := range list.Assignments {
		signer := "keystore"
		if a.RemoteSigner {
			signer = "remote"
		}
		for _, key := range a.Keys {
			g.row([]any{a.Namespace, a.Pod, a.PodUID, a.State, a.Fence, key, signer}[:len(header)]...)
		}
		keys += len(a.Keys)
	}
	g.note("%s of %s, at index %d, %d ms old", plural(keys, "key"), plural(len(list.Assignments), "pod"), list.AppliedIndex, list.AgeMs)
}

func (a *app) keysCommand() *cobra.Command {
	list, show := &listing{}, &listing{}
	return group("keys", "Manage validator keys",
		list.byState(list.byPod(list.list(a, "list", "List keys", noArguments, list.keys)), keyStates),
		a.takeKeys(show.command(a, "show PUBLICKEY", "Show a key and its pod; its first digits are enough", nil, show.key), shownKey),
		a.importCommand(), a.exportKeysCommand(), a.confirmStoppedCommand(), a.retireCommand(), a.exitValidatorCommand(), a.checkKeysCommand(), a.historyCommand())
}

func (l *listing) keys(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
	all := wire.KeyPage{Keys: []wire.Key{}}
	err := pages(func(cursor string) (string, error) {
		page, err := c.KeyPage(ctx, wire.KeyState(l.state), cursor)
		page.Keys = slices.DeleteFunc(page.Keys, func(key wire.Key) bool { return !l.hasKey(key) })
		all.Keys, all.Counts = append(all.Keys, page.Keys...), page.Counts
		return page.NextCursor, err
	})
	if err != nil {
		return err
	}
	return l.print(cmd.OutOrStdout(), all, func(g *grid) {
		g.header("PUBLIC KEY", "STATE", "INDEX", "FENCE", "HOLDER", "VALIDATOR")
		for _, key := range all.Keys {
			g.row(key.Pubkey, stateOf(key), index(key), key.Fence, holder(key), key.ValidatorStatus)
		}
		g.note("%s; total: %s", plural(len(all.Keys), "key"), counts(all.Counts, keyStates))
	})
}

func (l *listing) key(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
	pubkey, err := validator.ParsePublicKey(args[0])
	if err != nil {
		return err
	}
	key, err := c.Key(ctx, pubkey)
	if err != nil {
		return err
	}
	return l.print(cmd.OutOrStdout(), key, func(g *grid) {
		g.row("public key", key.Pubkey)
		g.row("state", key.State)
		g.row("path", key.Path)
		g.row("fence", key.Fence)
		g.row("holder", holder(key))
		g.row("reserved by", key.ReservedBy)
		if s := key.Adopted; isAdopted(key) {
			where := "transaction " + s.TxHash
			if strings.Trim(s.TxHash, "0x") == "" {
				where = "the beacon state"
			}
			g.row("adopted", fmt.Sprintf("%d gwei in %s, block %d, before this cluster had the seed", s.AmountGwei, where, s.BlockNumber))
			g.row("withdrawal credentials", s.WithdrawalCredentials)
			g.row("quarantined until", strings.TrimPrefix(key.RestsUntil, "until "))
		}
		if key.NoDeposit {
			g.row("deposit", "none found on the chain")
		}
		if key.Imported || key.Returned && !isAdopted(key) {
			g.row("imported", "yes")
			g.row("quarantined until", strings.TrimPrefix(key.RestsUntil, "until "))
		}
		if key.RetiredReason != "" {
			g.row("retired", retirement(key.RetiredReason, key.RetiredDetail))
		}
		if key.ValidatorIndex != nil {
			g.row("validator", fmt.Sprintf("%s, index %d", key.ValidatorStatus, *key.ValidatorIndex))
			g.row("effective balance in gwei", key.EffectiveBalanceGwei)
		}
	})
}

func isAdopted(key wire.Key) bool { return key.Adopted != wire.Stake{} }

// stateOf returns the key's state, and its origin unless it was generated from the seed.
func stateOf(key wire.Key) string {
	switch {
	case key.NoDeposit:
		return string(key.State) + " (imported, no deposit)"
	case key.Imported, key.Returned:
		return string(key.State) + " (imported)"
	case isAdopted(key):
		return string(key.State) + " (adopted)"
	}
	return string(key.State)
}

// index is the key's index in the seed; an imported key has none.
func index(key wire.Key) string {
	if key.Imported {
		return ""
	}
	return strconv.FormatInt(key.Index, 10)
}

func holder(key wire.Key) string {
	if key.Holder.Pod == "" {
		return ""
	}
	return key.Holder.Namespace + "/" + key.Holder.Pod
}

func (a *app) depositsCommand() *cobra.Command {
	list, show := &listing{}, &listing{}
	return group("deposits", "List and verify deposits",
		list.byState(list.byPod(list.list(a, "list", "List deposits, their cost, and what they wait for", noArguments, list.deposits)), depositStates),
		a.takeKeys(show.command(a, "show PUBLICKEY", "Show the deposit for a key", nil, show.deposit), shownKey),
		a.exportCommand(), a.verifyCommand(), a.resumeCommand(),
		a.topUpCommand(), a.withdrawCommand(), a.consolidateCommand(), a.compoundCommand(), a.stakeChangesCommand())
}

func (l *listing) deposits(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
	all := wire.DepositPage{Deposits: []wire.Deposit{}}
	err := pages(func(cursor string) (string, error) {
		page, err := c.DepositPage(ctx, wire.DepositState(l.state), cursor)
		all.Deposits, all.Counts, all.Waiting = append(all.Deposits, page.Deposits...), page.Counts, page.Waiting
		all.Funds, all.Pace, all.Spares = page.Funds, page.Pace, page.Spares
		return page.NextCursor, err
	})
	if err != nil {
		return err
	}
	if all.Deposits, err = l.depositsOfPods(ctx, c, all.Deposits); err != nil {
		return err
	}
	watchFor(cmd.OutOrStdout(), all.Waiting.Code)
	return l.print(cmd.OutOrStdout(), all, func(g *grid) {
		g.header("PUBLIC KEY", "STATE", "GWEI", "NONCE", "BLOCK", "TRANSACTION")
		for _, d := range all.Deposits {
			g.row(d.Pubkey, d.State, number(d.AmountGwei), nonce(d), number(d.BlockNumber), d.TxHash)
		}
		g.note("%s; total: %s", plural(len(all.Deposits), "deposit"), counts(all.Counts, depositStates))
		if all.Waiting.Code != "" {
			g.note("waiting: %s (%s)", all.Waiting.Detail, all.Waiting.Code)
		}
		g.funds(all.Funds)
		g.pace(all.Pace)
		g.spares(all.Spares)
	})
}

// depositsOfPods applies --namespace and --pod, by the keys.
func (l *listing) depositsOfPods(ctx context.Context, c *client.Client, all []wire.Deposit) ([]wire.Deposit, error) {
	if l.onlyNamespace == "" && l.onlyPod == "" {
		return all, nil
	}
	selected := make(map[string]bool)
	for key, err := range c.Keys(ctx, "") {
		if err != nil {
			return nil, err
		}
		selected[key.Pubkey] = l.hasKey(key)
	}
	return slices.DeleteFunc(all, func(d wire.Deposit) bool { return !selected[d.Pubkey] }), nil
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
	return l.print(cmd.OutOrStdout(), d, func(g *grid) {
		g.row("public key", d.Pubkey)
		g.row("state", d.State)
		g.row("amount in gwei", number(d.AmountGwei))
		g.row("withdrawal credentials", d.WithdrawalCredentials)
		g.row("chain", number(d.ChainID))
		g.row("account", d.Account)
		g.row("block", strings.TrimSpace(number(d.BlockNumber)+" "+d.BlockHash))
		for _, attempt := range d.Attempts {
			g.row("attempt", fmt.Sprintf("nonce %d, %s, fee cap %d wei, tip %d wei", attempt.Nonce, attempt.TxHash, attempt.FeeCapWei, attempt.TipWei))
		}
		for _, loss := range d.Losses {
			g.row("lost", fmt.Sprintf("nonce %d, %s: %s", loss.Nonce, loss.TxHash, loss.Reason))
		}
	})
}

// nonce is empty before there is a transaction.
func nonce(d wire.Deposit) string {
	if len(d.Attempts) == 0 && d.TxHash == "" {
		return ""
	}
	return strconv.FormatInt(d.Nonce, 10)
}

// number returns an empty text for 0, which means unknown.
func number(n int64) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatInt(n, 10)
}

// pages calls page with each cursor until there is none.
func pages(page func(cursor string) (next string, err error)) error {
	seen := map[string]bool{"": true}
	for cursor := ""; ; {
		next, err := page(cursor)
		if err != nil || next == "" {
			return err
		}
		if seen[next] {
			return fmt.Errorf("%w: its pages repeat", client.ErrAnswer)
		}
		seen[next], cursor = true, next
	}
}
