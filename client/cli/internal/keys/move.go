package keys

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/keyarg"
	"github.com/keysteward/keysteward/client/cli/internal/keycheck"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

type moveFlags struct {
	kit.Connection

	pool string
	yes  bool
}

func moveCommand(a *kit.App) *cobra.Command {
	f := &moveFlags{}
	cmd := &cobra.Command{
		Use:   "move PUBLICKEY… --pool NAME",
		Short: "Move keys to another pool",
		Long: `Move keys to another pool. That pool's pods then get the keys, and its fee
recipient gets their fees. Withdrawal credentials do not change. Keys move in
batches of up to 1,000, and each batch moves completely or not at all. The keys
of one pod are in the same batch, if they fit.

WARNING: a pod that uses the remote signer loses the moved keys, and their
validators miss duties until a pod of the new pool has them. The pod keeps its
keys only if all of them move, and the new pool allows its namespace. A pause of
the former pool no longer covers the moved keys.

Steps:
 1. Run this command. It lists these effects first, and on a terminal asks for
    confirmation. If several pods share a manifest, move the keys of all of
    them.
 2. Right after the move, and not before, set --pool in the manifest of a pod
    that has kept its keys. After a move to a shared pool, stop and release the
    pod instead.

A key cannot be moved if:
  - a pod has or requests it as a keystore;
  - its deposit is being paid;
  - it is offered with withdrawal credentials that differ from the new pool's;
    or
  - its pool has "keystores: false" and the new pool does not.

` + kit.ExitHelp,
		Example: "  keysteward keys list --pool '(none)' -o name | keysteward keys move - --pool acme",
		RunE:    func(cmd *cobra.Command, keys []string) error { return f.run(cmd, a, keys) },
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	kit.AddPoolFlag(cmd, &f.pool, "pool that gets the keys (required)")
	cmd.Flags().BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	return keyarg.Take(a, cmd, keyarg.Several)
}

func (f *moveFlags) run(cmd *cobra.Command, a *kit.App, keys []string) error {
	if len(keys) == 0 {
		return kit.Usagef("keys move needs public keys, got none")
	}
	if err := kit.RequirePool(f.pool); err != nil {
		return err
	}
	c, err := f.Open(cmd, a)
	if err != nil {
		return err
	}
	defer c.Close()
	ctx := cmd.Context()
	batches, err := moveBatches(ctx, c, keys)
	if err == nil {
		err = f.confirm(cmd, a, c, batches)
	}
	if err != nil {
		return fmt.Errorf("0 of %s moved: %w", format.Plural(len(keys), "key"), err)
	}
	moved := 0
	for _, batch := range batches {
		if err := c.Pool(f.pool).MoveKeys(ctx, batch); err != nil {
			return fmt.Errorf("%d of %s moved: %w", moved, format.Plural(len(keys), "key"), err)
		}
		moved += len(batch)
	}
	f.Done(cmd, kit.Fields{"keys": keys, "pool": f.pool}, "%s moved to pool %s", format.Plural(moved, "key"), f.pool)
	return nil
}

// moveBatches divides the keys into requests. It keeps the keys of each pod together, because a pod
// keeps its keys and moves to the new pool with them only if one request moves them all.
func moveBatches(ctx context.Context, c *client.Client, keys []string) ([][]string, error) {
	if len(keys) <= client.MaxMovedKeys {
		return [][]string{keys}, nil
	}
	holders := make(map[string]wire.Pod)
	for key, err := range c.Keys(ctx, wire.KeyStateHeld) {
		if err != nil {
			return nil, err
		}
		holders[key.Pubkey] = key.Holder
	}
	byPod := make(map[wire.Pod][]string)
	for _, key := range keys {
		pod := holders[key]
		byPod[pod] = append(byPod[pod], key)
	}
	var batches [][]string
	var batch []string
	for _, key := range keys {
		pod := holders[key]
		for group := range slices.Chunk(byPod[pod], client.MaxMovedKeys) {
			if len(batch)+len(group) > client.MaxMovedKeys {
				batches = append(batches, batch)
				batch = nil
			}
			batch = append(batch, group...)
		}
		delete(byPod, pod)
	}
	return append(batches, batch), nil
}

// confirm prints the warnings about the move. It asks for confirmation only on a terminal, because
// existing scripts without --yes must keep working.
func (f *moveFlags) confirm(cmd *cobra.Command, a *kit.App, c *client.Client, batches [][]string) error {
	effects, err := f.effects(cmd, c, batches)
	if err != nil {
		return err
	}
	check := wire.KeyCheck{Operation: wire.KeyCheckOperationMove, Pool: f.pool}
	conditions, err := keycheck.WarnOfBatches(cmd.Context(), cmd, c, check, slices.Values(batches), false)
	if err != nil {
		return err
	}
	if !conditions.Checked {
		for _, effect := range effects {
			kit.Warn(cmd, effect)
		}
		kit.Warn(cmd,
			"a pod that holds these keys can cause new deposits at its next start: see keysteward keys move --help")
	}
	harmless := conditions.Checked && !conditions.Warned
	if harmless || f.yes || !a.ReadsTerminal(cmd.InOrStdin()) {
		return nil
	}
	keys := slices.Concat(batches...)
	return kit.ConfirmByWord(cmd, "A validator misses its duties while no pod has its key.",
		"move", format.Plural(len(keys), "key"))
}

// effects does a dry run of the move, and fails if the move would be refused. It returns sentences
// about the pods and pauses that would lose keys. They are printed only if keycheck.WarnOfBatches
// cannot check the keys.
func (f *moveFlags) effects(cmd *cobra.Command, c *client.Client, batches [][]string) ([]string, error) {
	ctx := cmd.Context()
	losses := make(map[string]int)
	count := func(subject string, byName map[string]int) {
		for name, n := range byName {
			losses[fmt.Sprintf(subject, name)] += n
		}
	}
	for _, batch := range batches {
		effects, err := c.Pool(f.pool).CheckMove(ctx, batch)
		if err != nil {
			return nil, err
		}
		count("pod %s loses", effects.PodsLosingKeys)
		count("the pods of shared pool %s lose", effects.SharedPoolsLosingKeys)
		count("the pause of pool %s no longer covers", effects.PausedPoolsLosingKeys)
	}
	var sentences []string
	for _, subject := range slices.Sorted(maps.Keys(losses)) {
		sentences = append(sentences, subject+" "+format.Plural(losses[subject], "key"))
	}
	return sentences, nil
}
