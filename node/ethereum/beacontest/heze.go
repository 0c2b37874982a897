package beacontest

import (
	"errors"
	"maps"
	"net/http"
	"strconv"
	"strings"

	"github.com/ethereum/go-ethereum/core/types"

	"github.com/keysteward/keysteward/node/ethereum/hezesim"
)

const (
	mediaSSZ = "application/octet-stream"
	// requestsPerBlock is how many requests a block takes from the contract's queue.
	requestsPerBlock = 1024
)

// Heze is the part of the finalized state that EIP-8483 adds.
type Heze struct {
	hezesim.State

	Preset hezesim.Preset
	// JSONOnly makes the node serve no SSZ.
	JSONOnly bool
	// nextBlock is the first execution block whose requests are not processed, and dequeued counts
	// those that are.
	nextBlock uint64
	dequeued  int
}

// ScheduleHeze schedules the fork, whose first execution block has this number. The test must set
// GenesisTime so that this block is the first at or after the start of the epoch.
func (s *State) ScheduleHeze(epoch, firstBlock uint64) {
	s.Heze = &Heze{Preset: hezesim.Minimal(int(s.SlotsPerEpoch)), nextBlock: firstBlock} //nolint:gosec // small
	maps.Copy(s.Spec, s.Heze.Preset.Constants())
	s.Spec["HEZE_FORK_EPOCH"] = strconv.FormatUint(epoch, 10)
}

// FinalizePQ finalizes an epoch whose state has processed the requests of all execution blocks up
// to latest. logs has all logs of the contract, in order, as chaintest's PQLogs returns them. The
// validators count with their FinalStatus.
func (s *State) FinalizePQ(epoch uint64, latest *types.Header, logs []types.Log) {
	s.FinalizedEpoch = epoch
	s.HeadSlot = max(s.HeadSlot, (epoch+2)*s.SlotsPerEpoch)
	h := s.Heze
	h.Slot, h.LatestBlockHash = epoch*s.SlotsPerEpoch, latest.Hash()
	limit, isSet := s.constant("MAX_VALIDATOR_PQ_REGISTRATION_REQUESTS_PER_PAYLOAD")
	if !isSet {
		limit = requestsPerBlock
	}
	for ; h.nextBlock <= latest.Number.Uint64(); h.nextBlock++ {
		for range limit {
			if h.dequeued == len(logs) || logs[h.dequeued].BlockNumber > h.nextBlock {
				break
			}
			h.Process([hezesim.RecordLength]byte(logs[h.dequeued].Data), s.findFinal)
			h.dequeued++
		}
	}
}

func (s *State) findFinal(pubkey [48]byte) *hezesim.Validator {
	v := s.Validators[pubkey]
	if v == nil || v.FinalStatus == "" {
		return nil
	}
	isPending := strings.HasPrefix(v.FinalStatus, "pending_")
	return &hezesim.Validator{
		Index: uint64(v.Index), Credentials: v.Credentials, //nolint:gosec // not negative
		IsActive:  strings.HasPrefix(v.FinalStatus, "active_"),
		IsExiting: !isPending && v.FinalStatus != "active_ongoing",
	}
}

func (n *Node) wholeState(q Request) Answer {
	if n.Heze == nil {
		return notFound
	}
	state := n.Heze.State
	state.GenesisTime = uint64(n.GenesisTime) //nolint:gosec // not negative
	if state.ValidatorsRoot == (Root{}) {
		state.ValidatorsRoot = n.Network.GenesisValidatorsRoot
	}
	if n.Heze.JSONOnly || !strings.HasPrefix(q.accept, mediaSSZ) {
		return n.fromChain(q, "heze", state.JSON())
	}
	header := http.Header{"Content-Type": {mediaSSZ}}
	return Answer{Status: http.StatusOK, Header: header, Body: string(state.SSZ(n.Heze.Preset))}
}

// finalizedFromHeze is for a whole state, which has hundreds of megabytes on mainnet.
func finalizedFromHeze(n *Node, q Request) error {
	epoch, isScheduled := n.constant("HEZE_FORK_EPOCH")
	if !q.isForFinalized() || !isScheduled || n.FinalizedEpoch < epoch {
		return errors.New("only a finalized state from Heze on has anything that no smaller answer has")
	}
	return nil
}
