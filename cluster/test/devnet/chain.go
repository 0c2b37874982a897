package devnet

import (
	"cmp"
	"context"
	"crypto/rand"
	_ "embed"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"net"
	"os"
	"strconv"
	"time"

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

func (d *Devnet) startChain(ctx context.Context, geth string) error {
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
	if err := Run(ctx, geth, "init", "--datadir", d.Path("geth"), d.Path("genesis.json")); err != nil {
		return err
	}
	id := strconv.Itoa(chainID)
	return errors.Join(
		d.Launch(ctx, "geth", geth, "--config", d.Path("geth.toml"), "--datadir", d.Path("geth"), "--networkid", id,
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

// ValidatorFlags connect Prysm's validator client to this chain.
func (d *Devnet) ValidatorFlags() []string {
	return append(d.prysmFlags(), "--beacon-rpc-provider="+d.BeaconRPC, "--beacon-rest-api-provider="+d.BeaconAPI)
}

// Validator is the path of Prysm's validator client.
func (d *Devnet) Validator() string { return d.Prysm[validatorClient] }

func (d *Devnet) launchInterop(ctx context.Context, name string, first, count int) error {
	return d.Launch(ctx, name, d.Validator(),
		append(d.ValidatorFlags(), "--datadir", d.Path(name), "--wallet-dir", d.Path(name, "wallet"),
			"--interop-start-index", strconv.Itoa(first), "--interop-num-validators", strconv.Itoa(count))...)
}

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
	}
	execution, err := json.Marshal(d.executionGenesis())
	if err != nil {
		return fmt.Errorf("encode the execution genesis: %w", err)
	}
	var jwt [32]byte
	_, _ = rand.Read(jwt[:]) // never fails
	for name, content := range map[string]string{
		configFile:     os.Expand(configTemplate, func(name string) string { return values[name] }),
		"genesis.json": string(execution), "geth.toml": gethConfig, "jwt": hex.EncodeToString(jwt[:]),
	} {
		if err := os.WriteFile(d.Path(name), []byte(content), 0o600); err != nil {
			return err
		}
	}
	generate := []string{
		"testnet", "generate-genesis", "--fork", "electra", "--chain-config-file", d.Path(configFile),
		"--genesis-time", strconv.FormatInt(d.genesis.Unix(), 10), "--output-ssz", d.Path("genesis.ssz"),
		"--geth-genesis-json-in", d.Path("genesis.json"), "--geth-genesis-json-out", d.Path("genesis.json"),
	}
	if err := Run(ctx, d.Prysm[prysmctl], append(generate, validators...)...); err != nil {
		return fmt.Errorf("create the genesis state (if Prysm's preset is not %s, set PRESET): %w", d.Preset, err)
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

// executionGenesis has Hoodi's rules and deposit contract. prysmctl sets the times of the forks up
// to Osaka.
func (d *Devnet) executionGenesis() *core.Genesis {
	config := *params.HoodiChainConfig
	config.ChainID = big.NewInt(chainID)
	config.BPO1Time = nil
	config.BPO2Time = nil
	config.AmsterdamTime = nil
	if d.Gloas > 0 {
		config.AmsterdamTime = new(uint64(max(0, d.TimeOf(d.FirstSlot(d.Gloas)).Unix())))
	}
	alloc := core.SystemContractAllocs()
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
