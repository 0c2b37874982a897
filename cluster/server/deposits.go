package server

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/spf13/pflag"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/depositindex"
	"github.com/keysteward/keysteward/node/ethereum/deposits"
	"github.com/keysteward/keysteward/node/ethereum/funding"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/outside"
)

const (
	flagDeposits = "deposits"
	weiPerGwei   = 1_000_000_000
	// maxFeeGwei is the upper limit of --max-fee-gwei: one ETH per gas. A higher value must be a
	// typing error.
	maxFeeGwei = 1_000_000_000
)

// depositOptions are the flags about the chain, deposits and their funding.
type depositOptions struct {
	// flags contains all flags of this struct, so that the code can tell which of them were given.
	flags          *pflag.FlagSet
	rpc            []string
	headersFile    string
	clients        *outside.Services // clients is set by openServices.
	network        string
	chainID        uint64
	genesisTime    int64
	genesisRoot    string
	secondsPerSlot int64
	// hasLearnedSlots is set if secondsPerSlot comes from a beacon node.
	hasLearnedSlots bool
	slotsPerEpoch   int64
	preset          string
	// learned has the parameters of a custom network, as the beacon node returned them. The keys
	// are flag names.
	learned                map[string]string
	contract, forkVersion  string
	confirmations          uint64
	startBlock             uint64
	startIndexes           []uint
	indexAll               bool
	seedUnusedBeforeStart  bool
	withdrawalAddress      string
	allowedOwners          []string
	compounding, bls       bool
	maxFeeGwei             uint64
	amountGwei             uint64
	keystore, passwordFile string
	signer, signerAddress  string
	inFlight               int
	maxPerDay              int
	spareKeys              int
	onOff                  string
	beforeIzar             bool
	pqContract             string
}

