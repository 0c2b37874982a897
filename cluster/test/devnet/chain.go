package devnet

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	_ "embed"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/big"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/params"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	loopback   = "127.0.0.1"
	chainID    = 32382 // no public network has it
	configFile = "beacon-config.yaml"
	// genesisFile is the genesis of the execution chain.
	genesisFile = "genesis.json"
	// depositsFile has the validators of the genesis state, if these validators use the cluster's
	// keys.
	depositsFile = "genesis-deposits.json"
	// genesisDelay lets all programs start before the first slot.
	genesisDelay = 5 // slots
	// seedGenesisDelay also lets the cluster start, search its seed and give the keys to a pod.
	seedGenesisDelay = 20 // slots
	forkVersion      = "0x10000038"
)

var depositContract = params.HoodiChainConfig.DepositContractAddress

//go:embed config.yaml
var configTemplate string

// gethConfig disables the peer-to-peer port, because no flag of geth can do that.
const gethConfig = "[Node.P2P]\nListenAddr = \"\"\nNoDial = true\n"

func (d *Devnet) startChain(ctx context.Context) error {
	if err := d.writeGenesis(ctx); err != nil {
		return err
	}
	ports, err := d.Nodes.FreePorts(ctx, 5)
	if err != nil {
		return err
	}
	port := func(i int) string { return strconv.Itoa(ports[i]) }
	engine := port(0)
	api := port(1)
	rpc := port(2)
	p2p := port(3)
	execution := port(4)
	d.BeaconRPC = net.JoinHostPort(loopback, rpc)
	d.BeaconAPI = "http://" + net.JoinHostPort(loopback, api)
	d.ExecutionRPC = "http://" + net.JoinHostPort(loopback, execution)
	if err := Run(ctx, d.Geth, "init", "--datadir", d.Path("geth"), d.Path(genesisFile)); err != nil {
		return err
	}
	id := strconv.Itoa(chainID)
	return errors.Join(
		d.Launch(ctx, "geth", d.Geth, "--config", d.Path("geth.toml"), "--datadir", d.Path("geth"), "--networkid", id,
			"--nodiscover", "--maxpeers", "0", "--nat", "none", "--bootnodes", "", "--discovery.dns", "",
			"--ipcdisable", "--syncmode", "full", "--history.transactions", "0", "--cache", "128",
			"--http", "--http.addr", loopback, "--http.port", execution,
			"--authrpc.addr", loopback, "--authrpc.port", engine, "--authrpc.jwtsecret", d.Path("jwt")),
		d.Launch(ctx, "beacon", d.Prysm[beaconChain], append(d.prysmFlags(), "--datadir", d.Path("beacon"),
			"--genesis-state", d.Path("genesis.ssz"), "--contract-deployment-block", "0",
			"--chain-id", id, "--network-id", id,
			"--no-discovery", "--bootstrap-node=", "--disable-quic", "--p2p-local-ip", loopback, "--p2p-tcp-port", p2p,
			"--p2p-allowlist", loopback+"/32", "--min-sync-peers", "0", "--minimum-peers-per-subnet", "0",
			"--rpc-host", loopback, "--rpc-port", rpc, "--http-host", loopback, "--http-port", api,
			"--execution-endpoint", "http://"+net.JoinHostPort(loopback, engine), "--jwt-secret", d.Path("jwt"),
			// Keep a state for each epoch, because the check of duties reads old states.
			"--slots-per-archive-point", strconv.FormatUint(d.FirstSlot(1), 10))...),
	)
}

func (d *Devnet) prysmFlags() []string {
	return []string{
		"--accept-terms-of-use", "--chain-config-file=" + d.Path(configFile), "--disable-monitoring",
		"--disable-ephemeral-log-file", "--disable-log-colors",
		"--suggested-fee-recipient=" + d.Nodes.FundedAddress().Hex(),
	}
}

