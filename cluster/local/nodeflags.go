package local

import (
	"fmt"
	"strconv"
	"strings"
)

// WithdrawalAddress is the withdrawal address of all deposits, except with --heze. It never
// receives ETH, because a development chain has no withdrawals.
const WithdrawalAddress = "0x000000000000000000000000000000000000dEaD"

// nodeName returns n1 for index 0.
func nodeName(i int) string { return "n" + strconv.Itoa(i+1) }

// Settings are read whenever a node starts, so tests can change them between starts.
type Settings struct {
	// KEK is the path of the key-encryption key.
	KEK string
	// Seals, if set, returns the values of --seal for node i. If it is nil, all nodes use the key
	// file at KEK.
	Seals func(i int) []string
	// Founders lists the initial members, which bootstrap the cluster, as NAME=HOST:PORT. If it is
	// empty, all nodes take part in the bootstrap.
	Founders []string
	// Flags, if set, returns additional flags for node i. They override the flags that the launcher
	// sets.
	Flags func(i int) []string
	// Env contains additional environment variables for the nodes.
	Env []string
}

// clusterConfig has the configuration of all nodes of the local cluster.
type clusterConfig struct {
	Settings
	folder  *dataFolder
	ports   ports
	funding fundingAccount
	// faucet is the account from which the command "fund" pays. It is unset unless the funding
	// account has a limited balance.
	faucet fundingAccount
	tokens tokens
	tls    certificates
	chain  ClusterChain
	// withoutSigner omits the flags of the remote signer and of the simulated beacon chain.
	withoutSigner bool
}

func (cfg *clusterConfig) apiURL(i int) string {
	return cfg.tls.scheme() + "://" + loopbackAddress(cfg.ports.API[i])
}

func (cfg *clusterConfig) signerURL(i int) string {
	return cfg.tls.scheme() + "://" + loopbackAddress(cfg.ports.Signer[i])
}

func (cfg *clusterConfig) apiURLs() []string {
	list := make([]string, len(cfg.ports.API))
	for i := range list {
		list[i] = cfg.apiURL(i)
	}
	return list
}

func (cfg *clusterConfig) peersFlag() string {
	if len(cfg.Founders) > 0 {
		return strings.Join(cfg.Founders, ",")
	}
	list := make([]string, len(cfg.ports.Raft))
	for i, port := range cfg.ports.Raft {
		list[i] = nodeName(i) + "=" + loopbackAddress(port)
	}
	return strings.Join(list, ",")
}

func (cfg *clusterConfig) dataDir(i int) string { return cfg.folder.pathTo(nodeName(i), "data") }

func (cfg *clusterConfig) logPath(i int) string { return cfg.folder.pathTo(nodeName(i), "log") }

func (cfg *clusterConfig) serverArgs(i int) []string {
	raft := loopbackAddress(cfg.ports.Raft[i])
	args := []string{
		"server",
		"--name", nodeName(i),
		"--data-dir", cfg.dataDir(i),
		"--api-addr", loopbackAddress(cfg.ports.API[i]),
		"--advertise-api", cfg.apiURL(i),
		"--raft-addr", raft,
		"--advertise-raft", raft,
		"--peers", cfg.peersFlag(),
		"--token-hashes", cfg.tokens.Hashes,
		// The rate limit is off, because benchmarks send all their requests with a few tokens and
		// would exceed it.
		"--rate-limit", "0",
		"--seal", strings.Join(cfg.sealArgs(i), ","),
		"--execution-rpc", cfg.chain.RPC,
		"--network", "custom",
		"--withdrawal-address", cfg.withdrawalAddress(),
		"--amount-gwei", "32000000000",
		"--funding-keystore", cfg.funding.Keystore,
		"--funding-password-file", cfg.funding.Password,
		"--deposits-in-flight", "16",
		"--witness", "none",
		"--rest-after-proof", "0s",
		"--assignments-public",
		"--audit-file", cfg.folder.pathTo(nodeName(i), "audit.jsonl"),
		"--log-format", "text",
		"--log-level", "info",
	}
	if c := cfg.chain; c.ChainID != 0 {
		args = append(args, "--chain-id", strconv.FormatUint(c.ChainID, 10), "--deposit-contract", c.DepositContract,
			"--fork-version", c.ForkVersion, "--confirmations", "1")
	}
	if !cfg.withoutSigner {
		args = append(args, cfg.signerArgs(i)...)
	}
	args = append(args, cfg.hezeArgs()...)
	args = append(args, cfg.tls.serverArgs(i)...)
	if cfg.Flags != nil {
		args = append(args, cfg.Flags(i)...)
	}
	return args
}

func (cfg *clusterConfig) signerArgs(i int) []string {
	beacon := cfg.beacon()
	return []string{
		"--signer-addr", loopbackAddress(cfg.ports.Signer[i]),
		"--genesis-time", strconv.FormatInt(beacon.GenesisTime, 10),
		"--genesis-validators-root", beacon.GenesisValidatorsRoot,
		"--seconds-per-slot", strconv.FormatInt(beacon.SecondsPerSlot, 10),
		"--slots-per-epoch", strconv.FormatInt(beacon.SlotsPerEpoch, 10),
	}
}

func (cfg *clusterConfig) sealArgs(i int) []string {
	if cfg.Seals == nil {
		return []string{"file:" + cfg.KEK}
	}
	return cfg.Seals(i)
}

// clientArgs returns the arguments of a client command. The parameter token is the path of a token
// file.
func (cfg *clusterConfig) clientArgs(token, name string, args ...string) []string {
	access := append([]string{name, "--server", strings.Join(cfg.apiURLs(), ","), "--token-file", token},
		cfg.tls.clientArgs()...)
	return append(access, args...)
}

func (cfg *clusterConfig) mnemonicPath() string { return cfg.folder.pathTo("mnemonic") }

// examplePod returns the name and the folder of the example pod with index i.
func (cfg *clusterConfig) examplePod(i int) (pod, out string) {
	pod = fmt.Sprintf("validator-%d", i)
	return pod, cfg.folder.pathTo("pods", pod)
}
