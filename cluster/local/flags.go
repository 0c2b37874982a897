package local

import (
	"fmt"
	"os"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli/flaghelp"
)

// These flag names are constants because error messages repeat them.
const (
	flagAPIPort   = "api-port"
	flagRaftPort  = "raft-port"
	flagChainPort = "chain-port"

	flagFundingETH = "funding-eth"
)

const help = `Run a Keysteward cluster and a development chain on this machine.

Without flags, this is --quickstart: three nodes, seven example pods, ETH for 100
more keys, and the context "local" for keysteward. It takes free ports if the usual
ones are in use. Its data is in ./.local, or in ~/.keysteward/local if that folder is
not writable or belongs to other programs, as in your home folder. Other flags
without --quickstart start an empty cluster.

All data is in --dir: a restart with the same folder continues with the same chain,
nodes, tokens, seed and ports. For scripts, its cluster.json lists addresses and
process IDs.

Ctrl-C and SIGTERM stop the nodes, then the chain; a second signal kills them.
SIGHUP restarts stopped nodes, for instance after you killed one. If the launcher
is killed, all its processes end.

WARNING: --dir contains all secrets of the cluster unencrypted. Never use it for
real deposits.`

const example = `  keysteward-local
  keysteward-local --quickstart --dir secure --tls
  keysteward-local --quickstart --dir heze --heze
  keysteward-local --dir /tmp/cluster --api-port 0 --raft-port 0 --chain-port 0`

// registerHelpFunction runs once, because cobra keeps template functions in a global map.
var registerHelpFunction = sync.OnceFunc(func() { cobra.AddTemplateFunc("flagUsages", flaghelp.Usages) })

// Command returns the launcher's root command. The signals channel must deliver SIGINT, SIGTERM and
// SIGHUP.
func Command(version string, signals <-chan os.Signal) *cobra.Command {
	o := Options{
		APIPort:   Port{Number: DefaultAPIPort},
		RaftPort:  Port{Number: DefaultRaftPort},
		ChainPort: Port{Number: DefaultChainPort},
	}
	cmd := &cobra.Command{
		Use:     "keysteward-local",
		Short:   "Run a Keysteward cluster and a development chain on this machine",
		Long:    help,
		Example: example,
		Version: version,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return fmt.Errorf("%w: %s takes no arguments, got %q", ErrUsage, cmd.Name(), args)
			}
			return nil
		},
		SilenceUsage:  true,
		SilenceErrors: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.APIPort.Given = cmd.Flags().Changed(flagAPIPort)
			o.RaftPort.Given = cmd.Flags().Changed(flagRaftPort)
			o.ChainPort.Given = cmd.Flags().Changed(flagChainPort)
			if cmd.Flags().Changed("nodes") && o.Nodes < 1 {
				return fmt.Errorf("%w: --nodes %d: expected 1 to %d", ErrUsage, o.Nodes, maxNodes)
			}
			if o.quickstart || cmd.Flags().NFlag() == 0 {
				if err := useQuickstart(cmd.Flags(), &o); err != nil {
					return err
				}
			}
			return Run(cmd.Context(), o, cmd.OutOrStdout(), signals)
		},
	}
	cmd.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return fmt.Errorf("%w: %w", ErrUsage, err) })
	registerHelpFunction()
	cmd.SetUsageTemplate(strings.Replace(cmd.UsageTemplate(), ".LocalFlags.FlagUsages", "flagUsages .LocalFlags 0", 1))
	bind(cmd, &o)
	cmd.AddCommand(fundCommand(), chainCommand(signals), validatorCommand(signals))
	return cmd
}

func bind(cmd *cobra.Command, o *Options) {
	f := cmd.Flags()
	f.SortFlags = false
	f.BoolVar(&o.quickstart, flagQuickstart, false,
		"start the example cluster, which is the default without flags; other flags override its settings")
	f.StringVar(&o.Dir, "dir", DefaultDir, "data folder; created if missing")
	f.IntVar(&o.Nodes, "nodes", 0, fmt.Sprintf(
		"number of nodes (default: unchanged for an existing cluster, %d for a new one)", DefaultNodes))
	f.IntVar(&o.APIPort.Number, flagAPIPort, DefaultAPIPort,
		"API port of the first node; the others use the next ones (0: any free ports)")
	f.IntVar(&o.RaftPort.Number, flagRaftPort, DefaultRaftPort,
		"Raft port of the first node; the others use the next ones (0: any free ports)")
	f.IntVar(&o.ChainPort.Number, flagChainPort, DefaultChainPort, "JSON-RPC port of the chain (0: any free port)")
	f.Uint64Var(&o.FundingETH, flagFundingETH, 0,
		"initial balance of a new cluster's funding account in ETH (default: "+
			"practically unlimited, except with --quickstart); 'keysteward-local fund' adds to it")
	f.IntVar(&o.Examples, "examples", 0, "number of example pods that get two keys each")
	f.IntVar(&o.Validators, "validators", 0,
		"number of example validators that sign through the cluster, with two keys each")
	f.IntVar(&o.Shared, "shared", 0,
		"number of example validators in a shared pool with six keys and two copies of each key")
	f.BoolVar(&o.TLS, "tls", false, "use TLS on both ports, with generated certificates; cannot be disabled later")
	f.BoolVar(&o.Heze, flagHeze, false,
		"simulate a beacon node at the Heze fork, to try post-quantum keys; only for a new --dir")
	f.StringArrayVar(&o.NodeFlags, "node-flag", nil,
		"flag to pass to 'keysteward server' on every node, such as --node-flag=--spare-keys=4; "+
			"overrides the launcher's flags; can be repeated")
	f.StringVar(&o.Context, "context", "",
		"name of a keysteward context to save; "+
			"it becomes the current context, unless the current one points to a real cluster")
	f.BoolVar(&o.Once, "once", false, "stop once the example pods have their keys, with exit code 0 on success")
	f.StringVar(&o.Keysteward, "keysteward", "", "keysteward binary (default: next to this program, else in PATH)")
}
