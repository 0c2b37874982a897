package admin

import (
	"context"
	"errors"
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
		confirmRestoreCommand(a), acceptBackupCommand(a), restoreCachesCommand(a))
	return cmd
}

type restoreConfirmFlags struct {
	kit.Connection

	validatorsStopped, noDeposits, withoutChainCheck bool
	wait, holdDeposits                               bool
	keepFeeRecipients, revertFeeRecipients           bool
	number                                           int64
}

func confirmRestoreCommand(a *kit.App) *cobra.Command {
	f := &restoreConfirmFlags{}
	cmd := &cobra.Command{
		Use:   "confirm [--validators-stopped]",
		Short: "Confirm a restore and resume operation",
		Long: `Confirm a restore and resume operation.

Use this command when keysteward restore status names it as the next step. A
restored cluster does not know what happened after the backup: a pod may hold a
key that the backup lists as free. Until you confirm, no key is allocated, no
deposit is signed, and no logical cloud changes.

WARNING: a key that signs in two places is slashed. The backup can also bring
back deposit orders that you have since canceled or corrected and, in a new
cluster, fee recipients that you have replaced. Never run this command in a
rehearsal, even if it would fail.

Steps:
 1. If this cluster replaces a lost one, stop the lost cluster permanently. A
    cluster without validators then needs only this command, without flags.
 2. Permanently stop every validator with a keystore that keysteward assignments
    does not list for its pod. Pods of the remote signer and of shared pools
    keep running.
 3. Run this command with --validators-stopped, which confirms steps 1 and 2.
    Add --wait to wait for the cluster's own checks. If a pool's fee recipient
    is disputed, the command is refused until you apply the pool, or add
    --keep-fee-recipients or --revert-fee-recipients.
 4. Follow keysteward restore status. The remote signer works again now;
    keystores and exports are unavailable until the servers' --rest-after-proof
    has passed. New deposits and stake changes are held until you run keysteward
    deposits resume.

If the command fails or keeps waiting, see "Restore a backup" in the runbook.

` + kit.ExitHelp,
		Example: "  keysteward restore confirm --validators-stopped --wait",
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
		"wait until the restore can be confirmed; there is no time limit unless --timeout is given on the command "+
			"line")
	kit.WithoutVariable(cmd, "wait")
	cmd.Flags().BoolVar(&f.validatorsStopped, "validators-stopped", false,
		"confirm that no pod uses a keystore of this cluster unless keysteward assignments lists it for that pod "+
			"(required with validators)")
	cmd.Flags().BoolVar(&f.holdDeposits, "hold-deposits", false,
		"fail if the restore is already confirmed and payments have been resumed; a confirmation always holds them")
	cmd.Flags().BoolVar(&f.keepFeeRecipients, "keep-fee-recipients", false,
		"give pools the fee recipients that they had before the restore, instead of the backup's")
	cmd.Flags().BoolVar(&f.revertFeeRecipients, "revert-fee-recipients", false,
		"give pools the backup's fee recipients, for example to undo an attack")
	kit.WithoutVariable(cmd, "revert-fee-recipients")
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
	held := before.Open || len(before.HoldReasons) > 0
	if !before.Unused.Validators {
		result = fmt.Sprintf("restore %d confirmed, and payments are held; next: keysteward restore status",
			before.Number)
	}
	if before.Open && before.AfterIzar {
		kit.Warn(cmd, kit.SilenceProvesNothing)
	}
	namesAnother := f.number != 0 && f.number != before.Number
	switch {
	case before.Number == 0:
		return errors.New("no such restore to confirm: no backup was restored")
	case namesAnother:
		return fmt.Errorf("no such restore to confirm: the last restore has the number %d", before.Number)
	case !before.Open:
		result = fmt.Sprintf("restore %d was already confirmed by %s", before.Number, before.ConfirmedBy)
		if f.keepFeeRecipients || f.revertFeeRecipients {
			kit.Warn(
				cmd,
				"the choice of fee recipients has no effect, because the restore is already confirmed: see keysteward restore status",
			)
		}
		if f.holdDeposits && !held {
			return fmt.Errorf("%s, and payments are not held: see keysteward deposits list", result)
		}
	default:
		confirmation := wire.RestoreWord{
			Number:              before.Number,
			ValidatorsStopped:   true,
			NoDeposits:          f.noDeposits,
			WithoutChainCheck:   f.withoutChainCheck,
			HoldDeposits:        true, // A leader of 0.12.0 holds payments only if it is asked to.
			KeepFeeRecipients:   f.keepFeeRecipients,
			RevertFeeRecipients: f.revertFeeRecipients,
		}
		if err := f.confirm(ctx, cmd, a, c, confirmation); err != nil {
			return err
		}
	}
	f.Done(cmd, kit.Fields{"confirmed": before.Number, "depositsHeld": held}, "%s", result)
	return nil
}

func (f *restoreConfirmFlags) restoreToConfirm(ctx context.Context, c *client.Client) (wire.Restore, error) {
	if f.keepFeeRecipients && f.revertFeeRecipients {
		return wire.Restore{}, kit.Usagef("--keep-fee-recipients and --revert-fee-recipients cannot be combined")
	}
	r, err := c.Restore(ctx)
	if err == nil && !f.validatorsStopped && !r.Unused.Validators {
		return r, kit.Usagef("--validators-stopped is required: it confirms that no pod uses a keystore " +
			"of this cluster unless keysteward assignments lists it for that pod")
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
		Long: `Reactivate tokens suspended by a restore, by name or ID from keysteward tokens
list. They are suspended because they may have been revoked after the backup:
revoke any token that should no longer work. --all skips tokens that are known
to have been revoked. Tokens of the servers' --token-hashes, certificates and
pod tokens are not affected.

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
					"skipped token %s (%s, role %s), which was revoked after the backup: to reactivate it, give its ID",
					t.ID, t.Name, t.Role))
			default:
				ids = append(ids, t.ID)
			}
		}
	}
	confirmed := &wire.TokenList{Tokens: []wire.Token{}}
	kit.SetResult(cmd, confirmed)
	if len(ids) == 0 && !f.Quiet {
		fmt.Fprintln(cmd.OutOrStdout(), "nothing to do: no valid token is suspended")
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
