package transfer

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/keyarg"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

func HistoryCommand(a *kit.App) *cobra.Command {
	return kit.Group("history", "Manage the slashing protection of keys",
		exportHistoryCommand(a), importHistoryCommand(a), confirmChainCommand(a))
}

type exportHistoryFlags struct {
	kit.Connection

	out   string
	force bool
}

func exportHistoryCommand(a *kit.App) *cobra.Command {
	f := &exportHistoryFlags{}
	cmd := &cobra.Command{
		Use:   "export [PUBLICKEY…] --out FILE",
		Short: "Export slashing protection for another signer",
		Long: `Export slashing protection for another signer, as a file in the interchange format of
validator clients (EIP-3076). Without public keys, the file covers all keys of the cluster.

The file blocks a key until the end of the current epoch if a pod had its keystore, another
validator used it, or it is retired or exported. For all other keys, the history is exact.

A key is refused if its holder may still sign, because the file would be outdated at once,
and a key that signs in two places is slashed. Stop its validator and release its keys
first.

` + kit.ExitHelp,
		Example: "  keysteward keys history export index:1234 --out slashing-protection.json",
		RunE:    f.With(a, f.run),
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	cmd.Flags().StringVar(&f.out, "out", "", "write to this new file (required)")
	cmd.Flags().BoolVar(&f.force, "force", false, "export keys even if their holders may still sign")
	return keyarg.Take(a, cmd, keyarg.Several)
}

func (f *exportHistoryFlags) run(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
	if err := kit.RequireFlags(cmd, "out"); err != nil {
		return err
	}
	keys, err := keyarg.PublicKeys(args)
	if err != nil {
		return err
	}
	if len(keys) == 0 {
		keys, err = everyKey(ctx, c)
		if err != nil {
			return err
		}
	}
	if len(keys) == 0 {
		return errors.New("the cluster has no keys")
	}
	file, err := c.ExportHistory(ctx, keys, f.force)
	if err != nil {
		return err
	}
	data, err := file.Encode()
	if err != nil {
		return err
	}
	if err := kit.CreateFile(f.out, data, 0o600); err != nil {
		return fmt.Errorf("write slashing protection: %w", err)
	}
	f.Done(cmd, kit.Fields{"keys": keys, "out": f.out}, "slashing protection of %s written to %s",
		format.Plural(len(keys), "key"), f.out)
	return nil
}

func everyKey(ctx context.Context, c *client.Client) (keys []validator.PublicKey, err error) {
	for key, err := range c.Keys(ctx, "") {
		if err != nil {
			return nil, err
		}
		public, err := validator.ParsePublicKey(key.Pubkey)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", client.ErrAnswer, err)
		}
		keys = append(keys, public)
	}
	return keys, nil
}