// ValidatorFlags connect Prysm's validator client to this chain. With the REST provider it uses the
// standard API. The gRPC provider only replaces the default port, which may be another chain's.
func (d *Devnet) ValidatorFlags() []string {
	return append(d.prysmFlags(), "--beacon-rpc-provider="+d.BeaconRPC, "--beacon-rest-api-provider="+d.BeaconAPI)
}

// Validator is the path of Prysm's validator client.
func (d *Devnet) Validator() string { return d.Prysm[validatorClient] }

func (d *Devnet) writeGenesis(ctx context.Context) error {
	delay := genesisDelay * d.Slot
	validators := []string{"--num-validators", strconv.Itoa(ControlKeys + OutsideKeys)}
	if d.SeedKeys > 0 {
		if err := d.writeSeedDeposits(ctx); err != nil {
			return err
		}
		delay = seedGenesisDelay * d.Slot
		validators = []string{"--num-validators", "0", "--deposit-json-file", d.Path(depositsFile)}
	}
	d.genesis = time.Now().Add(delay).Truncate(time.Second)
	values := map[string]string{
		"PRESET": d.Preset, "SECONDS": fmt.Sprint(d.Slot.Seconds()), "FORK_EPOCH": strconv.Itoa(ForkEpoch),
		"CHAIN_ID": strconv.Itoa(chainID), "CONTRACT": depositContract.Hex(),
		"GLOAS_EPOCH": strconv.FormatUint(cmp.Or(d.Gloas, math.MaxUint64), 10),
		"HEZE_EPOCH":  strconv.FormatUint(cmp.Or(d.Heze, math.MaxUint64), 10),
	}
	dev, err := d.devGenesis(ctx)
	if err != nil {
		return err
	}
	if err := d.writeExecutionGenesis(d.executionGenesis(dev.Alloc)); err != nil {
		return err
	}
	var jwt [32]byte
	_, _ = rand.Read(jwt[:]) // never fails
	for name, content := range map[string]string{
		configFile:  os.Expand(configTemplate, func(name string) string { return values[name] }),
		"geth.toml": gethConfig, "jwt": hex.EncodeToString(jwt[:]),
	} {
		if err := os.WriteFile(d.Path(name), []byte(content), 0o600); err != nil {
			return err
		}
	}
	generate := []string{
		"testnet", "generate-genesis", "--fork", "electra", "--chain-config-file", d.Path(configFile),
		"--genesis-time", strconv.FormatInt(d.genesis.Unix(), 10), "--output-ssz", d.Path("genesis.ssz"),
		"--geth-genesis-json-in", d.Path(genesisFile), "--geth-genesis-json-out", d.Path(genesisFile),
	}
	if err := Run(ctx, d.Prysm[prysmctl], append(generate, validators...)...); err != nil {
		return fmt.Errorf("create the genesis state (if Prysm's preset is not %s, set PRESET): %w", d.Preset, err)
	}
	return d.scheduleExecutionForks()
}

// scheduleExecutionForks adds the forks after Osaka. It must follow prysmctl, which rewrites the
// file without the forks that its own version of go-ethereum lacks.
func (d *Devnet) scheduleExecutionForks() error {
	raw, err := os.ReadFile(d.Path(genesisFile))
	if err != nil {
		return err
	}
	var genesis core.Genesis
	if err := json.Unmarshal(raw, &genesis); err != nil {
		return fmt.Errorf("read the execution genesis that prysmctl wrote to %s: %w", d.Path(genesisFile), err)
	}
	timeOf := func(epoch uint64) *uint64 {
		if epoch == 0 {
			return nil
		}
		return new(uint64(max(0, d.TimeOf(d.FirstSlot(epoch)).Unix())))
	}
	genesis.Config.AmsterdamTime = timeOf(d.Gloas)
	genesis.Config.BogotaTime = timeOf(d.Heze)
	return d.writeExecutionGenesis(&genesis)
}

func (d *Devnet) writeExecutionGenesis(genesis *core.Genesis) error {
	raw, err := json.Marshal(genesis)
	if err != nil {
		return fmt.Errorf("encode the execution genesis: %w", err)
	}
	return os.WriteFile(d.Path(genesisFile), raw, 0o600)
}

