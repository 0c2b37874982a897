package server

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/client/cli"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/outside"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	networkCustom = "custom"
	presetMinimal = "minimal"
)

func (o *depositOptions) isMinimal() bool {
	looksMinimal := o.preset == "" && o.slotsPerEpoch == 8
	return o.preset == presetMinimal || looksMinimal
}

func (o *depositOptions) resolveNetwork() (validator.Network, error) {
	custom := o.chainID != 0 || o.contract != "" || o.forkVersion != "" || o.confirmations != 0
	if o.network != networkCustom {
		if custom {
			return validator.Network{}, errors.New(
				"--chain-id, --deposit-contract, --fork-version and --confirmations need --network custom")
		}
		n, err := validator.NetworkByName(o.network)
		if err != nil {
			return n, fmt.Errorf("--network: %w, or %s", err, networkCustom)
		}
		return n, nil
	}
	n := validator.Network{Name: networkCustom, ChainID: o.chainID}
	if o.chainID == 0 {
		return n, errors.New("--chain-id is required with --network custom")
	}
	version, err := hex.DecodeString(strings.TrimPrefix(o.forkVersion, "0x"))
	if err != nil || len(version) != len(n.ForkVersion) {
		return n, fmt.Errorf("--fork-version %q: expected 0x and 8 hex digits", o.forkVersion)
	}
	n.ForkVersion = [4]byte(version)
	n.DepositContract, err = validator.ParseAddress(o.contract)
	if err != nil {
		return n, fmt.Errorf("--deposit-contract: %w", err)
	}
	return n, nil
}

// networkIdentity returns what the flags say about the network, or nil if they say nothing. Invalid
// flags are reported where they are used.
func (o *depositOptions) networkIdentity() *fsmpb.Network {
	n := &fsmpb.Network{ChainId: o.chainID, GenesisTime: o.customGenesisTime()}
	if public, err := validator.NetworkByName(o.network); err == nil {
		n.ChainId = public.ChainID
	}
	if chain, err := o.beaconChain(); err == nil && chain != nil {
		n.GenesisValidatorsRoot = chain.GenesisValidatorsRoot[:]
	} else if n.GetChainId() == 0 {
		return nil
	}
	return n
}

// splitNetworkIdentity divides [depositOptions.networkIdentity] into what the operator gave, and
// what the node learned from a beacon node or from its data folder.
func (o *depositOptions) splitNetworkIdentity() (given, learned *fsmpb.Network) {
	given = o.networkIdentity()
	learned = &fsmpb.Network{}
	if given == nil || o.network != networkCustom {
		return given, learned
	}
	if !o.flags.Changed("chain-id") {
		learned.ChainId = given.GetChainId()
		given.ChainId = 0
	}
	if !o.flags.Changed("genesis-validators-root") {
		learned.GenesisValidatorsRoot = given.GetGenesisValidatorsRoot()
		given.GenesisValidatorsRoot = nil
	}
	if !o.flags.Changed("genesis-time") {
		learned.GenesisTime = given.GetGenesisTime()
		given.GenesisTime = 0
	}
	return given, learned
}

// customGenesisTime returns the genesis time of a custom network in Unix seconds. It returns 0 if
// the time is unknown, and on a public network, whose genesis never changes.
func (o *depositOptions) customGenesisTime() uint64 {
	if o.network != networkCustom {
		return 0
	}
	return uint64(max(0, o.genesisTime))
}

// beaconChain returns the chain parameters that slashing protection needs, or nil if the flags do
// not define them.
func (o *depositOptions) beaconChain() (*validators.Chain, error) {
	c := &validators.Chain{SecondsPerSlot: o.secondsPerSlot, SlotsPerEpoch: o.slotsPerEpoch}
	if c.SecondsPerSlot < 1 || c.SlotsPerEpoch < 1 {
		return nil, fmt.Errorf("--seconds-per-slot %d, --slots-per-epoch %d: expected at least 1",
			c.SecondsPerSlot, c.SlotsPerEpoch)
	}
	if o.preset != "" && o.preset != "mainnet" && o.preset != presetMinimal {
		return nil, fmt.Errorf("--preset %q: expected mainnet or minimal; for Gnosis Chain, use mainnet",
			o.preset)
	}
	if o.network == "" || o.network == networkCustom {
		if o.genesisTime == 0 && o.genesisRoot == "" {
			return nil, nil
		}
		root, err := hex.DecodeString(strings.TrimPrefix(o.genesisRoot, "0x"))
		if err != nil || len(root) != len(c.GenesisValidatorsRoot) || o.genesisTime < 1 {
			return nil, fmt.Errorf(
				"--genesis-time %d, --genesis-validators-root %q: expected Unix seconds, and 0x with 64 hex digits",
				o.genesisTime, o.genesisRoot)
		}
		c.GenesisTime = time.Unix(o.genesisTime, 0)
		c.GenesisValidatorsRoot = [32]byte(root)
		return c, nil
	}
	if o.genesisTime != 0 || o.genesisRoot != "" || o.secondsPerSlot != 12 || o.slotsPerEpoch != 32 || o.preset != "" {
		return nil, errors.New("--genesis-time, --genesis-validators-root, --seconds-per-slot, " +
			"--preset and --slots-per-epoch need --network custom")
	}
	n, err := validator.NetworkByName(o.network)
	if err != nil {
		return nil, fmt.Errorf("--network: %w, or %s", err, networkCustom)
	}
	c.GenesisTime = time.Unix(int64(n.GenesisTime), 0) //nolint:gosec // a constant
	c.GenesisValidatorsRoot = n.GenesisValidatorsRoot
	c.CapellaForkVersion = n.CapellaForkVersion
	return c, nil
}

