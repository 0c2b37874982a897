package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/sleep"
)

func RestoreCommand(a *kit.App) *cobra.Command {
	l := &listing{}
	cmd := restoreFileCommand(a)
	cmd.AddCommand(l.Command(a, "status",
		"Show what a restore waits for, and the next command", kit.NoArguments, l.restoreStatus),
		confirmRestoreCommand(a), acceptBackupCommand(a))
	return cmd
}

type restoreConfirmFlags struct {
	kit.Connection

	validatorsStopped, noDeposits, withoutChainCheck bool
	wait, holdDeposits, keepFeeRecipients            bool
	number                                           int64
}

func confirmRestoreCommand(a *kit.App) *cobra.Command {
	f := &restoreConfirmFlags{}
	cmd := &cobra.Command{
		Use:   "confirm [--validators-stopped]",
		Short: "Confirm a restore and resume operation",
		Long: `Confirm a restore and resume operation. A restored cluster does not know what happened
after the backup: a pod may hold a key that the backup lists as free. Until you confirm,
no key is allocated, no deposit is signed, and no logical cloud changes.

A cluster without validators needs no flag: stop the lost cluster, then confirm.

--validators-stopped confirms that the lost cluster is stopped, and that this cluster's
keystores are in use only in the pods that keysteward assignments lists for them. First stop
all others permanently: a key that signs in two places is slashed. Pods of the remote signer
and of shared pools keep running. Never run this command in a rehearsal, even if it would fail.

The cluster itself finds deposits and nonces that are newer than the backup. Until it has
them, the command fails and reports what is missing. With a beacon node, it also fails until
a whole epoch has shown that free and remote keys sign nowhere else. With
--wait it waits for both instead, but still fails if the chain shows that keys sign.

Afterwards the remote signer works again. Keystores and exports wait for the servers'
--rest-after-proof, and keysteward restore status prints what is left to do.

A backup can bring back orders that you have withdrawn or corrected since. With
--hold-deposits nothing new is paid until keysteward deposits resume. Without it, payments
are held only if the cluster sees such a risk, which it may not after a loss of disks.

A pool whose fee recipient was changed after the backup signs for the backup's again,
unless you give --keep-fee-recipients. keysteward restore status names both addresses.

` + kit.ExitHelp,
		Example: "  keysteward restore confirm --validators-stopped --hold-deposits --wait",
		Args:    kit.NoArguments,
		PreRun: func(cmd *cobra.Command, _ []string) {
			if f.wait && !kit.OnCommandLine(cmd, "timeout") {
				f.Timeout = 0
			}
		},
		RunE: f.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
			return f.run(ctx, cmd, a, c)
		}),
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	cmd.Flags().BoolVar(&f.wait, "wait", false,
		"wait until the restore can be confirmed; only a --timeout on the command line limits that")
	kit.WithoutVariable(cmd, "wait")
	cmd.Flags().BoolVar(&f.validatorsStopped, "validators-stopped", false,
		"confirm that this cluster's keystores are in use "+
			"only in the pods that assignments lists for them (required with validators)")
	cmd.Flags().BoolVar(&f.holdDeposits, "hold-deposits", false,
		"pay nothing new until keysteward deposits resume (recommended)")
	cmd.Flags().BoolVar(&f.keepFeeRecipients, "keep-fee-recipients", false,
		"give pools the fee recipients that they had before the restore, instead of the backup's")
	cmd.Flags().BoolVar(&f.noDeposits, "no-deposits-made", false,
		"confirm that no deposit was ever made for this cluster's seed; for clusters without an execution client")
	cmd.Flags().BoolVar(&f.withoutChainCheck, "without-chain-check", false,
		"do not wait until the beacon chain shows that the keys are inactive; "+
			"a key that still runs elsewhere is then slashed")
	cmd.Flags().Int64Var(&f.number, "number", 0, "confirm only the restore with this number (default: the last one)")
	return cmd
}

func (f *restoreConfirmFlags) run(ctx context.Context, cmd *cobra.Command, a *kit.App, c *client.Client) error {
	before, err := f.restoreToConfirm(ctx, c)
	if err != nil {
		return err
	}
	result := fmt.Sprintf("restore %d confirmed; next: keysteward restore status", before.Number)
	held := len(before.HoldReasons) > 0
	if held || f.holdDeposits {
		result = fmt.Sprintf("restore %d confirmed, and payments are held; next: keysteward restore status",
			before.Number)
	}
	namesAnother := f.number != 0 && f.number != before.Number
	switch {
	case before.Number == 0 || namesAnother:
		return fmt.Errorf("no such restore to confirm: the last one has the number %d", before.Number)
	case !before.Open:
		result = fmt.Sprintf("restore %d was already confirmed by %s", before.Number, before.ConfirmedBy)
		if f.keepFeeRecipients {
			kit.Warn(cmd, "--keep-fee-recipients changes nothing now: see keysteward restore status")
		}
		if f.holdDeposits && !held {
			return fmt.Errorf("%s, and payments are not held: see keysteward deposits list", result)
		}
	default:
		confirmation := wire.RestoreWord{
			Number:            before.Number,
			ValidatorsStopped: true,
			NoDeposits:        f.noDeposits,
			WithoutChainCheck: f.withoutChainCheck,
			HoldDeposits:      f.holdDeposits,
			KeepFeeRecipients: f.keepFeeRecipients,
		}
		if before.FeeRecipientsDiffer && !f.keepFeeRecipients {
			kit.Warn(cmd,
				"pools return to the backup's fee recipients, which were changed since: see keysteward restore status")
		}
		for _, pool := range before.UnorderedFeeRecipients {
			kit.Warn(cmd,
				"pool "+pool+" may sign for a fee recipient that you have replaced: see keysteward restore status")
		}
		if err := f.confirm(ctx, cmd, a, c, confirmation); err != nil {
			return err
		}
	}
	f.Done(cmd, kit.Fields{"confirmed": before.Number, "depositsHeld": held || f.holdDeposits}, "%s", result)
	return nil
}