func (o *depositOptions) bind(all *pflag.FlagSet) {
	f := pflag.NewFlagSet("deposits", pflag.ContinueOnError)
	f.SortFlags = false
	o.flags = f
	f.StringSliceVar(&o.rpc, "execution-rpc", nil,
		"JSON-RPC URL of an execution client; repeat for failover; without it, no deposits are made")
	f.StringVar(&o.headersFile, "execution-rpc-headers-file", "",
		"file with HTTP headers for --execution-rpc"+headersHelp)
	f.StringVar(&o.network, "network", "", "Ethereum network: mainnet, hoodi, sepolia (deposits need its gating "+
		"token) or custom; holesky is shut down. The parameters of a custom network are read from "+
		"--beacon-api unless flags set them")
	f.Uint64Var(&o.chainID, "chain-id", 0, "chain ID of a custom network")
	f.Int64Var(&o.genesisTime, "genesis-time", 0,
		"genesis time of a custom network's beacon chain in Unix seconds, for slashing protection")
	f.StringVar(&o.genesisRoot, "genesis-validators-root", "",
		"genesis validators root of a custom network, 0x…, for slashing protection (EIP-3076)")
	f.Int64Var(&o.secondsPerSlot, flagSecondsPerSlot, 12, "seconds per slot on a custom network")
	f.Int64Var(&o.slotsPerEpoch, "slots-per-epoch", 32, "slots per epoch on a custom network")
	f.StringVar(&o.preset, "preset", "",
		"preset of a custom network: mainnet or minimal (default: minimal if an epoch has 8 slots)")
	f.StringVar(&o.contract, "deposit-contract", "", "deposit contract of a custom network, 0x…")
	f.StringVar(&o.forkVersion, "fork-version", "", "genesis fork version of a custom network, 0x and 8 hex digits")
	f.Uint64Var(&o.confirmations, "confirmations", 0,
		"number of blocks after which a deposit is final on a custom network (default: wait for finality)")
	f.Uint64Var(&o.startBlock, "deposit-start-block", 0, "first block to search for deposits, "+
		"such as the one that created the deposit contract; "+
		"if the contract has older deposits, also set --seed-unused-before-start-block")
	f.BoolVar(&o.seedUnusedBeforeStart, "seed-unused-before-start-block", false,
		"confirm that keys of this seed have no deposits before --deposit-start-block; "+
			"a key with such a deposit would be deposited twice")
	f.BoolVar(&o.indexAll, "index-all-deposits", false,
		"read all earlier deposits from the execution client, even with --beacon-api; the client must keep all logs")
	f.UintSliceVar(&o.startIndexes, "seed-start-indexes", nil,
		"additional key indexes at which to start searching for existing deposits of the seed, "+
			"besides 0 and round numbers; can also be set after keysteward init")
	f.StringVar(&o.withdrawalAddress, "withdrawal-address", "", "execution address for withdrawals (credentials 0x01)")
	f.StringSliceVar(&o.allowedOwners, "allowed-withdrawal-addresses", nil,
		"withdrawal addresses, besides --withdrawal-address, for which the cluster may pay deposits and top-ups")
	f.BoolVar(&o.compounding, "compounding", false,
		"create compounding validators (credentials 0x02; needs --withdrawal-address)")
	f.BoolVar(&o.bls, "bls-withdrawal", false,
		"derive withdrawal keys from the same seed (credentials 0x00); the Heze fork burns such deposits")
	f.Uint64Var(&o.amountGwei, "amount-gwei", 32_000_000_000, "deposit per key in gwei")
	f.StringVar(&o.keystore, "funding-keystore", "", "keystore file of the funding account")
	f.StringVar(&o.passwordFile, "funding-password-file", "", "file with the password of --funding-keystore")
	f.StringVar(&o.signer, "funding-signer", "",
		"URL or socket path of an external signer for the funding account: "+
			"clef, or one with eth_signTransaction, such as Web3Signer")
	f.StringVar(&o.signerAddress, "funding-address", "", "address of the funding account (needs --funding-signer)")
	f.Uint64Var(&o.maxFeeGwei, "max-fee-gwei", deposits.DefaultMaxFeeGwei,
		"maximum fee per gas in gwei; a stuck deposit transaction is replaced with higher fees up to this limit")
	f.IntVar(&o.inFlight, "deposits-in-flight", deposits.DefaultInFlight,
		"maximum number of deposits that are signed but not yet included in a block")
	f.IntVar(&o.maxPerDay, flagMaxDeposits, 0,
		"maximum number of deposits signed within 24 hours of cluster time; further deposits wait; an explicit 0 "+
			"means no limit (default: 10 on mainnet, no limit elsewhere)")
	f.IntVar(&o.spareKeys, "spare-keys", 0, "number of spare keys to keep ready beyond current requests")
	f.StringVar(&o.onOff, flagDeposits, "on",
		"whether the cluster makes new deposits: on or off; with off, it needs no funding account, and rejects "+
			"requests for more keys than are free")
	f.BoolVar(&o.beforeIzar, flagBeforeIzar, false,
		"pay for new validators and top-ups on mainnet, and on a public network that schedules the Izar fork; "+
			"a deposit that is still queued at that fork is at best refunded")
	f.StringVar(&o.pqContract, flagPQContract, "",
		"address of the contract that registers post-quantum keys (EIP-8483), 0x…, for as long as the execution "+
			"client names none; take it from the EIP, because requests to any other address have no effect")
	all.AddFlagSet(f)
}

// check validates the flags without reading the funding account's files.
func (o *depositOptions) check(hasBeacon bool) error {
	_, err := o.configWith(hasBeacon, func(_, _ string) (*funding.Keystore, error) {
		return new(funding.Keystore), nil
	})
	return err
}

// config returns the configuration of the deposit controller. Without an execution client there are
// no deposits, so it rejects the deposit flags. If hasBeacon is true, it still accepts the flags
// that identify the network, because the node needs them to watch for validator exits.
func (o *depositOptions) config(hasBeacon bool) (deposits.Config, error) {
	return o.configWith(hasBeacon, funding.FromKeystore)
}

