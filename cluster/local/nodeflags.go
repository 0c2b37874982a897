package local

import (
	"fmt"
	"strconv"
	"strings"
)

// WithdrawalAddress is the withdrawal address of all deposits. It never receives ETH, because a development chain has no
// withdrawals.
const WithdrawalAddress = "0x000000000000000000000000000000000000dEaD"

// nodeName returns n1 for index 0.
func nodeName(i int) string { return "n" + strconv.Itoa(i+1) }

// Settings are read whenever a node starts, so tests can change them between starts.
type Settings struct {
	// KEK is the path of the key-encryption key.
	KEK string
	// Seals, if set, returns the values of --seal for node i. If it is nil, all nodes use the key file at KEK.
	Seals func(i int) []string
	// Founders lists the nodes that bootstrap the cluster, as NAME=HOST:PORT. If it is empty, all nodes take part in the bootstrap.
	Founders []string
	// Flags, if set, returns additional flags for node i. They override the flags that the launcher sets.
	Flags func(i int) []string
	// Env contains additional environment variables for the nodes.
	Env []string
}

// site has the configuration of all nodes of the local cluster.
type site struct {
	Settings
	folder  *folder
	ports   ports
	funding funding
	// faucet is the account from which the command "fund" pays. It is unset unless the funding account has a limited balance.
	faucet funding
	tokens tokens
	tls    certificates
	chain  ClusterChain
	// withoutSigner omits the flags of the remote signer and of the simulated beacon chain.
	withoutSigner bool
}

func (s *site) apiURL(i int) string { return s.tls.scheme() + "://" + address(s.ports.API[i]) }

func (s *site) signerURL(i int) string { return s.tls.scheme() + "://" + address(s.ports.Signer[i]) }

func (s *site) apiURLs() []string {
	list := make([]string, len(s.ports.API))
	for i := range list {
		list[i] = s.apiURL(i)
	}
	return list
}

func (s *site) peers() string {
	if len(s.Founders) > 0 {
		return strings.Join(s.Founders, ",")
	}
	list := make([]string, len(s.ports.Raft))
	for i, port := range s.ports.Raft {
		list[i] = nodeName(i) + "=" + address(port)
	}
	return strings.Join(list, ",")
}

func (s *site) dataDir(i int) string { return s.folder.in(nodeName(i), "data") }

func (s *site) log(i int) string { return s.folder.in(nodeName(i), "log") }

func (s *site) serverArgs(i int) []string {
	raft := address(s.ports.Raft[i])
	args := []string{
		"server",
		"--name", nodeName(i),
		"--data-dir", s.dataDir(i),
		"--api-addr", address(s.ports.API[i]),
		"--advertise-api", s.apiURL(i),
		"--raft-addr", raft,
		"--advertise-raft", raft,
		"--peers", s.peers(),
		"--token-hashes", s.tokens.Hashes,
		// The rate limit is off, because benchmarks send all their requests with a few tokens and would exceed it.
		"--rate-limit", "0",
		"--seal", strings.Join(s.sealArgs(i), ","),
		"--execution-rpc", s.chain.RPC,
		"--network", "custom",
		"--withdrawal-address", WithdrawalAddress,
		"--amount-gwei", "32000000000",
		"--funding-keystore", s.funding.Keystore,
		"--funding-password-file", s.funding.Password,
		"--deposits-in-flight", "16",
		"--witness", "none",
		"--rest-after-proof", "0s",
		"--assignments-public",
		"--audit-file", s.folder.in(nodeName(i), "audit.jsonl"),
		"--log-format", "text",
		"--log-level", "info",
	}
	if c := s.chain; c.ChainID != 0 {
		args = append(args, "--chain-id", strconv.FormatUint(c.ChainID, 10), "--deposit-contract", c.DepositContract,
			"--fork-version", c.ForkVersion, "--confirmations", "1")
	}
	if !s.withoutSigner {
		args = append(args, s.signerArgs(i)...)
	}
	args = append(args, s.tls.serverArgs(i)...)
	if s.Flags != nil {
		args = append(args, s.Flags(i)...)
	}
	return args
}

func (s *site) signerArgs(i int) []string {
	beacon := s.beacon()
	return []string{
		"--signer-addr", address(s.ports.Signer[i]),
		"--genesis-time", strconv.FormatInt(beacon.GenesisTime, 10),
		"--genesis-validators-root", beacon.GenesisValidatorsRoot,
		"--seconds-per-slot", strconv.FormatInt(beacon.SecondsPerSlot, 10),
		"--slots-per-epoch", strconv.FormatInt(beacon.SlotsPerEpoch, 10),
	}
}

func (s *site) sealArgs(i int) []string {
	if s.Seals == nil {
		return []string{"file:" + s.KEK}
	}
	return s.Seals(i)
}

// clientArgs returns the arguments of a client command. The parameter token is the path of a token file.
func (s *site) clientArgs(token, name string, args ...string) []string {
	access := append([]string{name, "--server", strings.Join(s.apiURLs(), ","), "--token-file", token}, s.tls.clientArgs()...)
	return append(access, args...)
}

func (s *site) mnemonic() string { return s.folder.in("mnemonic") }

// example returns the name and the folder of the example pod with index i.
func (s *site) example(i int) (pod, out string) {
	pod = fmt.Sprintf("validator-%d", i)
	return pod, s.folder.in("pods", pod)
}
