package keys

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/keyarg"
	"github.com/keysteward/keysteward/client/cli/internal/keycheck"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

type retireFlags struct {
	kit.Connection

	reason string
	force  bool
	// retired has the keys that this run has retired so far.
	retired []wire.Key
}

func retireCommand(a *kit.App) *cobra.Command {
	f := &retireFlags{}
	cmd := &cobra.Command{
		Use:   "retire PUBLICKEY… --reason TEXT",
		Short: "Take a key out of use",
		Long: `Take a key out of use, so that it is not allocated again. If the key was imported, adopted or
paid for, an admin can undo this with keysteward keys unretire.

Use this command for a key that this cluster must not use, such as one that another team
runs. If the servers have a beacon node, keys of exited, slashed and withdrawn validators
are retired automatically.

WARNING: this does not exit the validator. Its stake stays deposited, and shrinks every
epoch while the validator is not running.

Steps:
 1. Unless the validator runs elsewhere, exit it first with keysteward keys exit.
 2. To run the key elsewhere, use keysteward keys export instead.
 3. Run this command with a --reason.

Imported keys and keys in use are retired only with --force:
  - A held key leaves its pod's allocation. The pod signs with it until it is stopped. When
    the pod requests its keys again, the keystore is removed. The cluster pays for no key in
    its place.
  - A quarantined key may still be in use: do not run it elsewhere.
  - The cluster may have the only copy of an imported key. It cannot be exported while it is
    retired.
  - A pending deposit continues. No pod gets its key, so the validator loses stake until you
    exit it.

` + kit.ExitHelp,
		Example: `  keysteward keys retire index:1234 --reason 'the validator has exited'
  keysteward keys retire seed:64-127 --force --reason 'another team runs them'`,
		RunE: f.With(a, f.run),
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	flags := cmd.Flags()
	flags.StringVar(&f.reason, "reason", "", "reason, kept with the key and in the audit log (required)")
	flags.BoolVar(&f.force, "force", false,
		"retire the key even if it is held, quarantined, imported, or has a pending deposit")
	return keyarg.Take(a, cmd, keyarg.Several)
}

func (f *retireFlags) run(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
	if err := kit.RequireFlags(cmd, "reason"); err != nil {
		return err
	}
	if strings.TrimSpace(f.reason) == "" {
		return kit.Usagef("--reason is empty")
	}
	keys, err := keyarg.PublicKeys(args)
	if err != nil {
		return err
	}
	if len(keys) == 0 {
		return kit.Usagef("keys retire needs a public key, got none")
	}
	check := wire.KeyCheck{Operation: wire.KeyCheckOperationRetire, Pubkeys: kit.Each(keys, validator.PublicKey.String)}
	if _, err := keycheck.Warn(ctx, cmd, c, check, f.force); err != nil {
		return fmt.Errorf("%w; nothing was retired", err)
	}
	err = f.retire(ctx, cmd, c, check.Pubkeys)
	if err != nil && len(keys) > 1 {
		return fmt.Errorf("%s of %d keys retired: %w", countDone(len(f.retired), err), len(keys), withListHint(err))
	}
	if err != nil {
		return err
	}
	if slices.ContainsFunc(f.retired, func(key wire.Key) bool { return key.Pool == kit.NoPool }) {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: retired keys still need a pool, and until they have one, "+
			"no named pool gets new deposits: run keysteward keys move --pool default with the same keys")
	}
	return nil
}

func (f *retireFlags) retire(ctx context.Context, cmd *cobra.Command, c *client.Client, pubkeys []string) error {
	err := c.RetireKeys(ctx, wire.Retirements{Pubkeys: pubkeys, Reason: f.reason, Force: f.force}, func(key wire.Key) {
		f.retired = append(f.retired, key)
		f.Done(cmd, kit.Fields{"retired": f.retired}, "%s is retired (%s)",
			key.Pubkey, retirementText(key.RetiredReason, key.RetiredDetail))
	})
	if client.IsType(err, client.TypeKeyInUse) || client.IsType(err, client.TypeOnlyCopy) {
		return fmt.Errorf("%w; see --help for the effects of --force", err)
	}
	return err
}

// retirementText returns one line that says why a key was retired. The line is empty if the key is
// not retired.
func retirementText(reason, detail string) string {
	if detail == "" {
		return reason
	}
	return reason + ": " + detail
}
