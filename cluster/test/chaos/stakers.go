package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	changeGap = time.Second
	// changeRepeats is how often each change is asked for, at different nodes and times.
	changeRepeats = 3
)

// stakers ask for top-ups, withdrawals, exits and consolidations of the depositors' keys.
type stakers struct {
	mu           sync.Mutex
	asked        map[string]wire.StakeOperation // by ID
	acknowledged map[string]bool
	final        int // counted by violations
}

// run starts changes until the context ends, and waits for all of them.
func (s *stakers) run(ctx context.Context, d *depositors, r *rand.Rand) {
	var asking sync.WaitGroup
	defer asking.Wait()
	s.asked = map[string]wire.StakeOperation{}
	s.acknowledged = map[string]bool{}
	for n := 0; sleep.For(ctx, changeGap) == nil; n++ {
		keys := d.keys()
		if len(keys) == 0 {
			continue
		}
		id := fmt.Sprint("change-", n)
		op := randomOperation(r, keys)
		s.asked[id] = op
		for i := range changeRepeats {
			delay := time.Duration(i*r.IntN(3)) * time.Second
			asking.Go(func() {
				if sleep.For(ctx, delay) == nil && s.ask(ctx, d.cluster, n+i, id, op) == nil {
					s.mu.Lock()
					defer s.mu.Unlock()
					s.acknowledged[id] = true
				}
			})
		}
	}
}

func randomOperation(r *rand.Rand, keys []string) wire.StakeOperation {
	const gweiPerETH = 1_000_000_000
	op := wire.StakeOperation{
		Pubkey:     keys[r.IntN(len(keys))],
		Kind:       wire.StakeOperationKindTopUp,
		AmountGwei: gweiPerETH + r.Int64N(gweiPerETH),
	}
	switch r.IntN(6) {
	case 0:
		op.Kind = wire.StakeOperationKindWithdrawal
	case 1:
		op.Kind = wire.StakeOperationKindExit
		op.AmountGwei = 0
	case 2:
		op.Target = keys[r.IntN(len(keys))]
		op.Kind = wire.StakeOperationKindConsolidation
		op.AmountGwei = 0
	}
	return op
}

// ask requests a stake change. The cluster can refuse it, for example while the key has an
// unfinished change.
func (*stakers) ask(ctx context.Context, cluster *testCluster, node int, id string, op wire.StakeOperation) error {
	c, err := cluster.newClient(node, depositPatience)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.ChangeStake(ctx, id, op)
	return err
}

// violations compares the state with what was asked for and acknowledged. Package ledger compares
// the state with the chain.
func (s *stakers) violations(state nodeState) (found []string) {
	recorded := map[string]bool{}
	for _, change := range state.Changes {
		recorded[change.ID] = true
		if change.Operation != s.asked[change.ID] {
			found = append(found, fmt.Sprintf("stake change %s is %+v, but %+v was asked for",
				change.ID, change.Operation, s.asked[change.ID]))
		}
		if change.State == wire.StakeChangeStateFinal {
			s.final++
		}
	}
	for id := range s.acknowledged {
		if !recorded[id] {
			found = append(found, fmt.Sprintf("stake change %s was acknowledged, but the state lacks it", id))
		}
	}
	return found
}
