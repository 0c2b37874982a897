package local

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/cluster/local/devchain"
)

// DefaultChainDir is the default data folder of the "chain" command, which runs a development chain
// without a cluster.
const DefaultChainDir = ".chain"

const chainHelp = `Run a development chain for a cluster that runs elsewhere, such as in Kubernetes.

The command writes values.yaml for Keysteward's Helm chart and the funding account
(funding/) to --dir. The chain runs until Ctrl-C, and continues at the next start.
Anyone who can reach --listen can use the chain.`

func chainCommand(signals <-chan os.Signal) *cobra.Command {
	dir := DefaultChainDir
	listen := ""
	cmd := &cobra.Command{
		Use:     "chain --listen HOST:PORT",
		Short:   "Run only a development chain",
		Long:    chainHelp,
		Example: "  keysteward-local chain --listen 10.89.1.1:8545",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			host, _, err := net.SplitHostPort(listen)
			if ip := net.ParseIP(host); err != nil || ip == nil || ip.IsUnspecified() {
				return fmt.Errorf(
					"%w: --listen %q: expected the IP:PORT at which the cluster can reach the chain", ErrUsage, listen)
			}
			return runChain(cmd.Context(), dir, listen, cmd.OutOrStdout(), cmd.ErrOrStderr(), signals)
		},
	}
	cmd.Flags().StringVar(&dir, "dir", dir, "data folder of the chain; created if missing")
	cmd.Flags().StringVar(&listen, "listen", "", "JSON-RPC address, IP:PORT (required)")
	return cmd
}

func runChain(ctx context.Context, dir, listen string, out, log io.Writer, signals <-chan os.Signal) error {
	if err := os.MkdirAll(dir, folderMode); err != nil {
		return fmt.Errorf("--dir: %w", err)
	}
	account, err := openFunding(&dataFolder{path: dir}, "funding")
	if err != nil {
		return err
	}
	chain, err := devchain.Start(ctx, devchain.Config{
		Dir: filepath.Join(dir, "chain"), RPCAddr: listen, Funded: account.Address, PQContracts: true,
		Logger: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn})),
	})
	if err != nil {
		return err
	}
	values := filepath.Join(dir, "values.yaml")
	if err := writeFile(values, chartValues(chain, account)); err != nil {
		_ = chain.Close()
		return err
	}
	fmt.Fprintf(out, "chain running at %s until Ctrl-C\n  %s\n  %s\n",
		chain.RPC(), values, filepath.Dir(account.Keystore))
	for {
		select {
		case s := <-signals:
			if s == syscall.SIGHUP {
				continue
			}
		case <-chain.Done():
		case <-ctx.Done():
		}
		return chain.Close()
	}
}

// chartValues returns values of the Helm chart for this chain.
func chartValues(chain *devchain.Chain, account fundingAccount) []byte {
	pqContract := ""
	if address, exists := chain.PQContract(); exists {
		pqContract = address.Hex()
	}
	return fmt.Appendf(nil, `# For a development chain: helm install … -f this file
network:
  name: custom
  custom: {chainId: %d, depositContract: "%s", forkVersion: "0x%x", confirmations: 1}
deposits:
  executionRpc: ["%s"]
  withdrawalAddress: "%s"
  funding: {secret: funding, keystoreKey: %s, passwordKey: %s}
  maxPerDay: 1000
  pqContract: "%s"
# No validators sign on this chain, so the quarantine can be short.
extraArgs: [--rest-after-proof=5s]
`, chain.ChainID(), chain.DepositContract(), devchain.ForkVersion, chain.RPC(), account.Address,
		filepath.Base(account.Keystore), filepath.Base(account.Password), pqContract)
}
