package deposits

import (
	"encoding/binary"
	"testing"

	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// chainBeacon is a beacon node whose finalized state has the deposits of an execution chain.
type chainBeacon struct {
	*beacontest.Node

	chain *chaintest.Chain
	// events is the number of the chain's events that the state includes.
	events int
}

// newBeacon starts a node with the given numbers of validators and pending deposits. None of them
// belongs to the cluster.
func newBeacon(tb testing.TB, c *chaintest.Chain, validators, pending uint64) *chainBeacon {
	tb.Helper()
	b := &chainBeacon{Node: beacontest.Start(tb, c.Network()), chain: c}
	b.Set(func(n *beacontest.Node) {
		n.NeverFinal = true
		n.Spec["ELECTRA_FORK_EPOCH"] = "0"
		n.Validators = make(map[validator.PublicKey]*beacontest.Validator, validators)
		active := beacontest.NewValidator(0, "active_ongoing")
		for i := range validators + pending {
			d := validator.DepositData{Credentials: validator.Credentials{1}, AmountGwei: validator.ActivationGwei}
			binary.BigEndian.PutUint64(d.PublicKey[1:], i)
			if i < validators {
				n.Validators[d.PublicKey] = active
			} else {
				n.Deposits = append(n.Deposits, d)
			}
		}
	})
	return b
}

// Finalize adds a block to the chain and finalizes it. New deposits enter the queue.
func (b *chainBeacon) Finalize() (number uint64) {
	b.chain.Backend.Commit()
	head := b.chain.Head()
	number = head.Number.Uint64()
	events := b.chain.Events()
	b.Set(func(n *beacontest.Node) {
		n.HeadSlot = number
		n.Final = beacontest.Block{
			Slot:    number,
			Root:    head.Hash(),
			Payload: beacontest.Payload{Number: number, Hash: head.Hash()},
		}
		if n.Fork == "gloas" { // The state has only the payload of the block's parent.
			n.Final.Bid = &beacontest.Bid{ParentHash: head.Hash()}
			n.Final.Payload.Hash = beacontest.Root{1}
		}
		n.Deposits = append(n.Deposits, events[b.events:]...)
	})
	b.events = len(events)
	return number
}

// processLast turns the newest pending deposit into a validator.
func processLast(n *beacontest.Node) {
	last := len(n.Deposits) - 1
	v := beacontest.NewValidator(len(n.Validators), "active_ongoing")
	v.Credentials = n.Deposits[last].Credentials
	n.Validators[n.Deposits[last].PublicKey] = v
	n.Deposits = n.Deposits[:last]
}
