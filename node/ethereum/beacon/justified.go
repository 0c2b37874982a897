package beacon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
)

// ErrNodesDisagree means that the beacon nodes do not show one chain.
var ErrNodesDisagree = errors.New("the beacon nodes disagree")

// Justified is the slot of a chain's head and a justified epoch. The epoch is not lower than the
// epoch that was justified at that head.
type Justified struct{ HeadSlot, Epoch uint64 }

// nodeChain is what one beacon node says about its chain.
type nodeChain struct {
	Justified

	node *beaconapi.Client
	// err is why the node cannot be used. A node that is not synced can still report its justified
	// epoch.
	err error
	// silent is set if the node may be on our network, and has reported no justified epoch.
	silent bool
}

// AgreedChain asks all beacon nodes. It fails unless all nodes answer, at least one is synced, and
// all synced nodes are on the same chain and have justified the same epoch. A node that is not
// synced disagrees only if its justified epoch is higher.
func (e *Exits) AgreedChain(ctx context.Context) (Justified, error) {
	all := make([]nodeChain, len(e.nodes.Clients))
	var asking sync.WaitGroup
	for i, c := range e.nodes.Clients {
		asking.Go(func() { all[i] = readChain(ctx, c) })
	}
	asking.Wait()
	synced := slices.DeleteFunc(slices.Clone(all), func(n nodeChain) bool { return n.err != nil })
	if len(synced) == 0 {
		return Justified{}, fmt.Errorf("%s: %w", all[0].node.Host, all[0].err)
	}
	best := slices.MaxFunc(synced, func(a, b nodeChain) int { return cmp.Compare(a.HeadSlot, b.HeadSlot) })
	for _, n := range all {
		if n.silent {
			return Justified{}, fmt.Errorf(
				"%s is not responding and may be on a different chain: repair it, or remove it from --beacon-api: %w",
				n.node.Host, n.err)
		}
		if n.Epoch > best.Epoch || (n.err == nil && n.Epoch < best.Epoch) {
			return Justified{}, fmt.Errorf("%w: the justified epoch of %s is %d, but that of %s is %d",
				ErrNodesDisagree, best.node.Host, best.Epoch, n.node.Host, n.Epoch)
		}
	}
	for _, n := range synced {
		if err := checkOnBestChain(ctx, n, best); err != nil {
			return Justified{}, err
		}
	}
	return best.Justified, nil
}

// readChain reads the head before the justified epoch. The epoch can only rise between the two
// reads, so it is never too low for that head.
func readChain(ctx context.Context, c *beaconapi.Client) nodeChain {
	n := nodeChain{node: c, silent: true}
	n.HeadSlot, n.err = c.SyncedHead(ctx)
	if n.err != nil && !errors.Is(n.err, beaconapi.ErrSyncing) {
		return n
	}
	if err := c.CheckNetwork(ctx); err != nil {
		n.err = err
		n.silent = !errors.Is(err, beaconapi.ErrForeign)
		return n
	}
	justified, _, err := c.Checkpoints(ctx)
	n.Epoch = uint64(justified)
	n.err = cmp.Or(err, n.err)
	n.silent = err != nil && !errors.Is(err, beaconapi.ErrOptimistic)
	return n
}

// checkOnBestChain checks that the head of a node is a block of the best node's chain.
func checkOnBestChain(ctx context.Context, n, best nodeChain) error {
	if n.node == best.node {
		return nil
	}
	var roots []beaconapi.Bytes32
	for _, c := range []*beaconapi.Client{n.node, best.node} {
		header, exists, err := c.HeaderAt(ctx, n.HeadSlot)
		if err != nil {
			return fmt.Errorf("%s: %w", c.Host, err)
		}
		if exists {
			roots = append(roots, header.Root)
		}
	}
	if len(roots) < 2 || roots[0] != roots[1] {
		return fmt.Errorf("%w: %s and %s do not have the same block in slot %d",
			ErrNodesDisagree, best.node.Host, n.node.Host, n.HeadSlot)
	}
	return nil
}
