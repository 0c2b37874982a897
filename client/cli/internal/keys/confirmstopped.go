package keys

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/keyarg"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

type confirmStoppedFlags struct {
	kit.Connection

	allImported, allAdopted bool
	withoutDeposit          bool
	withoutChainCheck       bool
	// namedBeforeGenesis is true if genesis is still to come and the operator has listed adopted
	// keys explicitly, instead of giving --all-adopted. An adopted key is derived from the seed,
	// and its deposit was found on the chain.
	namedBeforeGenesis bool
}

func confirmStoppedCommand(a *kit.App) *cobra.Command {
	f := &confirmStoppedFlags{}
	cmd := &cobra.Command{
		Use:   "confirm-stopped (PUBLICKEY… | --all-imported | --all-adopted)",
		Short: "Confirm that no other validator uses imported or adopted keys",
		Long: `Confirm that no other validator uses imported or adopted keys, so that pods can get them.

Use this command after an import, or after the cluster has adopted keys: it adopts a key of
its seed when it finds the key's deposit on the chain. Both kinds stay in quarantine until
you confirm them. For the keys of a stopped pod, use keysteward release --confirm-stopped.

WARNING: if another validator still uses a key, the key signs in two places and is slashed.
If other teams share the mnemonic, --all-adopted includes their keys: name your own instead,
such as seed:0-63.

Steps:
 1. Permanently stop the validators that used the keys, and delete their keystores.
 2. Run this command. --all-imported and --all-adopted select the keys that are in
    quarantine at that moment. The confirmation is recorded.
 3. Wait for the end of the quarantine; the command prints the time. It lasts for the
    servers' --rest-after-proof. With a beacon node, the chain must also show no activity of
    the keys for two whole epochs. From Izar on, that no longer shows that they have stopped.
 4. If keysteward status reports that a key still signs, stop its validator and repeat this
    command.

For keys without a deposit, test networks, and confirmations before genesis, see "Keys stay
in quarantine" in the runbook.

` + kit.ExitHelp,
		Example: "  keysteward keys confirm-stopped --keys-file stopped.txt",
	}
	cmd.RunE = f.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
		return f.run(ctx, cmd, a, c, args)
	})
	f.AddTo(cmd, kit.DefaultTimeout)
	cmd.Flags().BoolVar(&f.allImported, "all-imported", false, "confirm all imported keys in quarantine")
	cmd.Flags().BoolVar(&f.allAdopted, "all-adopted", false, "confirm all adopted keys in quarantine")
	cmd.Flags().BoolVar(&f.withoutDeposit, "without-deposit", false,
		"allocate imported keys even if the chain has no deposit for them")
	cmd.Flags().BoolVar(&f.withoutChainCheck, "without-chain-check", false,
		"do not wait until the chain shows that the keys are inactive; a key that still runs elsewhere is then slashed")
	kit.WithoutVariable(cmd, "without-chain-check")
	return keyarg.Take(a, cmd, keyarg.Several)
}

func (f *confirmStoppedFlags) run(
	ctx context.Context, cmd *cobra.Command, a *kit.App, c *client.Client, args []string,
) error {
	if (f.allImported || f.allAdopted) == (len(args) > 0) {
		return kit.Usagef("give public keys, --all-imported or --all-adopted")
	}
	keys, err := f.keys(ctx, c, args)
	if err != nil {
		return err
	}
	if err := f.checkGenesis(ctx, c, keys); err != nil {
		return err
	}
	result := kit.Fields{"confirmed": kit.Each(keys, func(k wire.Key) string { return k.Pubkey })}
	if len(keys) == 0 {
		f.Done(cmd, result, "nothing to do: no matching key is in quarantine")
		return nil
	}
	m := a.Meter(cmd.ErrOrStderr(), f.Quiet)
	defer m.Close()
	done, err := f.confirmAll(ctx, c, keys, func(done int) { m.Show("keys confirmed", done, len(keys)) })
	m.Close()
	if err != nil {
		return fmt.Errorf("confirmed %s of %s: %w", countDone(done, err), format.Plural(len(keys), "key"), err)
	}
	outlook := describeQuarantine(ctx, c, keys, a.Now(), result)
	f.Done(cmd, result, "%s confirmed; %s", format.Plural(len(keys), "key"), outlook)
	if slices.ContainsFunc(keys, func(k wire.Key) bool { return k.AfterIzar }) {
		kit.Warn(cmd, kit.SilenceProvesNothing)
	}
	lacksOwnPause := func(k wire.Key) bool { return k.Pause.Scope != "key" }
	if paused := slices.DeleteFunc(slices.Clone(keys), lacksOwnPause); len(paused) > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(),
			"warning: this does not end the pause of %s, such as %s (%s): see keysteward status for how to end it\n",
			format.Plural(len(paused), "key"), paused[0].Pubkey, paused[0].Pause.Reason)
	}
	for _, key := range keys {
		if key.ActiveEpoch > 0 {
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s signed in epoch %d, after its last confirmation\n",
				key.Pubkey, key.ActiveEpoch)
		}
	}
	waiting := slices.DeleteFunc(keys, func(k wire.Key) bool { return !k.NoDeposit })
	if len(waiting) > 0 && !f.withoutDeposit {
		fmt.Fprintf(cmd.ErrOrStderr(),
			"warning: no deposit found for %s, such as %s: these keys are not allocated until a deposit is found, "+
				"or you repeat the command with --without-deposit\n",
			format.Plural(len(waiting), "key"), waiting[0].Pubkey)
	}
	return nil
}

