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
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/keystate"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// genesisInterval is the time between two requests for a beacon node's genesis time.
	genesisInterval = 4 * time.Second
	// recordInterval is the time between two attempts to record the genesis time.
	recordInterval = 250 * time.Millisecond
)

// Genesis watches the genesis times of a member's beacon nodes on a custom network. If such a
// network is reset and started again from the same mnemonic, only the genesis time distinguishes
// the new chain from the old chain.
type Genesis struct {
	nodes *beaconapi.Nodes
	// answers has the last answer of each beacon node, or nil until the node has answered. A failed
	// request leaves the last answer in place, so that an outage neither stops the cluster nor lets
	// it continue after a reset. An answer for another network is treated like no answer, because
	// it says nothing about our network.
	answers []atomic.Pointer[beaconapi.Genesis]
	start   startCheck
}

// NewGenesis does not connect to a beacon node. Errors wrap ErrConfig.
func NewGenesis(cfg beaconapi.Config) (*Genesis, error) {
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
func (g *Genesis) Record(ctx context.Context, s keystate.Session) error {
	for sleep.For(ctx, recordInterval) == nil {
		if recordedGenesis(s.View()) != 0 {
			continue
		}
		observed := &fsmpb.ObserveGenesis{GenesisTime: g.recordableTime(s.View())}
		cmd := &fsmpb.Command{
			Caller: fsmpb.ControllerCaller("genesis"), Body: fsmpb.BodyOf(observed),
		}
		if observed.GetGenesisTime() == 0 {
			continue
		}
		if _, err := s.Propose(ctx, cmd); err != nil {
			return fmt.Errorf("record the genesis time: %w", err)
		}
	}
	return nil
}

func recordedGenesis(view *fsm.View) uint64 { return view.Meta().GetNetwork().GetGenesisTime() }

// recordableTime returns the genesis time that may be recorded, or 0. A wrong record would stop all
// members, so a single faulty beacon node must not decide. A beacon node's time is accepted only if
// it equals the genesis time that this member runs with. If the member has no genesis time, a
// majority of its beacon nodes must report the same time.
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

// times returns the genesis time of each beacon node, or 0 for a node that has reported none for
// the cluster's network. The network is identified by the genesis validators root in the replicated
// state, because the root that this member runs with can be unknown, or come from a beacon node on
// another network.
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

// Answers counts the beacon nodes whose latest answer was this genesis time.
func (g *Genesis) Answers(seconds uint64) (count int) {
	for i := range g.answers {
		if a := g.answers[i].Load(); a != nil && a.Time == seconds {
			count++
		}
	}
	return count
}

// CheckChain fails while all beacon nodes have the network's root and fork version, but a genesis
// time that differs from the recorded time.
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

// OtherGenesis lists a member's beacon nodes whose genesis time differs from the cluster's. Members
// of different versions exchange this type as JSON.
type OtherGenesis struct {
	// Expected is the recorded genesis time. If none is recorded, it is the time that the member
	// runs with.
	Expected uint64        `json:"expected"`
	Nodes    []NodeGenesis `json:"nodes"`
	// All is true if Nodes lists all of the member's beacon nodes. Stops is true if the member
	// therefore signs nothing and assigns no keys.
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

// Others lists the beacon nodes that have reported an unexpected genesis time. It returns nil if
// there are none.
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
	// startCacheTTL is how long the result of IsToCome is cached. A command confirms thousands of
	// keys, and asks for each.
	startCacheTTL = 3 * time.Second
)

// startCheck is the last answer to whether the chain has yet to begin.
type startCheck struct {
	mu            sync.Mutex
	at            time.Time
	beforeGenesis bool
}

// IsToCome reports whether the chain has yet to begin, so that no validator can have signed on it.
// Both this node's clock and a beacon node of the expected network must say so. The result is false
// if any beacon node has a chain that has begun, even on another network: that chain may be the one
// from before a reset, which accepts the same signatures.
func (g *Genesis) IsToCome(ctx context.Context) bool {
	//nolint:gosec // seconds fit
	byClock := func() bool { return time.Now().Unix() < int64(g.nodes.Config.GenesisTime) }
	if !byClock() {
		return false
	}
	g.start.mu.Lock()
	defer g.start.mu.Unlock()
	if time.Since(g.start.at) >= startCacheTTL {
		// A canceled caller must not cancel the requests: a slow beacon node may still report that
		// its chain has begun.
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
	var anyWaiting, anyBegun atomic.Bool
	var asking sync.WaitGroup
	for _, c := range nodes {
		asking.Go(func() {
			switch begun, err := c.HasBegun(ctx); {
			case err != nil:
			case begun:
				anyBegun.Store(true)
			case c.CheckNetwork(ctx) == nil:
				anyWaiting.Store(true)
			}
		})
	}
	asking.Wait()
	return anyWaiting.Load() && !anyBegun.Load()
}