// devGenesis returns the genesis of geth's development chain, which has all forks that this geth
// knows, and their system contracts.
func (d *Devnet) devGenesis(ctx context.Context) (*core.Genesis, error) {
	raw, err := output(ctx, d.Geth, "--dev", "dumpgenesis")
	if err != nil {
		return nil, fmt.Errorf("ask geth for its system contracts: %w", err)
	}
	genesis := &core.Genesis{Config: new(params.ChainConfig)}
	if err := json.Unmarshal(raw, genesis); err != nil {
		return nil, fmt.Errorf("read the output of %s --dev dumpgenesis: %w", d.Geth, err)
	}
	return genesis, nil
}

// checkHeze refuses programs that would start the chain, but cannot take it across Heze.
func (d *Devnet) checkHeze(ctx context.Context) error {
	if d.Heze == 0 {
		return nil
	}
	// The help of --fork lists the supported forks.
	help, err := output(ctx, d.Prysm[prysmctl], "testnet", "generate-genesis", "--help")
	if err != nil {
		return err
	}
	if !bytes.Contains(help, []byte("heze")) {
		return fmt.Errorf("HEZE=%d: %s does not support that fork: set CLIENTS to a newer Prysm (docs/start/devnet.md)",
			d.Heze, d.Prysm[prysmctl])
	}
	dev, err := d.devGenesis(ctx)
	if err != nil {
		return err
	}
	if dev.Config.BogotaTime == nil {
		return fmt.Errorf("HEZE=%d: %s does not support Bogota: set GETH to a newer geth (docs/start/devnet.md)",
			d.Heze, d.Geth)
	}
	return nil
}

// writeSeedDeposits creates the mnemonic that the cluster will get, and the deposit data of its
// first keys.
func (d *Devnet) writeSeedDeposits(ctx context.Context) error {
	var entropy [32]byte
	_, _ = rand.Read(entropy[:]) // never fails
	mnemonic, err := validator.NewMnemonic(entropy)
	if err != nil {
		return err
	}
	if err := os.WriteFile(d.Nodes.MnemonicFile(), []byte(mnemonic.Reveal()+"\n"), 0o600); err != nil {
		return err
	}
	return Run(ctx, d.Program, "deposit-data", "--mnemonic-file", d.Nodes.MnemonicFile(),
		"--network", "custom", "--fork-version", forkVersion,
		"--count", strconv.Itoa(d.SeedKeys), "--withdrawal-address", d.Nodes.FundedAddress().Hex(),
		"--out", d.Path(depositsFile))
}

// executionGenesis has Hoodi's rules and deposit contract, and those accounts of dev that have
// code. prysmctl sets the times of the forks up to Osaka.
func (d *Devnet) executionGenesis(dev types.GenesisAlloc) *core.Genesis {
	config := *params.HoodiChainConfig
	config.ChainID = big.NewInt(chainID)
	config.BPO1Time = nil
	config.BPO2Time = nil
	config.AmsterdamTime = nil
	config.BogotaTime = nil
	alloc := maps.Clone(dev)
	maps.DeleteFunc(alloc, func(_ common.Address, a types.Account) bool { return len(a.Code) == 0 })
	alloc[depositContract] = core.DefaultHoodiGenesisBlock().Alloc[depositContract]
	alloc[d.Nodes.FundedAddress()] = types.Account{
		Balance: new(big.Int).Mul(big.NewInt(1_000_000), big.NewInt(params.Ether)),
	}
	alloc[crypto.PubkeyToAddress(firstDepositor.PublicKey)] = types.Account{Balance: big.NewInt(2 * params.Ether)}
	return &core.Genesis{
		Config:     &config,
		Alloc:      alloc,
		GasLimit:   60_000_000,
		BaseFee:    big.NewInt(params.InitialBaseFee),
		Difficulty: new(big.Int),
	}
}