// checkGenesis refuses --all-adopted before genesis, because the chain cannot show yet which
// adopted keys are run by other teams that share the mnemonic.
func (f *confirmStoppedFlags) checkGenesis(ctx context.Context, c *client.Client, keys []wire.Key) error {
	hasAdopted := slices.ContainsFunc(keys, func(k wire.Key) bool { return !k.Imported && !k.Returned })
	if f.withoutChainCheck || (!hasAdopted && !f.allAdopted) {
		return nil
	}
	overview, err := c.Overview(ctx)
	if err != nil {
		return err
	}
	genesis := overview.Chain.StartsAt
	if f.allAdopted && !genesis.IsZero() {
		return fmt.Errorf("genesis is at %s, so the chain cannot show yet whether other teams run any of the "+
			"adopted keys. A key that signs in two places is slashed: name your own keys as seed:A-B, such "+
			"as seed:0-63. If all keys of the mnemonic are yours, repeat the command with "+
			"--without-chain-check",
			genesis.Format(time.RFC3339))
	}
	f.namedBeforeGenesis = !genesis.IsZero()
	return nil
}

// selects reports whether --all-imported or --all-adopted includes a key.
func (f *confirmStoppedFlags) selects(key wire.Key) bool {
	switch {
	case key.Holder.Pod != "":
		return false
	case key.Imported || key.Returned:
		return f.allImported
	}
	return f.allAdopted && kit.HasFoundDeposit(key)
}

// keys returns the selected keys with their current fencing tokens.
func (f *confirmStoppedFlags) keys(ctx context.Context, c *client.Client, args []string) ([]wire.Key, error) {
	var keys []wire.Key
	if f.allImported || f.allAdopted {
		for key, err := range c.Keys(ctx, wire.KeyStateResting) {
			if err != nil {
				return nil, err
			}
			if f.selects(key) {
				keys = append(keys, key)
			}
		}
		return keys, nil
	}
	wanted, err := keyarg.PublicKeys(args)
	if err != nil {
		return nil, err
	}
	keys, err = c.KeysOf(ctx, wanted)
	for _, key := range keys {
		switch {
		case !key.Imported && !key.Returned && !kit.HasFoundDeposit(key):
			return nil, fmt.Errorf("key %s was neither imported nor adopted", key.Pubkey)
		case key.Holder.Pod != "":
			return nil, fmt.Errorf("key %s is %s and belongs to pod %s: see keysteward release --confirm-stopped",
				key.Pubkey, key.State, kit.HolderOf(key))
		}
	}
	return keys, err
}

// confirmAll returns how many keys it has confirmed, even if it also returns an error.
func (f *confirmStoppedFlags) confirmAll(
	ctx context.Context, c *client.Client, keys []wire.Key, progress func(done int),
) (int, error) {
	stopped := wire.StoppedKeys{
		Keys:              kit.Each(keys, withFence),
		WithoutDeposit:    f.withoutDeposit,
		WithoutChainCheck: f.withoutChainCheck,
		Named:             f.namedBeforeGenesis,
	}
	done := 0
	err := c.ConfirmKeysStopped(ctx, stopped, func(wire.Key) {
		done++
		progress(done)
	})
	return done, err
}

func withFence(key wire.Key) wire.FencedKey {
	return wire.FencedKey{Pubkey: key.Pubkey, Fence: key.Fence}
}
