package keys

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/keyarg"
	"github.com/keysteward/keysteward/client/cli/internal/keycheck"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const unretireHelp = `Undo keysteward keys retire, as an admin. The command needs no keystore, and discloses none.
The key returns to quarantine in its pool, as after an import, and keeps its pauses.

Steps:
 1. Read in keysteward keys show why the key was retired.
 2. Run this command. It is safe to repeat, and stops at the first key that is refused.
 3. Permanently stop any other validator that has the key, or it is slashed. Then run
    keysteward keys confirm-stopped.
 4. If a pod had the keystore, the key stays paused until that pod is proven stopped.
    keysteward keys show names the pod.

A key cannot return this way if it was exported or erased, has no final deposit, or if its
validator has exited, was slashed or belongs to another owner.

`

type unretireFlags struct {
	kit.Connection

	// keys has the keys that this run has handled so far.
	keys []wire.Key
}

func unretireCommand(a *kit.App) *cobra.Command {
	f := &unretireFlags{}
	cmd := &cobra.Command{
		Use:     "unretire PUBLICKEY…",
		Short:   "Undo an operator's retirement of keys",
		Long:    unretireHelp + kit.ExitHelp,
		Example: "  keysteward keys unretire index:1234",
		RunE:    f.With(a, f.run),
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	return keyarg.Take(a, cmd, keyarg.Several)
}

func (f *unretireFlags) run(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
	keys, err := keyarg.PublicKeys(args)
	if err != nil {
		return err
	}
	if len(keys) == 0 {
		return kit.Usagef("keys unretire needs a public key, got none")
	}
	// What matters for a key that returns is the same as for an import.
	check := wire.KeyCheck{Operation: wire.KeyCheckOperationImport, Pubkeys: kit.Each(keys, validator.PublicKey.String)}
	if _, err := keycheck.Warn(ctx, cmd, c, check, false); err != nil {
		return fmt.Errorf("%w; nothing was changed", err)
	}
	err = f.unretire(ctx, cmd, c, keys)
	if err != nil && len(keys) > 1 {
		return fmt.Errorf("%s of %d keys done: %w", countDone(len(f.keys), err), len(keys), withListHint(err))
	}
	return err
}

// unretire stops at the first key that is unknown or refused.
func (f *unretireFlags) unretire(
	ctx context.Context, cmd *cobra.Command, c *client.Client, pubkeys []validator.PublicKey,
) error {
	found, lookupErr := c.KeysOf(ctx, pubkeys)
	err := c.UnretireKeys(ctx, kit.Each(found, withFence), func(key wire.Key) {
		f.keys = append(f.keys, key)
		outcome := "is not retired"
		if key.RestsUntil != "" {
			outcome = "is in quarantine " + key.RestsUntil
		}
		f.Done(cmd, kit.Fields{"keys": f.keys}, "%s %s", key.Pubkey, outcome)
	})
	return cmp.Or(err, lookupErr)
}