const (
	networkTimeout     = 5 * time.Second
	flagSecondsPerSlot = "seconds-per-slot"
)

// learnNetwork asks the beacon node for the parameters of a custom network, unless the data folder
// already has matching parameters. It fills in the flags that were not given, and fails if a given
// flag differs from the answer.
func (o *options) learnNetwork(ctx context.Context) error {
	d := &o.deposits
	if o.beaconAPI == "" || d.network != networkCustom {
		return nil
	}
	if stored := readNetworkCache(o.node.dataDir); stored != nil && d.compareNetwork(stored.values) == nil {
		return d.setNetwork(stored.values)
	}
	services, err := o.openBeaconNodes(nil)
	if err != nil {
		return err
	}
	p, err := askBeaconNodes(ctx, services, o.beaconAPI.urls())
	switch {
	case errors.Is(err, beaconapi.ErrConfig):
		return cli.UsageError(fmt.Errorf("--beacon-api: %w", err))
	case err != nil && o.needsNetworkParameters():
		return fmt.Errorf("cannot read the parameters of the custom network from a beacon node: %w", err)
	case err != nil:
		return nil //nolint:nilerr // The flags already describe the network.
	}
	d.learned = map[string]string{
		"chain-id": p.ChainID, "deposit-contract": p.DepositContract, "fork-version": p.GenesisForkVersion,
		"genesis-time": p.GenesisTime, "genesis-validators-root": p.GenesisValidatorsRoot,
		flagSecondsPerSlot: p.SecondsPerSlot, "slots-per-epoch": p.SlotsPerEpoch,
		"preset": map[string]string{"64": "mainnet", "4": presetMinimal}[p.MaxCommitteesPerSlot],
	}
	maps.DeleteFunc(d.learned, func(_, value string) bool { return value == "" })
	if err := d.compareNetwork(d.learned); err != nil {
		return err
	}
	if err := d.setNetwork(d.learned); err != nil {
		return err
	}
	if o.needsNetworkParameters() {
		return errors.New("the beacon node does not report all parameters of the custom network: " +
			"check --beacon-api, or set the parameters with flags")
	}
	return nil
}

// needsNetworkParameters reports whether the node cannot start with the given flags alone.
func (o *options) needsNetworkParameters() bool {
	d := &o.deposits
	hasIdentity := d.chainID != 0 && d.forkVersion != "" && d.contract != ""
	hasGenesis := d.genesisTime != 0 && d.genesisRoot != ""
	needsGenesis := o.signer.addr != "" || d.genesisTime != 0 || d.genesisRoot != ""
	return !hasIdentity || (needsGenesis && !hasGenesis)
}

// askBeaconNodes returns the answer that most beacon nodes give, so that one misconfigured node
// does not decide. In a tie, the order of urls decides.
func askBeaconNodes(
	ctx context.Context, services *outside.Services, urls []string,
) (best beaconapi.Parameters, err error) {
	answers := make([]beaconapi.Parameters, len(urls))
	failures := make([]error, len(urls))
	var asking sync.WaitGroup
	for i, url := range urls {
		asking.Go(func() {
			answers[i], failures[i] = beaconapi.AskParameters(ctx,
				beaconapi.Config{URL: url, Services: services, Timeout: networkTimeout})
		})
	}
	asking.Wait()
	votes := make(map[beaconapi.Parameters]int)
	for i, p := range answers {
		if failures[i] == nil {
			votes[p]++
		}
	}
	if len(votes) == 0 {
		return best, errors.Join(failures...)
	}
	return slices.MaxFunc(answers, func(a, b beaconapi.Parameters) int { return votes[a] - votes[b] }), nil
}

