package keys

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/keyarg"
	"github.com/keysteward/keysteward/client/cli/internal/keycheck"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

type eraseFlags struct {
	kit.Connection

	yes, opened bool
}

// notErased has the copies of a secret that an erasure cannot reach.
var notErased = []string{
	"older backups keep the encrypted secrets, and restoring one into a new cluster brings them back: " +
		"take a new backup, then delete the older ones",
	"old log entries and snapshots on the disks of running nodes keep the encrypted secrets for up to three weeks",
	"stopped nodes, volume snapshots, and the folders before-recovery-* and damaged-snapshot-* in a data folder " +
		"keep the encrypted secrets until you delete them",
	"keystores that pods or exports have received are outside the cluster",
	"a key that is derived from the cluster's mnemonic can be derived again, even if it was imported",
}

const eraseHelp = `Erase the secrets of imported keys from the cluster. The public key, its signing history and
its events are kept. Imported post-quantum keys are erased too, even if the validator's BLS
key is derived from the mnemonic.

Use this command when the cluster must no longer hold a secret. Each key must be exported,
or be retired with its stake withdrawn. A key is refused while its exit is pending.

WARNING: this cannot be undone, not even by a restore over this cluster. Without a keystore,
the validator can neither attest nor sign an exit, and loses stake. A key counts as exported
even if its export failed.

Steps:
 1. Open each exported keystore with its password, as with keysteward keys check. With that
    keystore, the key can still return through keysteward keys import.
 2. Run this command, with --keystores-opened for exported keys. It erases all keys or none,
    and is safe to repeat.
 3. Take a new backup, then delete the older ones.

The command cannot erase:
  - keys that are derived from the cluster's mnemonic;
  - older backups, and copies of data folders;
  - old log entries and snapshots, which leave the nodes' disks within three weeks.

`

func eraseCommand(a *kit.App) *cobra.Command {
	f := &eraseFlags{}
	cmd := &cobra.Command{
		Use:     "erase PUBLICKEY…",
		Short:   "Erase the secrets of imported keys that were exported or withdrawn",
		Long:    eraseHelp + kit.ExitHelp,
		Example: "  keysteward keys erase index:1234 --keystores-opened",
		RunE:    f.With(a, f.run),
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	flags := cmd.Flags()
	flags.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	flags.BoolVar(&f.opened, "keystores-opened", false,
		"confirm that you have opened each key's most recently exported keystore with its password")
	return keyarg.Take(a, cmd, keyarg.Several)
}

func (f *eraseFlags) run(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
	if len(args) < 1 || len(args) > client.MaxErasedKeys {
		return kit.Usagef("keys erase needs 1 to %d public keys, got %d", client.MaxErasedKeys, len(args))
	}
	pubkeys, err := keyarg.PublicKeys(args)
	if err != nil {
		return err
	}
	openedExports, err := f.confirm(ctx, cmd, c, pubkeys)
	if err != nil {
		return fmt.Errorf("%w; nothing was erased", err)
	}
	erased, err := c.EraseKeys(ctx, pubkeys, openedExports)
	if err != nil {
		return explainFailedErasure(err)
	}
	f.Done(cmd, kit.Fields{"erased": erased, "notErased": notErased}, "%s erased", format.Plural(len(erased), "key"))
	for _, remains := range notErased {
		fmt.Fprintln(cmd.ErrOrStderr(), "not erased: "+remains)
	}
	return nil
}

// confirm shows the keys and asks the operator. It returns the IDs of the exports whose keystores
// she has opened. They are read before the question, so her answer covers no later export.
func (f *eraseFlags) confirm(
	ctx context.Context, cmd *cobra.Command, c *client.Client, pubkeys []validator.PublicKey,
) (openedExports []string, _ error) {
	keys, err := c.KeysOf(ctx, pubkeys)
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		if f.opened && key.RetiredReason == "exported" && !slices.Contains(openedExports, key.RetiredDetail) {
			openedExports = append(openedExports, key.RetiredDetail)
		}
	}
	if !f.yes {
		printKeysToErase(cmd, keys)
	}
	if err := f.checkConditions(ctx, cmd, c, pubkeys); err != nil {
		return nil, err
	}
	if f.yes {
		return openedExports, nil
	}
	//nolint:contextcheck // The question uses the command's context.
	return openedExports, kit.ConfirmByWord(cmd,
		"The cluster can never sign with these keys or export them again, unless their keystores are imported.",
		"erase", format.Plural(len(keys), "key"))
}

func printKeysToErase(cmd *cobra.Command, keys []wire.Key) {
	g := kit.NewGrid(cmd.ErrOrStderr())
	g.Header("PUBLIC KEY", "STATE", "RETIRED", "VALIDATOR")
	for _, key := range keys {
		g.Row(key.Pubkey, stateOf(key), key.RetiredReason, key.ValidatorStatus)
	}
	_ = g.Flush()
}

// checkConditions prints the warnings. It fails if the operator would be asked a question about an
// erasure that is then refused. Otherwise the erasure itself decides.
func (f *eraseFlags) checkConditions(
	ctx context.Context, cmd *cobra.Command, c *client.Client, pubkeys []validator.PublicKey,
) error {
	findings, err := c.CheckKeys(ctx, wire.KeyCheck{
		Operation: wire.KeyCheckOperationErase,
		Pubkeys:   kit.Each(pubkeys, validator.PublicKey.String),
	})
	if err != nil {
		return keycheck.WarnOfFailure(ctx, cmd, err)
	}
	var refusals []string
	for _, found := range findings {
		switch {
		case found.Decision == wire.KeyFindingDecisionRefuse:
			refusals = append(refusals, found.Text)
		case found.Decision == wire.KeyFindingDecisionForce && !f.opened:
			refusals = append(refusals, found.Text+"; open each keystore, then repeat with --keystores-opened")
		default:
			kit.Warn(cmd, found.Text)
		}
	}
	if len(refusals) > 0 && !f.yes {
		return errors.New(strings.Join(refusals, "; "))
	}
	return nil
}

func explainFailedErasure(err error) error {
	p, answered := errors.AsType[*client.Problem](err)
	// After a 503, the client knows whether any attempt may have taken effect.
	failedMidway := answered && p.Status >= http.StatusInternalServerError && p.Status != http.StatusServiceUnavailable
	if errors.Is(err, client.ErrOutcomeUnknown) || !answered || failedMidway {
		return fmt.Errorf("%w; the keys may be erased already, and repeating the command is safe", err)
	}
	return fmt.Errorf("%w; nothing was erased", err)
}