func (f *restoreConfirmFlags) restoreToConfirm(ctx context.Context, c *client.Client) (wire.Restore, error) {
	r, err := c.Restore(ctx)
	if err == nil && !f.validatorsStopped && !r.Unused.Validators {
		return r, kit.Usagef("--validators-stopped is required: it confirms that this cluster's " +
			"keystores are in use only in the pods that keysteward assignments lists for them")
	}
	return r, err
}

// restorePoll is how often "restore confirm --wait" checks whether the restore can be confirmed.
const restorePoll = time.Second

// confirm confirms the restore. With --wait it polls the restore's status after a refusal, until
// all preconditions are met. It does not simply retry, because each refused attempt would add an
// audit record. The first attempt cannot be skipped: the restore may be waiting for stuck
// transactions, and the attempt allows the cluster to replace them.
func (f *restoreConfirmFlags) confirm(
	ctx context.Context, cmd *cobra.Command, a *kit.App, c *client.Client, confirmation wire.RestoreWord,
) error {
	if err := c.ConfirmRestoreWith(ctx, confirmation); !f.wait || !client.IsType(err, "restore-incomplete") {
		return err
	}
	line := kit.NewWaiting(cmd.ErrOrStderr(), a.Terminal(cmd.ErrOrStderr()), f.Quiet)
	defer line.End()
	for {
		r, err := c.Restore(ctx)
		if err != nil {
			return err
		}
		missing := slices.DeleteFunc(r.Missing, f.waives)
		if len(missing) == 0 {
			break
		}
		// Fail at once if the chain shows that keys still sign: a validator is running, despite
		// --validators-stopped. If the command kept waiting, it could mistake a temporary outage of
		// that validator for a stop, and confirm the restore.
		if i := slices.IndexFunc(missing, func(m wire.RestoreMissing) bool { return m.KeysActive }); i >= 0 {
			return fmt.Errorf("the restore is not confirmed: %s", missing[i].Detail)
		}
		line.Show("waiting: " + missing[0].Detail)
		if err := sleep.For(ctx, restorePoll); err != nil {
			return fmt.Errorf("the restore is not confirmed: %s: %w", missing[0].Detail, err)
		}
	}
	return c.ConfirmRestoreWith(ctx, confirmation)
}

// waives reports whether a flag tells the cluster to skip the unmet precondition m.
func (f *restoreConfirmFlags) waives(m wire.RestoreMissing) bool {
	waivesLiveness := f.withoutChainCheck && m.Code == "liveness"
	waivesSearch := f.noDeposits && m.Code == "seed-search"
	return waivesLiveness || waivesSearch
}

type tokensConfirmFlags struct {
	kit.Connection

	all bool
}

func (f *tokensConfirmFlags) command(a *kit.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "confirm {TOKEN... | --all}",
		Short: "Reactivate tokens suspended by a restore",
		Long: `Reactivate tokens suspended by a restore, by name or ID from keysteward tokens list. They
are suspended because they may have been revoked after the backup: revoke those that
should not work any more. --all skips those that the replaced state knew as revoked.
Tokens of the servers' --token-hashes, certificates and pod tokens are not affected.

` + kit.ExitHelp,
		Example: "  keysteward tokens confirm ci validator-0",
		Args: func(cmd *cobra.Command, args []string) error {
			if (len(args) > 0) == f.all {
				return kit.Usagef("%s needs either token IDs or --all: see keysteward tokens list",
					kit.CommandPath(cmd))
			}
			return nil
		},
		RunE: f.With(a, f.run),
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	cmd.Flags().BoolVar(&f.all, "all", false,
		"reactivate all suspended tokens that have not expired, and are not known to have been revoked")
	return cmd
}

func (f *tokensConfirmFlags) run(ctx context.Context, cmd *cobra.Command, c *client.Client, names []string) error {
	ids, err := tokenIDs(ctx, c, cloudName{}, names)
	if err != nil {
		return err
	}
	if f.all {
		tokens, err := c.Tokens(ctx)
		if err != nil {
			return err
		}
		for _, t := range tokens {
			switch {
			case !t.Suspended || t.Expired:
			case t.Revoked:
				kit.Warn(cmd, fmt.Sprintf(
					"skipped token %s (%s, role %s), which was revoked after the backup: only its ID confirms it",
					t.ID, t.Name, t.Role))
			default:
				ids = append(ids, t.ID)
			}
		}
	}
	confirmed := &wire.TokenList{Tokens: []wire.Token{}}
	kit.SetResult(cmd, confirmed)
	if len(ids) == 0 && !f.Quiet {
		fmt.Fprintln(cmd.OutOrStdout(), "no token that is still valid is suspended")
	}
	for _, id := range ids {
		t, err := c.ConfirmToken(ctx, id)
		if err != nil {
			return err
		}
		confirmed.Tokens = append(confirmed.Tokens, t)
		state := "is active"
		if t.Expired {
			state = "is confirmed, but has expired: run keysteward tokens extend " + t.ID
		}
		if !f.Quiet {
			fmt.Fprintln(cmd.OutOrStdout(),
				kit.OneLine(fmt.Sprintf("token %s (%s, role %s) %s", t.ID, t.Name, t.Role, state)))
		}
	}
	return nil
}