func (o *depositOptions) compareNetwork(answers map[string]string) (err error) {
	normalize := func(value string) string { return strings.TrimPrefix(strings.ToLower(value), "0x") }
	for _, name := range slices.Sorted(maps.Keys(answers)) {
		if f := o.flags.Lookup(name); f != nil && f.Changed && normalize(f.Value.String()) != normalize(answers[name]) {
			err = errors.Join(err,
				fmt.Errorf(
					"--%s is %s, but the beacon node reports %q: omit or correct the flag, or check --beacon-api",
					name, f.Value, answers[name]))
		}
	}
	return err
}

func (o *depositOptions) setNetwork(answers map[string]string) error {
	o.hasLearnedSlots = answers[flagSecondsPerSlot] != ""
	for name, value := range answers {
		if f := o.flags.Lookup(name); f != nil && !f.Changed {
			if err := f.Value.Set(value); err != nil {
				return fmt.Errorf("the beacon node's value %q for --%s is not supported: %w", value, name, err)
			}
		}
	}
	return nil
}

// storeNetwork writes the network parameters to the data folder if they were just fetched from the
// beacon node. The data folder must be open.
func (o *depositOptions) storeNetwork(dataDir string) error {
	if o.learned == nil {
		return nil
	}
	return (&networkCache{dataDir, o.learned}).write()
}

const (
	networkFile = "network.json"
	// cacheInterval is the time between two comparisons of networkFile with the genesis time that
	// the cluster has recorded.
	cacheInterval = time.Second
)

// networkCache is a file in the data folder with the network parameters that a beacon node
// returned. It lets a node start and sign while its beacon node is down.
type networkCache struct {
	dataDir string
	// values is keyed by the names of flags.
	values map[string]string
}

// readNetworkCache returns nil if the file is missing or damaged.
func readNetworkCache(dataDir string) *networkCache {
	c := &networkCache{dataDir: dataDir}
	text, err := os.ReadFile(filepath.Join(dataDir, networkFile))
	if err != nil || json.Unmarshal(text, &c.values) != nil || c.values == nil {
		return nil
	}
	return c
}

func (c *networkCache) write() error {
	text, err := json.Marshal(c.values)
	if err == nil {
		err = atomicfile.Write(filepath.Join(c.dataDir, networkFile), text)
	}
	if err != nil {
		return fmt.Errorf("store the parameters of the network: %w", err)
	}
	return nil
}

// syncGenesisTime keeps the file's genesis time equal to the genesis time that the cluster has
// recorded, until ctx ends. A restart is therefore enough to give the node the right time after the
// record was corrected, or after the node learned a wrong time from a misconfigured beacon node.
func (c *networkCache) syncGenesisTime(ctx context.Context, view func() *fsm.View, log *slog.Logger) {
	for ended := false; !ended; {
		// Compare once more after ctx ends, in case the node is restarted right after a correction.
		ended = sleep.For(ctx, cacheInterval) != nil
		seconds := view().Meta().GetNetwork().GetGenesisTime()
		recorded := strconv.FormatUint(seconds, 10)
		if seconds == 0 || c.values["genesis-time"] == recorded {
			continue
		}
		c.values["genesis-time"] = recorded
		if err := c.write(); err != nil {
			log.Warn("cannot store recorded genesis time", "error", err)
		}
	}
}

// addGenesis adds the components that watch and record the genesis time of a custom network. It
// must run before the node is opened.
func (o *options) addGenesis(c *components) error {
	if o.beaconAPI == "" || o.deposits.network != networkCustom {
		return nil
	}
	cfg, err := o.beaconConfig()
	if err != nil {
		return err
	}
	cfg.Timeout = networkTimeout
	c.genesis, err = beacon.NewGenesis(cfg)
	if err != nil {
		return fmt.Errorf("--beacon-api: %w", err)
	}
	c.beaconControllers = append(c.beaconControllers,
		node.ControllerFunc("genesis", func(ctx context.Context, s *node.Session) error {
			return c.genesis.Record(ctx, s)
		}))
	return nil
}

// checkChain returns an error while the beacon nodes describe a different network than the
// cluster's data. It checks their current answers, and the earlier answer with which this node was
// started.
func (c *components) checkChain(view *fsm.View) error {
	if c.genesis == nil {
		return nil
	}
	if err := c.genesis.CheckChain(view); err != nil {
		return err
	}
	if !view.Contradicts(c.learnedNetwork) {
		return nil
	}
	return fmt.Errorf("this node uses %s, which a beacon node reported earlier, but the cluster's data belongs to "+
		"%s; see \"A member has another network\" in the runbook",
		fsm.DescribeNetwork(c.learnedNetwork), fsm.DescribeNetwork(view.Network()))
}

// chainNotes returns a line for /readyz while [components.checkChain] fails.
func (c *components) chainNotes() []node.Check {
	if err := c.checkChain(c.node.View()); err != nil {
		return []node.Check{{Name: facts.ChainCheck, Detail: err.Error()}}
	}
	return nil
}
