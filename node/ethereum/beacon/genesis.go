package beacon

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/beaconapi"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// genesisInterval is the time between two questions to a beacon node for its genesis time.
	genesisInterval = 4 * time.Second
	// recordInterval is the time between two attempts to record the genesis time.
	recordInterval = 250 * time.Millisecond
)

// Genesis follows the genesis times of a member's beacon nodes on a custom network. If such a
// network is started again from the same mnemonic, nothing else tells the two chains apart.
type Genesis struct {
	nodes *beaconapi.Nodes
	// answers has the last answer of each beacon node, or nil before its first. Silence changes
	// nothing, so that an outage neither stops the cluster nor lets it continue after a reset. An
	// answer for another network counts as silence, because it says nothing about this one.
	answers []atomic.Pointer[beaconapi.Genesis]
	start   startCheck
}

// NewGenesis does not connect to a beacon node. Errors wrap ErrConfig.
func NewGenesis(cfg Config) (*Genesis, error) {
	nodes, err := beaconapi.NewNodes(cfg)
	if err != nil {
		return nil, err
	}
	return &Genesis{nodes: nodes, answers: make([]atomic.Pointer[beaconapi.Genesis], len(nodes.Clients))}, nil
}

// Watch asks all beacon nodes until ctx ends. It runs on every member, because every member signs.
func (g *Genesis) Watch(ctx context.Context) {
	defer g.nodes.Config.HTTP.CloseIdleConnections()
	var asking sync.WaitGroup
	for i, c := range g.nodes.Clients {
		asking.Go(func() {
			for {
				if answer, err := c.Genesis(ctx); err == nil {
					g.answers[i].Store(&answer)
				}
				if sleep.For(ctx, genesisInterval) != nil {
					return
				}
			}
		})
	}
	asking.Wait()
}

// Record is the leader's controller. It records the genesis time whenever the state lacks one, as
// after an upgrade or a restore.
func (g *Genesis) Record(ctx context.Context, s Session) error {
	for sleep.For(ctx, recordInterval) == nil {
		if recordedGenesis(s.View()) != 0 {
			continue
		}
		observed := &fsmpb.ObserveGenesis{GenesisTime: g.recordableTime(s.View())}
		cmd := &fsmpb.Command{
			Caller: fsmpb.ControllerCaller("genesis"), Body: fsmpb.BodyOf(observed),
		}
		if observed.GetGenesisTime() == 0 || s.View().Accepts(cmd) != nil {
			continue
		}
		if _, err := s.Propose(ctx, cmd); err != nil {
			return fmt.Errorf("record the genesis time: %w", err)
		}
	}
	return nil
}

func recordedGenesis(view *fsm.View) uint64 { return view.Meta().GetNetwork().GetGenesisTime() }

// recordableTime returns the answer that may be recorded, or 0. One odd beacon node must not
// decide, since its time would stop all members. So the answer must be the time with which this
// member runs, or without one, that of most beacon nodes.
func (g *Genesis) recordableTime(view *fsm.View) uint64 {
	own := g.nodes.Config.GenesisTime
	times := g.times(view)
	for _, seconds := range times {
		isMajority := own == 0 && 2*occurrences(times, seconds) > len(times)
		if seconds != 0 && (seconds == own || isMajority) {
			return seconds
		}
	}
	return 0
}

// times returns the genesis time of each beacon node, or 0 if it has named none for the network of
// the data. The root with which this member runs can be unknown, or come from a foreign beacon
// node.
func (g *Genesis) times(view *fsm.View) []uint64 {
	root := view.Meta().GetNetwork().GetGenesisValidatorsRoot()
	times := make([]uint64, len(g.answers))
	for i := range g.answers {
		if a := g.answers[i].Load(); a != nil && (len(root) == 0 || bytes.Equal(root, a.ValidatorsRoot[:])) {
			times[i] = a.Time
		}
	}
	return times
}

func occurrences(times []uint64, seconds uint64) (count int) {
	for _, other := range times {
		if other == seconds {
			count++
		}
	}
	return count
}

// Answers counts the beacon nodes that have answered this genesis time last.
func (g *Genesis) Answers(seconds uint64) (count int) {
	for i := range g.answers {
		if a := g.answers[i].Load(); a != nil && a.Time == seconds {
			count++
		}
	}
	return count
}