func (o *depositOptions) configWith(hasBeacon bool, open keystoreOpener) (deposits.Config, error) {
	cfg := deposits.Config{
		Config: depositindex.Config{
			RPC:           o.rpc,
			Services:      o.clients,
			Confirmations: o.confirmations,
			StartBlock:    o.startBlock,
		},
		AmountGwei:   o.amountGwei,
		InFlight:     o.inFlight,
		UnusedBefore: o.seedUnusedBeforeStart,
		MaxFeeWei:    o.maxFeeGwei * weiPerGwei,
		MaxPerDay:    o.depositLimit(),
		Off:          o.disabled(),
		SpareKeys:    o.spareKeys,
		StartIndexes: o.seedStartIndexes(),
	}
	hasCustomSlots := o.genesisTime != 0 && (o.flags.Changed(flagSecondsPerSlot) || o.hasLearnedSlots)
	if hasCustomSlots {
		cfg.Poll = deposits.PollFor(time.Duration(o.secondsPerSlot) * time.Second)
	}
	if o.onOff != "on" && o.onOff != "off" {
		return cfg, fmt.Errorf("--%s %q: expected on or off", flagDeposits, o.onOff)
	}
	if len(o.rpc) == 0 {
		return cfg, errors.Join(o.rejectUnusedFlags(hasBeacon), cfg.Check())
	}
	if o.seedUnusedBeforeStart && o.startBlock == 0 {
		return cfg, errors.New("--seed-unused-before-start-block needs a --deposit-start-block above 0")
	}
	if o.maxPerDay < 0 || o.maxPerDay > math.MaxInt32 {
		return cfg, fmt.Errorf("--max-deposits-per-day %d: expected 0 or more", o.maxPerDay)
	}
	if o.spareKeys < 0 || o.spareKeys > fsm.MaxSpareKeys {
		return cfg, fmt.Errorf("--spare-keys %d: expected 0 to %d", o.spareKeys, fsm.MaxSpareKeys)
	}
	if o.maxFeeGwei == 0 || o.maxFeeGwei > maxFeeGwei {
		return cfg, fmt.Errorf("--max-fee-gwei %d: expected 1 to %d", o.maxFeeGwei, maxFeeGwei)
	}
	_, err := o.parsePQContract()
	if err != nil {
		return cfg, err
	}
	cfg.Network, err = o.resolveNetwork()
	if err != nil {
		return cfg, err
	}
	watchOnly := o.disabled() && o.keystore+o.passwordFile+o.signer+o.signerAddress == ""
	cfg.Withdrawal, err = o.withdrawal()
	if err != nil && (!watchOnly || o.withdrawalAddress != "") {
		return cfg, err
	}
	if o.withdrawalAddress != "" {
		if err := cfg.Network.CheckRecipient(cfg.Withdrawal.To); err != nil {
			return cfg, fmt.Errorf("--withdrawal-address: %w", err)
		}
	}
	cfg.AllowedOwners, err = o.parseAllowedOwners()
	if err != nil {
		return cfg, err
	}
	if watchOnly {
		cfg.Funding = funding.None{}
	} else {
		cfg.Funding, err = o.funding(open)
		if err != nil {
			return cfg, err
		}
	}
	return cfg, cfg.Check()
}

func (o *depositOptions) parseAllowedOwners() (owners []common.Address, err error) {
	for _, text := range o.allowedOwners {
		address, err := validator.ParseAddress(strings.TrimSpace(text))
		if err != nil {
			return nil, fmt.Errorf("--allowed-withdrawal-addresses: %w", err)
		}
		owners = append(owners, address)
	}
	return owners, nil
}

// defaultPool returns the settings of the default pool, which come from the flags.
func (o *depositOptions) defaultPool() wire.PoolSpec {
	return wire.PoolSpec{
		WithdrawalAddress: o.withdrawalAddress, Compounding: o.compounding, AmountGwei: httpserver.Int(o.amountGwei),
	}
}

func (o *depositOptions) seedStartIndexes() (starts []uint64) {
	for _, index := range o.startIndexes {
		starts = append(starts, uint64(index))
	}
	return starts
}

// mayLackDepositEvents reports whether the network can have genesis validators without a
// DepositEvent. On mainnet, all genesis validators made deposits.
func (o *depositOptions) mayLackDepositEvents() bool { return o.network != "mainnet" }

// disabled reports whether deposits are disabled. Pods can then get only existing keys that no
// other pod holds.
func (o *depositOptions) disabled() bool { return o.onOff == "off" }

