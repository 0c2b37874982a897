package pqchain

import (
	"context"
	"errors"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// reader has what one leadership session has learned. Only one goroutine uses it.
type reader struct {
	cfg     Config
	clients *chain.Clients
	nodes   *beaconapi.Nodes
	session Session
	// warning is a problem of the last round that cannot hide a request.
	warning error
	// proposalErr is set if the last differences may not be in the state.
	proposalErr error

	history chain.HistoryChecker
	// hezeContract is the last address that an execution client has named. It outlasts a failover
	// to a client that names none.
	hezeContract common.Address
	configFails  bool
	logs         map[common.Address]*logIndex
	// execution is nil unless this round has read all logs. executionErr then says why, if there is
	// an execution client.
	execution    *execution
	executionErr error
	// firstHezeBlock is 0 until that block is final.
	firstHezeBlock uint64

	finality finality
	// seen has validators of the head state. All were looked up after the finalized state was read.
	seen map[validator.PublicKey]headValidator
	// names has the public keys of the validators that the finalized state has named by their
	// index.
	names map[uint64]validator.PublicKey
	// state is nil until the finalized state has been read.
	state *finalState
	// After stateFailures failed readings in a row, the last with stateErr, none starts before
	// stateRetryAt unless somebody asks.
	stateFailures int
	stateErr      error
	stateRetryAt  time.Time
}

func newReader(c *Controller, s Session) *reader {
	return &reader{
		cfg: c.cfg, clients: c.clients, nodes: c.nodes, session: s,
		logs:  make(map[common.Address]*logIndex),
		seen:  make(map[validator.PublicKey]headValidator),
		names: make(map[uint64]validator.PublicKey),
	}
}

// round reads the chain, and proposes what has changed. If the execution client fails, it still
// records what the beacon node shows, and the reverse. The logs are recorded before the finalized
// state is read, which can take minutes.
func (r *reader) round(ctx context.Context, d demand) error {
	r.warning = nil
	r.execution, r.executionErr = r.readExecution(ctx)
	beaconErr := r.readFinality(ctx, d)
	result, err := r.record(ctx, d, beaconErr == nil)
	if beaconErr == nil {
		var isNew bool
		isNew, beaconErr = r.updateState(ctx, d, result)
		if isNew {
			_, err = r.record(ctx, d, true)
		}
	}
	return errors.Join(r.executionErr, beaconErr, err, r.checkContractIsKnown())
}
