package deposits

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// reasonStopped is the reason code of deposits that wait for an operator to run "deposits resume".
// That command has no effect on deposits with any other reason code.
const reasonStopped = "stopped"

// These are the reason codes of waits that only another step of the operator ends.
const (
	reasonBeforeIzar  = "before-izar"
	reasonAdoptedKeys = "adopted-keys"
)

type resumeFlags struct {
	kit.Connection

	app     *kit.App
	account string
}

func resumeCommand(a *kit.App) *cobra.Command {
	f := &resumeFlags{app: a}
	cmd := &cobra.Command{
		Use:   "resume",
		Short: "Resume deposits that were stopped or held",
		Long: `Resume deposits that were stopped or held.

Use this command when keysteward status reports deposits-stopped, and you have
dealt with the cause.

WARNING: resuming lifts every stop of the account, even one whose cause is not
resolved, and a deposit cannot be undone.

Steps:
 1. Read the reasons in keysteward deposits list.
 2. If another party used the funding account, find out who has its key. If the
    key was stolen, do not resume: move the money and give Keysteward another
    account (--funding-keystore).
 3. If the chain runs a fork that is unknown to this version, upgrade, or make
    sure that the fork does not change deposits.
 4. If payments are held after a restore, check in keysteward restore status
    what would be paid. Resuming ends that hold for all accounts.
 5. Run this command.

For other reasons, see "Deposits are stopped" in the runbook.

` + kit.ExitHelp,
		Args: kit.NoArguments,
		RunE: f.With(a, f.run),
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	cmd.Flags().StringVar(&f.account, "account", "", "funding account to resume (default: all stopped accounts)")
	return cmd
}

func (f *resumeFlags) run(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
	if f.account != "" {
		if _, err := validator.ParseAddress(f.account); err != nil {
			return kit.Usagef("--account: %w", err)
		}
	}
	before, err := c.DepositPage(ctx, "", "")
	if err != nil {
		return err
	}
	var lines []string
	resumed := []string{}
	for _, account := range before.Accounts {
		notSelected := f.account != "" && !strings.EqualFold(f.account, account.Address)
		if account.Stop.Reason == "" || notSelected {
			continue
		}
		err := f.resume(ctx, cmd, c, account)
		if err != nil && len(resumed) > 0 {
			return fmt.Errorf("%w; the deposits of %s are resumed", err, strings.Join(resumed, ", "))
		}
		if err != nil {
			return err
		}
		resumed = append(resumed, account.Address)
		lines = append(lines, "deposits resumed; they were stopped because: "+account.Stop.Reason)
	}
	if why := before.Waiting; why.Code != "" && why.Code != reasonStopped {
		outlook := "and will continue automatically"
		if why.Code == reasonBeforeIzar || why.Code == reasonAdoptedKeys {
			outlook = "which resuming does not end"
		}
		lines = append(lines,
			fmt.Sprintf("deposits are waiting for another reason (%s), %s: %s", why.Code, outlook, why.Detail))
	}
	if len(lines) == 0 {
		lines = []string{"deposits were not stopped"}
	}
	kit.SetResult(cmd, kit.Fields{"resumed": resumed})
	if f.Quiet {
		return nil
	}
	for _, line := range lines {
		fmt.Fprintln(cmd.OutOrStdout(), kit.OneLine(line))
	}
	return nil
}

// resume prints why an account's deposits were stopped, and resumes them. If there are several
// reasons and the input is a terminal, it asks for confirmation, because the user may know of only
// one reason.
func (f *resumeFlags) resume(
	ctx context.Context, cmd *cobra.Command, c *client.Client, account wire.FundingAccount,
) error {
	reasons := strings.Split(account.Stop.Reason, "; also: ")
	needsConfirmation := len(reasons) > 1 && f.app.ReadsTerminal(cmd.InOrStdin())
	if needsConfirmation || !f.Quiet {
		for _, reason := range reasons {
			fmt.Fprintln(cmd.ErrOrStderr(), "stopped:", kit.OneLine(reason))
		}
	}
	if needsConfirmation {
		const warning = "Resuming lifts all these stops, even unresolved ones, and a deposit cannot be undone."
		//nolint:contextcheck // The question uses the command's context.
		if kit.ConfirmByWord(cmd, warning, "resume", "deposits") != nil {
			return fmt.Errorf("not confirmed: the deposits of %s stay stopped", account.Address)
		}
	}
	return c.ResumeDeposits(ctx, account)
}
