package local

import (
	"fmt"
	"strconv"
	"strings"
)

// WithdrawalAddress never gets anything, because a development chain has no withdrawals.
const WithdrawalAddress = "0x000000000000000000000000000000000000dEaD"

// nodeName returns n1 for index 0.
func nodeName(i int) string { return "n" + strconv.Itoa(i+1) }

// site is the configuration of all nodes.
type site struct {
	folder   *folder
	ports    ports
	funding  funding
	faucet   funding // source of `fund`; unset if the funding account has plenty
	tokens   tokens
	kek      string               // file
	seals    func(i int) []string // values of --seal instead of the file kek; may be nil
	tls      certificates
	chain    ClusterChain
	founders []string             // NAME=HOST:PORT; default: all nodes
	more     func(i int) []string // flags of a node that override ours; may be nil
	env      []string             // additional environment variables
	// withoutSigner omits signerArgs.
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
	if len(s.founders) > 0 {
		return strings.Join(s.founders, ",")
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
		"--rate-limit", "0", // benchmarks use few tokens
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
	if s.more != nil {
		args = append(args, s.more(i)...)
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
	if s.seals == nil {
		return []string{"file:" + s.kek}
	}
	return s.seals(i)
}

// clientArgs returns the command line of a client command; token is a path.
func (s *site) clientArgs(token, name string, args ...string) []string {
	access := append([]string{name, "--server", strings.Join(s.apiURLs(), ","), "--token-file", token}, s.tls.clientArgs()...)
	return append(access, args...)
}

func (s *site) mnemonic() string { return s.folder.in("mnemonic") }

// example returns the name and folder of an example pod, from 0.
func (s *site) example(i int) (pod, out string) {
	pod = fmt.Sprintf("validator-%d", i)
	return pod, s.folder.in("pods", pod)
}
