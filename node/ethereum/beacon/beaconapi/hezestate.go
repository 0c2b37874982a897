package beaconapi

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/keysteward/keysteward/node/outside"
)

const (
	finalizedStatePath = "/eth/v2/debug/beacon/states/finalized"
	mediaSSZ           = "application/octet-stream"
	// maxStateBytes is several times the size of mainnet's state as JSON.
	maxStateBytes = 8 << 30
	// A beacon node may need a minute to load a state, and sends hundreds of megabytes. These are
	// the limits of a pause and of the whole response, in multiples of Config.Timeout.
	statePauseTimeouts = 4
	stateTimeouts      = 60
)

var errStateStalled = errors.New("the beacon node has stopped sending")

// PQRegistration is an entry of the state's field validator_pq_registrations (EIP-8483).
type PQRegistration struct {
	Index uint64
	// Target differs from Index in a consolidation, whose Data is zero.
	Target         uint64
	Data           [80]byte
	SweepThreshold uint16
}

// HezeState has the fields that say how far a state has come.
type HezeState struct {
	Slot uint64
	// LatestBlockHash names the last execution block whose requests the state has processed. It is
	// zero if the state is from before Heze.
	LatestBlockHash Bytes32

	validatorsRoot Bytes32
}

// ReadFinalizedRegistrations streams the finalized state, and passes each of its registrations to
// the callback. After an error, the caller must discard those that it has received. The caller must
// have checked the node, and must have seen a finalized checkpoint of Heze.
func (c *Client) ReadFinalizedRegistrations(
	ctx context.Context, rules *Schedule, each func(PQRegistration) error,
) (HezeState, error) {
	state, err := c.streamState(ctx, rules, each)
	if err != nil {
		return state, fmt.Errorf("request %s to beacon node %s failed: %w", finalizedStatePath, c.Origin, err)
	}
	// SSZ has no flags that say whether a state is verified and finalized, so the node is asked
	// again.
	genesis, err := c.readGenesis(ctx)
	if err != nil {
		return state, err
	}
	if !isHex(genesis.Data.ValidatorsRoot, state.validatorsRoot[:]) {
		return state, fmt.Errorf("%w: its finalized state has the genesis validators root %s",
			ErrForeign, &state.validatorsRoot)
	}
	if err := c.CheckNode(ctx); err != nil {
		return state, err
	}
	_, finalized, err := c.Checkpoints(ctx)
	if err == nil && state.Slot > uint64(finalized)*rules.Constants["SLOTS_PER_EPOCH"] {
		err = fmt.Errorf("beacon node %s calls its state of slot %d finalized, but has only finalized epoch %d",
			c.Origin, state.Slot, finalized)
	}
	return state, err
}

func (c *Client) streamState(
	ctx context.Context, rules *Schedule, each func(PQRegistration) error,
) (state HezeState, err error) {
	ctx, cancel := context.WithTimeout(ctx, stateTimeouts*c.Config.Timeout)
	defer cancel()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	pause := statePauseTimeouts * c.Config.Timeout
	watchdog := time.AfterFunc(pause, func() { abort(errStateStalled) })
	defer watchdog.Stop()

	request := outside.Request{
		Method: http.MethodGet, Path: finalizedStatePath, Accept: mediaSSZ + ";q=1.0,application/json;q=0.9",
	}
	err = c.call(ctx, request, func(a outside.Answer) (err error) {
		body := watchedReader{io.LimitReader(a.Body, maxStateBytes), watchdog, pause}
		if strings.HasPrefix(a.ContentType, mediaSSZ) {
			state, err = decodeStateSSZ(bufio.NewReader(body), rules, each)
		} else {
			state, err = decodeStateJSON(body, rules, each)
		}
		return err
	})
	switch {
	case err != nil && errors.Is(context.Cause(ctx), errStateStalled):
		err = fmt.Errorf("%w for %v", errStateStalled, pause)
	case IsRefusal(err):
		err = fmt.Errorf("%w: --beacon-api must name a node that serves the debug routes", err)
	}
	return state, err
}

// watchedReader restarts a timer whenever data arrives.
type watchedReader struct {
	body  io.Reader
	timer *time.Timer
	pause time.Duration
}

// Read implements io.Reader.
func (w watchedReader) Read(p []byte) (int, error) {
	n, err := w.body.Read(p)
	w.timer.Reset(w.pause)
	return n, err
}

// isBeforeHeze can be true of the first finalized state: if the slot of a checkpoint is empty, some
// nodes serve the state of the block before it.
func (s *Schedule) isBeforeHeze(slot uint64) bool {
	return !s.HasBegun(Heze, slot/max(1, s.Constants["SLOTS_PER_EPOCH"]))
}