// rejectUnusedFlags is for nodes without an execution client. It rejects the deposit flags, because
// they would have no effect. --network is allowed, because it also determines the minimum
// quarantine of released keys (--rest-after-proof).
func (o *depositOptions) rejectUnusedFlags(hasBeacon bool) (err error) {
	used := []string{
		"network", "genesis-time", "genesis-validators-root", "fork-version", flagSecondsPerSlot,
		"slots-per-epoch", "preset", flagDeposits,
	}
	if hasBeacon {
		used = append(used, "chain-id", "fork-version", "deposit-contract")
	}
	if hasBeacon && o.mayLackDepositEvents() {
		// The search for the seed's genesis validators needs only the beacon node.
		used = append(used, "seed-start-indexes")
	}
	o.flags.VisitAll(func(f *pflag.Flag) {
		if f.Changed && !slices.Contains(used, f.Name) && err == nil {
			err = fmt.Errorf("--execution-rpc is missing: --%s needs it", f.Name)
		}
	})
	return err
}

// depositEvents returns a function that reports the progress of the deposit index, or nil if the
// node has no execution client.
func depositEvents(cfg deposits.Config, x *depositindex.Index) func() wire.DepositEvents {
	if len(cfg.RPC) == 0 {
		return nil
	}
	return func() wire.DepositEvents {
		s := x.Status()
		return wire.DepositEvents{
			//nolint:gosec // counts of blocks and events
			NextBlock: int64(s.NextBlock), Head: int64(s.Head), Events: int64(s.Events), Complete: s.Complete,
			Waiting: wire.Reason{Code: string(s.Code), Detail: s.Detail},
		}
	}
}

func (o *depositOptions) withdrawal() (deposits.Withdrawal, error) {
	switch {
	case o.bls && (o.withdrawalAddress != "" || o.compounding):
		return deposits.Withdrawal{}, errors.New(
			"--bls-withdrawal cannot be combined with --withdrawal-address or --compounding")
	case o.bls:
		return deposits.Withdrawal{Kind: deposits.BLS}, nil
	case o.withdrawalAddress == "":
		return deposits.Withdrawal{}, errors.New(
			"missing withdrawal credentials: set --withdrawal-address or --bls-withdrawal")
	}
	to, err := validator.ParseAddress(o.withdrawalAddress)
	if err != nil {
		return deposits.Withdrawal{}, fmt.Errorf("--withdrawal-address: %w", err)
	}
	kind := deposits.Address
	if o.compounding {
		kind = deposits.Compounding
	}
	return deposits.Withdrawal{Kind: kind, To: to}, nil
}

type keystoreOpener func(keyFile, passwordFile string) (*funding.Keystore, error)

// funding returns the funding account, from a keystore file or an external signer.
func (o *depositOptions) funding(open keystoreOpener) (funding.Signer, error) {
	keystore := o.keystore != "" || o.passwordFile != ""
	signer := o.signer != "" || o.signerAddress != ""
	switch {
	case keystore && signer:
		return nil, errors.New("--funding-keystore cannot be combined with --funding-signer")
	case signer && (o.signer == "" || o.signerAddress == ""):
		return nil, errors.New("--funding-signer and --funding-address must be set together")
	case signer:
		address, err := validator.ParseAddress(o.signerAddress)
		if err != nil {
			return nil, fmt.Errorf("--funding-address: %w", err)
		}
		f, err := funding.FromExternal(o.signer, address)
		if err != nil {
			return nil, fmt.Errorf("--funding-signer: %w", err)
		}
		return f, nil
	case o.keystore != "" && o.passwordFile == "":
		return nil, errors.New("--funding-keystore needs --funding-password-file; " +
			"a key in hexadecimal must first be encrypted, for example with geth account import")
	case o.keystore == "":
		return nil, errors.New("--execution-rpc needs a funding account: --funding-keystore and " +
			"--funding-password-file, or --funding-signer and --funding-address; if all deposits are paid " +
			"outside the cluster, set --deposits off")
	}
	f, err := open(o.keystore, o.passwordFile)
	if err != nil {
		return nil, fmt.Errorf("--funding-keystore: %w", err)
	}
	return f, nil
}
