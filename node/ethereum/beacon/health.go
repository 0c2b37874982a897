package beacon

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// probeInterval is the time between two checks of a beacon node. It is one slot on public
	// networks.
	probeInterval = 12 * time.Second
	// checksPerNetworkCheck is how often a node that stays synced is asked for its network again.
	checksPerNetworkCheck = 32
)

// Problem says why a beacon node cannot be used.
type Problem struct {
	Host   string
	Detail string
	// Syncing is true if the beacon node answers but is not synced, so the problem may resolve
	// itself.
	Syncing bool
	// Behind is true if the beacon node's head is old although it claims to be synced. Such a node
	// is used last.
	Behind bool
}

// health is what the leader knows about its beacon nodes.
type health struct {
	mu sync.Mutex
	// probed has the result of each node's last probe.
	probed map[*beaconapi.Client]error
	// refused has the error of each beacon node that rejected requests when it was last used for
	// the periodic check of all validators. Such a node can still pass the health probes.
	refused map[*beaconapi.Client]error
	// behind has an error for each beacon node whose head was old in the last comparison.
	behind map[*beaconapi.Client]error
}

func (h *health) set(errs *map[*beaconapi.Client]error, c *beaconapi.Client, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if *errs == nil {
		*errs = make(map[*beaconapi.Client]error)
	}
	(*errs)[c] = err
}

// Watch checks all beacon nodes until ctx ends. The periodic scans of the validators cannot replace
// these checks, because scans are rare and use only one beacon node.
//
// It compares the heads of all nodes. A node that does not give its head is probed for the reason,
// in a goroutine of its own, because it may hang.
func (c *Controller) Watch(ctx context.Context) {
	var probes sync.WaitGroup
	due := make(map[*beaconapi.Client]chan struct{})
	for _, node := range c.nodes.Clients {
		requests := make(chan struct{}, 1)
		due[node] = requests
		probes.Go(func() {
			for range requests {
				c.health.set(&c.health.probed, node, probe(ctx, node))
			}
			for _, errs := range []*map[*beaconapi.Client]error{&c.health.probed, &c.health.refused, &c.health.behind} {
				c.health.set(errs, node, nil)
			}
		})
	}
	c.watchHeads(ctx, func(node *beaconapi.Client) {
		select {
		case due[node] <- struct{}{}:
		default:
		}
	})
	for _, requests := range due {
		close(requests)
	}
	probes.Wait()
}

// probe checks a beacon node. If the node is both syncing and on another network, probe reports the
// wrong network. A node that was started on the wrong network syncs for hours, and waiting for it
// does not help.
func probe(ctx context.Context, node *beaconapi.Client) error {
	err := node.CheckNode(ctx)
	if !errors.Is(err, beaconapi.ErrSyncing) {
		return err
	}
	if foreign := node.CheckNetwork(ctx); errors.Is(foreign, beaconapi.ErrForeign) {
		return foreign
	}
	return err
}

func (c *Controller) watchHeads(ctx context.Context, startProbe func(*beaconapi.Client)) {
	var clock beaconapi.Clock
	for round := 1; ; round++ {
		heads := c.nodes.ReadHeads(ctx)
		// Heads that do not fit can mean that a node has changed its network.
		probesAll := round%checksPerNetworkCheck == 0
		for _, node := range c.nodes.Clients {
			if _, answered := heads.Slots[node]; answered && clock.Slot == 0 {
				// Until the chain's clock can be read, the nodes are compared only with each other.
				clock, _ = node.Clock(ctx)
			}
			behind := checkHead(heads, node, clock)
			c.health.set(&c.health.behind, node, behind)
			isAhead := clock.Slot > 0 && heads.Best > clock.SlotAt(heads.At)+beaconapi.MaxLag
			probesAll = probesAll || behind != nil || isAhead
		}
		for _, node := range c.nodes.Clients {
			if _, answered := heads.Slots[node]; probesAll || !answered || c.health.hasFailedProbe(node) {
				startProbe(node)
			}
		}
		if sleep.For(ctx, probeInterval) != nil {
			return
		}
	}
}

func (h *health) hasFailedProbe(c *beaconapi.Client) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.probed[c] != nil
}

// checkHead compares a node's head with the heads of the other nodes, or with the clock if no other
// node answers. If several nodes are equally far behind the clock, the chain may be the cause, so
// none of them is blamed.
func checkHead(heads *beaconapi.Heads, node *beaconapi.Client, clock beaconapi.Clock) error {
	head, answered := heads.Slots[node]
	if heads.Lag(node) > 0 {
		return fmt.Errorf("its head is at slot %d, but another beacon node is at slot %d", head, heads.Best)
	}
	if !answered || len(heads.Slots) > 1 || clock.Slot == 0 {
		return nil
	}
	if present := clock.SlotAt(heads.At); present > head+max(clock.PerEpoch, beaconapi.MaxLag) {
		return fmt.Errorf("its head is at slot %d, but the current slot is %d", head, present)
	}
	return nil
}

// Problems lists the beacon nodes that cannot be used or are behind, and counts the others. It
// reports problems only while Watch runs.
func (c *Controller) Problems() (problems []Problem, usable int) {
	c.health.mu.Lock()
	defer c.health.mu.Unlock()
	for _, node := range c.nodes.Clients {
		err := c.health.probed[node]
		// An error from a scan is reported only for the beacon node in use. The other nodes are not
		// scanned, so their errors would never be cleared.
		if err == nil && node == c.nodes.Current() {
			err = c.health.refused[node]
		}
		if err != nil {
			problems = append(problems, Problem{
				Host:    node.Host,
				Detail:  err.Error(),
				Syncing: errors.Is(err, beaconapi.ErrSyncing),
			})
		} else if behind := c.health.behind[node]; behind != nil {
			problems = append(problems, Problem{Host: node.Host, Detail: behind.Error(), Behind: true})
		}
	}
	return problems, len(c.nodes.Clients) - len(problems)
}

// recordScan records whether a beacon node rejected requests during a scan of the validators. The
// health probes cannot detect such rejections.
func (h *health) recordScan(c *beaconapi.Client, err error) {
	if err != nil && errorCode(err) != "refused" {
		err = nil
	}
	h.set(&h.refused, c, err)
}
