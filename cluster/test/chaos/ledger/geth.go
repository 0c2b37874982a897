package ledger

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/ethclient"

	"github.com/keysteward/keysteward/cluster/await"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/cluster/local/devchain"
)

const (
	blockPeriod = "1"  // seconds; the shortest that geth allows
	gethCache   = "64" // megabytes
	gethTime    = 30 * time.Second
)

var errGeth = errors.New("geth failed")

// StartGeth starts geth on a new chain with the deposit contract and a rich funding account, and
// waits for the first block.
func StartGeth(ctx context.Context, geth, dir string, nodes *local.Nodes) (*ethclient.Client, error) {
	genesis, err := devchain.GethGenesis(devchain.DefaultChainID, nodes.FundedAddress(), payerAddress())
	if err != nil {
		return nil, err
	}
	data := filepath.Join(dir, "geth", "data")
	if err := os.MkdirAll(data, 0o700); err != nil {
		return nil, fmt.Errorf("folder of geth: %w", err)
	}
	file := filepath.Join(dir, "geth", "genesis.json")
	if err := os.WriteFile(file, genesis, 0o600); err != nil {
		return nil, fmt.Errorf("genesis block: %w", err)
	}
	//nolint:gosec // given by the developer
	if out, err := exec.CommandContext(ctx, geth, "--datadir", data, "init", file).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("geth init: %w\n%s", err, out)
	}
	host, port, _ := net.SplitHostPort(nodes.ChainAddress())
	ended, err := nodes.Program(ctx, "geth", geth,
		"--datadir", data, "--dev", "--dev.period", blockPeriod,
		"--http", "--http.addr", host, "--http.port", port, "--http.api", "eth,net,web3,miner",
		"--port", "0", "--maxpeers", "0", "--nodiscover", "--ipcdisable", "--cache", gethCache)
	if err != nil {
		return nil, err
	}
	chain, err := ethclient.DialContext(ctx, "http://"+nodes.ChainAddress())
	if err != nil {
		return nil, fmt.Errorf("geth: %w", err)
	}
	return chain, await.Until(ctx, gethTime, errGeth, func() (bool, error) {
		select {
		case <-ended:
			return false, fmt.Errorf("%w: see %s", errGeth, filepath.Join(dir, "geth", "log"))
		default:
		}
		head, err := chain.BlockNumber(ctx)
		return err == nil && head > 0, nil
	})
}

// ChainOf returns the nodes' settings for this chain.
func ChainOf(nodes *local.Nodes) local.ClusterChain {
	return local.ClusterChain{
		RPC:             "http://" + nodes.ChainAddress(),
		ChainID:         devchain.DefaultChainID,
		DepositContract: devchain.DepositContract().Hex(),
		ForkVersion:     fmt.Sprintf("0x%x", devchain.ForkVersion),
		FundedAddress:   nodes.FundedAddress().Hex(),
	}
}

// Flags returns the nodes' flags for deposits. They make validators compounding, with the funding
// account as withdrawal address, so that the account can make every stake change. They also allow
// payments for every pool, so that only the state machine prevents the cluster from paying for the
// external pool.
func Flags(nodes *local.Nodes) []string {
	flags := []string{"--compounding", "--withdrawal-address", nodes.FundedAddress().Hex()}
	for _, name := range slices.Sorted(maps.Keys(Pools())) {
		flags = append(flags, "--allowed-withdrawal-addresses", address(name).Hex())
	}
	return flags
}

// defaultCredentials returns the withdrawal credentials of the pool "default".
func (l *Ledger) defaultCredentials() string {
	return "0x020000000000000000000000" + common.Bytes2Hex(l.account[:])
}
