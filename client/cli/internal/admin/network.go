package admin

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

type networkFlags struct {
	kit.Connection

	custom wire.Network
	yes    bool
}

const historiesKeptWarning = "The signing histories and deposits stay as they are, " +
	"so a network that was reset needs a new cluster instead. " +
	"So does a cluster that pays, if the execution chain has a new genesis block"

func setNetworkCommand(a *kit.App) *cobra.Command {
	f := &networkFlags{}
	cmd := &cobra.Command{
		Use:   "set-network [NETWORK]",
		Short: "Correct the network to which the data belongs",
		Long: `Correct the network to which the data belongs: ` + strings.Join(validator.NetworkNames(), ", ") + `,
or a custom one by its flags.

The cluster knows its network from the funding accounts and the first signature, and the
genesis time of a custom one from a beacon node. A member whose flags contradict that
signs, pays and hands out nothing.

Use this command only if that record is wrong. It moves nothing: keys that were paid for on
the old network count as paid, and keep their signing histories. To go from a test network
to mainnet, create a new cluster with a new seed. A network that was reset needs a new
cluster too. From feature level 12 on, you may have to repeat keys history confirm-chain
afterwards.

Another genesis is refused if a pod has asked this cluster to sign with a key that may have
had a signer outside it. That key's history has the wrong epochs, so it could be slashed:
move it into a new cluster from its former signer. A postponed genesis is accepted. A
cluster below feature level 13 does not check this, so finish an upgrade first.

First restart all members with the flags of the right network: the leader refuses a network
that contradicts its own flags. --genesis-time alone corrects only that time, which the
leader's flags or one of its beacon nodes must have. Afterwards, restart the members that
keysteward status names. A cluster that pays cannot follow a postponed genesis that also
changes the execution chain's genesis block: create a new cluster then.

` + kit.ExitHelp,
		Example: "  keysteward cluster set-network hoodi",
		Args:    kit.OptionalArgument("network"),
		RunE:    f.With(a, f.run),
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	cmd.Flags().Int64Var(&f.custom.ChainID, "chain-id", 0, "chain ID of a custom network")
	cmd.Flags().StringVar(&f.custom.GenesisValidatorsRoot, "genesis-validators-root", "",
		"genesis validators root of a custom network, 0x…")
	cmd.Flags().Int64Var(&f.custom.GenesisTime, "genesis-time", 0, "genesis time of a custom network, in Unix seconds")
	kit.WithoutVariable(cmd, "genesis-time")
	cmd.Flags().BoolVarP(&f.yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

func (f *networkFlags) run(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
	for _, name := range []string{"chain-id", "genesis-validators-root", "genesis-time"} {
		if flag := cmd.Flags().Lookup(name); flag.Changed && flag.Value.String() == flag.DefValue {
			return kit.Usagef("--%s %q would delete the recorded value: give the network's value", name, flag.DefValue)
		}
	}
	wanted, err := f.wanted(args)
	if err != nil {
		return err
	}
	if !f.yes {
		cluster, err := c.Cluster(ctx)
		if err != nil {
			return err
		}
		warning := "The data belongs to " + networkText(cluster.Network) +
			". Keys that were paid for there have no stake on another network."
		if wanted.GenesisTime != 0 {
			warning += " " + historiesKeptWarning + "."
		}
		//nolint:contextcheck // The question uses the command's context, which has no timeout.
		if err := kit.ConfirmByWord(cmd, warning, "set", networkText(wanted)); err != nil {
			return fmt.Errorf("%w: nothing was changed", err)
		}
	}
	// Start a new timeout, so that the time spent at the confirmation prompt does not count.
	ctx, cancel := f.Limit(cmd.Context())
	defer cancel()
	known, err := c.SetNetwork(ctx, wanted) //nolint:contextcheck // see above
	if err != nil {
		return err
	}
	f.Done(cmd, kit.Fields{"network": known}, "the data now belongs to %s", networkText(known))
	if wanted.GenesisTime != 0 {
		kit.Warn(cmd, historiesKeptWarning+". Restart the members that keysteward status names")
	}
	return nil
}

func (f *networkFlags) wanted(args []string) (wire.Network, error) {
	isCustom := f.custom != wire.Network{}
	if isCustom == (len(args) > 0) {
		return f.custom, kit.Usagef("give either the name of a network, " +
			"or a custom one's --chain-id, --genesis-validators-root or --genesis-time")
	}
	if isCustom {
		return f.custom, nil
	}
	n, err := validator.NetworkByName(args[0])
	if err != nil {
		return f.custom, kit.Usagef("%v", err)
	}
	return identityOf(n), nil
}

func identityOf(n validator.Network) wire.Network {
	root := fmt.Sprintf("0x%x", n.GenesisValidatorsRoot)
	return wire.Network{ChainID: int64(n.ChainID), GenesisValidatorsRoot: root} //nolint:gosec // a constant
}

func networkText(n wire.Network) string {
	var parts []string
	if n.ChainID != 0 {
		parts = append(parts, fmt.Sprintf("chain ID %d", n.ChainID))
	}
	if n.GenesisValidatorsRoot != "" {
		parts = append(parts, "genesis validators root "+n.GenesisValidatorsRoot)
	}
	if n.GenesisTime != 0 {
		parts = append(parts, fmt.Sprintf("genesis time %d", n.GenesisTime))
	}
	if len(parts) == 0 {
		return "no known network"
	}
	return strings.Join(parts, " and ")
}