// CheckChain fails while all beacon nodes have the network's root and fork version, but another
// genesis time than the recorded one.
func (g *Genesis) CheckChain(view *fsm.View) error {
	recorded := recordedGenesis(view)
	times := g.times(view)
	if recorded == 0 || slices.Contains(times, recorded) || slices.Contains(times, 0) {
		return nil
	}
	return fmt.Errorf("the network was reset: the beacon nodes have genesis time %d, "+
		"but the data belongs to the chain of genesis time %d, so a new cluster is needed; "+
		"see \"The network was reset\" in the runbook", times[0], recorded)
}

// OtherGenesis lists a member's beacon nodes that have another genesis time than the cluster.
// Members of different versions exchange it.
type OtherGenesis struct {
	// Expected is the recorded time, or without a record, the time with which the member runs.
	Expected uint64        `json:"expected"`
	Nodes    []NodeGenesis `json:"nodes"`
	// All is true if the member has no other beacon node. Stops is true if it therefore signs and
	// hands out nothing.
	All   bool `json:"all,omitempty"`
	Stops bool `json:"stops,omitempty"`
}

// NodeGenesis is the genesis time of one beacon node, in Unix seconds.
type NodeGenesis struct {
	Host string `json:"host"`
	Time uint64 `json:"time"`
}

// Has reports whether the list has the beacon node. It accepts a nil receiver.
func (o *OtherGenesis) Has(host string) bool {
	return o != nil && slices.ContainsFunc(o.Nodes, func(n NodeGenesis) bool { return n.Host == host })
}

// Others returns nil if no beacon node has answered another genesis time than the expected one.
func (g *Genesis) Others(view *fsm.View) *OtherGenesis {
	o := &OtherGenesis{
		Expected: cmp.Or(recordedGenesis(view), g.nodes.Config.GenesisTime),
		Stops:    g.CheckChain(view) != nil,
	}
	for i, seconds := range g.times(view) {
		if seconds != 0 && seconds != o.Expected {
			o.Nodes = append(o.Nodes, NodeGenesis{g.nodes.Clients[i].Host, seconds})
		}
	}
	if o.Expected == 0 || len(o.Nodes) == 0 {
		return nil
	}
	o.All = len(o.Nodes) == len(g.answers)
	return o
}

const (
	// startTimeout limits how long a beacon node that hangs delays an operator's confirmation.
	startTimeout = 3 * time.Second
	// startCacheTTL is how long one answer serves, because a command confirms thousands of keys
	// with one request each.
	startCacheTTL = 3 * time.Second
)

// startCheck is the last answer to whether the chain has yet to begin.
type startCheck struct {
	mu            sync.Mutex
	at            time.Time
	beforeGenesis bool
}

// IsToCome reports whether the chain has yet to begin, so that no validator can have signed on it.
// That needs this node's clock and a beacon node of the expected network to say so. Any beacon node
// whose chain has begun overrules them, even on another network: the chain before a reset accepts
// the same signatures.
func (g *Genesis) IsToCome(ctx context.Context) bool {
	//nolint:gosec // seconds fit
	byClock := func() bool { return time.Now().Unix() < int64(g.nodes.Config.GenesisTime) }
	if !byClock() {
		return false
	}
	g.start.mu.Lock()
	defer g.start.mu.Unlock()
	if time.Since(g.start.at) >= startCacheTTL {
		// A caller that gives up must not cut off the objection of a slow beacon node.
		g.start.beforeGenesis = isBeforeGenesis(context.WithoutCancel(ctx), g.nodes.Clients)
		g.start.at = time.Now()
	}
	return g.start.beforeGenesis && byClock()
}

// isBeforeGenesis reports whether one of the beacon nodes waits for the expected genesis, and none
// has a chain that has begun.
func isBeforeGenesis(ctx context.Context, nodes []*beaconapi.Client) bool {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	var waits, objects atomic.Bool
	var asking sync.WaitGroup
	for _, c := range nodes {
		asking.Go(func() {
			switch begun, err := c.HasBegun(ctx); {
			case err != nil:
			case begun:
				objects.Store(true)
			case c.CheckNetwork(ctx) == nil:
				waits.Store(true)
			}
		})
	}
	asking.Wait()
	return waits.Load() && !objects.Load()
}
