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
	"You also need a new cluster if this one pays deposits and the execution chain has a new genesis block"

func setNetworkCommand(a *kit.App) *cobra.Command {
	f := &networkFlags{}
	cmd := &cobra.Command{
		Use:   "set-network [NETWORK]",
		Short: "Correct the network that the cluster has recorded",
		Long: `Correct the network that the cluster has recorded. For a custom network, give its values as
flags. Otherwise NETWORK is one of: ` + strings.Join(validator.NetworkNames(), ", ") + `.

Use this command only if the record is wrong, as after a first start on the wrong network or
a postponed genesis. The cluster records its network from the funding accounts and the first
signature, and the genesis time of a custom network from a beacon node. A member whose flags
contradict the record does not sign, pay or allocate keys.

WARNING: this command moves nothing to the new network. Keys that were paid for on the old
network still count as paid, but have no stake on the new one. All keys keep their signing
histories, and a history with the wrong network's epochs can get a key slashed. To go from a
test network to mainnet, create a new cluster with a new seed instead. A network that was
reset needs a new cluster too.

Steps:
 1. Restart all members with the flags of the right network. The leader refuses a network
    that contradicts its own flags.
 2. Run this command. To correct only the genesis time, give just --genesis-time.
 3. Restart the members that keysteward status names. If it reports source-not-justified
    again, repeat keysteward keys history confirm-chain.

For refusals and for a postponed genesis, see "A member has another network" and "The
network was reset" in the runbook.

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
		warning := "The cluster's data belongs to " + networkText(cluster.Network) +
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
	f.Done(cmd, kit.Fields{"network": known}, "the cluster's data now belongs to %s", networkText(known))
	if wanted.GenesisTime != 0 {
		kit.Warn(cmd, historiesKeptWarning+". Restart the members that keysteward status names")
	}
	return nil
}

func (f *networkFlags) wanted(args []string) (wire.Network, error) {
	isCustom := f.custom != wire.Network{}
	if isCustom == (len(args) > 0) {
		return f.custom, kit.Usagef("give either the name of a network, or --chain-id, " +
			"--genesis-validators-root or --genesis-time for a custom network")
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
