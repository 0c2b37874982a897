package transfer

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/keyarg"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

type confirmChainFlags struct {
	kit.Connection

	pool                string
	all, keystores, yes bool
}

func confirmChainCommand(a *kit.App) *cobra.Command {
	f := &confirmChainFlags{}
	cmd := &cobra.Command{
		Use:   "confirm-chain (PUBLICKEY… | --pool NAME | --all | --keystores)",
		Short: "Let moved or restored keys attest while the chain is not justifying epochs",
		Long: `Confirm that the former signers of keys followed the same chain as the servers' beacon
nodes, so that the keys can attest again.

Use this command when keysteward status reports source-not-justified. After a move or a
restore, the remote signer assumes that a key's former signer voted with the latest possible
source epoch, and refuses attestations with a lower one. Until the chain justifies that
epoch, the key cannot attest. This command lowers the assumed source to the epoch that the
chain has justified.

WARNING: if a former signer voted on another chain, its key can be slashed. After a restore,
the former signers include this cluster's own pods.

Steps:
 1. Find out which beacon nodes the former signers used. Check every key that you will
    confirm: --pool and --all include keys that no pod has yet.
 2. Compare their last head with the chain of the servers' beacon nodes, and with a beacon
    node of another client.
 3. If the chain is the same, run the command that keysteward status suggests. Otherwise
    wait until the chain justifies the epoch that it names.

Use --keystores if the problem is reported for pods with keystores. It makes the
same confirmation for all pods that have or had keystores, with the same risk,
and lowers the source epoch in new files from allocate --slashing-protection.

"Keys wait for the chain" in the runbook explains refusals, skipped keys, and the keys that
need a second confirmation after --keystores.

` + kit.ExitHelp,
		Example: "  keysteward keys history confirm-chain --pool genesis",
		RunE:    func(cmd *cobra.Command, keys []string) error { return f.run(cmd, a, keys) },
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	kit.AddPoolFlag(cmd, &f.pool, "confirm for all keys of this pool")
	cmd.Flags().BoolVar(&f.all, "all", false, "confirm for all keys of the cluster")
	cmd.Flags().BoolVar(&f.keystores, "keystores", false, "confirm for all pods with keystores")
	cmd.Flags().BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	kit.WithoutVariable(cmd, "all")
	kit.WithoutVariable(cmd, "keystores")
	kit.WithoutVariable(cmd, "yes")
	return keyarg.Take(a, cmd, keyarg.Several)
}

func (f *confirmChainFlags) run(cmd *cobra.Command, a *kit.App, keys []string) error {
	requests, err := f.requests(keys)
	if err != nil {
		return err
	}
	c, err := f.Open(cmd, a)
	if err != nil {
		return err
	}
	defer c.Close()
	// Send all requests as a dry run first. If the servers refuse the confirmation for even one
	// key, no key may be confirmed.
	result, err := confirmChain(cmd.Context(), c, requests, true)
	if err != nil {
		return err
	}
	if result.HighestJustifiedEpoch > 0 {
		kit.Warn(cmd, fmt.Sprintf("a beacon node has reported epoch %d as justified, "+
			"but the chain has justified only epoch %d: any signer that followed that node has voted on another chain",
			result.HighestJustifiedEpoch, result.JustifiedEpoch))
	}
	if result.Lowered > 0 || (f.keystores && result.HighestJustifiedEpoch > 0) {
		if err := f.ask(cmd, a, result); err != nil {
			return err
		}
		result, err = confirmChain(cmd.Context(), c, requests, false)
	}
	if f.keystores {
		return f.reportKeystores(cmd, result, err)
	}
	return f.reportKeys(cmd, result, err)
}

func (f *confirmChainFlags) reportKeystores(cmd *cobra.Command, result wire.ConfirmedChain, err error) error {
	if err != nil {
		return err
	}
	fields := kit.Fields{"justifiedEpoch": result.JustifiedEpoch, "highestJustifiedEpoch": result.HighestJustifiedEpoch}
	if result.HighestJustifiedEpoch == 0 {
		f.Done(cmd, fields, "nothing to lower: no epoch above %d is recorded as justified", result.JustifiedEpoch)
		return nil
	}
	f.Done(cmd, fields, "the source epoch in new files from allocate --slashing-protection is lowered from epoch "+
		"%d to %d. If keys were imported, adopted or restored, or ran elsewhere, also run confirm-chain with "+
		"their public keys or --pool",
		result.HighestJustifiedEpoch, result.JustifiedEpoch)
	return nil
}

func (f *confirmChainFlags) reportKeys(cmd *cobra.Command, result wire.ConfirmedChain, err error) error {
	if err != nil {
		return fmt.Errorf("%s confirmed before a failure: %w", format.Plural(result.Lowered, "key"), err)
	}
	if result.LeftOut > 0 {
		kit.Warn(cmd, format.Plural(result.LeftOut, "key")+
			" left out: not in use, held by a pod as a keystore, or the former signer is not confirmed to be stopped")
	}
	if result.Lowered+result.Unaffected == 0 {
		return errors.New("no key was confirmed")
	}
	fields := kit.Fields{
		"justifiedEpoch": result.JustifiedEpoch,
		"lowered":        result.Lowered,
		"unaffected":     result.Unaffected,
		"leftOut":        result.LeftOut,
	}
	f.Done(cmd, fields, "%s can now attest with source epoch %d; %d already could",
		format.Plural(result.Lowered, "key"), result.JustifiedEpoch, result.Unaffected)
	return nil
}

func (f *confirmChainFlags) requests(keys []string) (list []wire.ChainConfirmation, _ error) {
	ways := slices.DeleteFunc([]bool{len(keys) > 0, f.pool != "", f.all, f.keystores},
		func(given bool) bool { return !given })
	if len(ways) != 1 {
		return nil, kit.Usagef(
			"keys history confirm-chain needs exactly one of public keys, --pool, --all and --keystores")
	}
	if len(keys) == 0 {
		return []wire.ChainConfirmation{{Pool: f.pool, All: f.all, Keystores: f.keystores}}, nil
	}
	for batch := range slices.Chunk(keys, client.MaxConfirmedKeys) {
		list = append(list, wire.ChainConfirmation{Pubkeys: batch})
	}
	return list, nil
}

func (f *confirmChainFlags) ask(cmd *cobra.Command, a *kit.App, planned wire.ConfirmedChain) error {
	if f.yes {
		return nil
	}
	if !a.ReadsTerminal(cmd.InOrStdin()) {
		return kit.Usagef("cannot ask for confirmation without a terminal: repeat with --yes")
	}
	warning := fmt.Sprintf("The beacon nodes' chain has justified epoch %d, and its head is slot %d.\n"+
		"If a former signer voted on another chain, its key can be slashed.", planned.JustifiedEpoch, planned.HeadSlot)
	covered := format.Plural(planned.Lowered, "key")
	if f.keystores {
		covered = "all pods that have or had keystores"
	}
	return kit.ConfirmByWord(cmd, warning, "confirm", "this chain for "+covered)
}

// confirmChain sends the requests until one fails, and adds up the counts in the answers.
func confirmChain(
	ctx context.Context, c *client.Client, requests []wire.ChainConfirmation, dryRun bool,
) (sum wire.ConfirmedChain, _ error) {
	for _, keys := range requests {
		answer, err := c.ConfirmChain(ctx, keys, dryRun)
		if err != nil {
			return sum, err
		}
		answer.Lowered += sum.Lowered
		answer.Unaffected += sum.Unaffected
		answer.LeftOut += sum.LeftOut
		sum = answer
	}
	return sum, nil
}
