package guards

import (
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/stretchr/testify/assert"

	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

type beaconState int

const (
	healthy beaconState = iota
	// late gets each block lateBy into its slot.
	late
	// lacksBlock never gets a block within its slot, like a correct beacon node that rejects the
	// blocks of an invalid chain.
	lacksBlock
	unreachable
	hanging
)

const lateBy = 3 * time.Second

// newBeaconNode returns a node that agrees with the requests of c.chain. Their fork version has
// replaced 0x04000000.
func (c *cluster) newBeaconNode(state beaconState) *beacontest.Node {
	n := beacontest.New(c.T, validator.Network{ChainID: 1})
	n.SlotsPerEpoch = slotsPerEpoch
	n.GenesisTime = c.chain.GenesisTime
	n.Spec = map[string]any{
		"SECONDS_PER_SLOT":     strconv.FormatInt(c.chain.SecondsPerSlot, 10),
		"DENEB_FORK_EPOCH":     "0",
		"DENEB_FORK_VERSION":   "0x04000000",
		"ELECTRA_FORK_EPOCH":   "10",
		"ELECTRA_FORK_VERSION": "0x05000000",
	}
	n.Vote = func(slot uint64) (source, target beacontest.Root) {
		var request struct {
			Attestation struct{ Source, Target struct{ Root common.Hash } }
		}
		assert.NoError(c, json.Unmarshal(c.chain.Attestation(int64(slot), 0), &request))
		return request.Attestation.Source.Root, request.Attestation.Target.Root
	}
	var blockAfter time.Duration
	switch state {
	case healthy:
	case late:
		blockAfter = lateBy
	case lacksBlock:
		n.Lag = 1
	case unreachable:
		n.Intercept = beacontest.Refuse("/", http.StatusBadGateway)
	case hanging:
		n.Hangs = true
	}
	n.Before = func() { n.HeadSlot = uint64(c.chain.Slot(time.Now().Add(-blockAfter))) }
	return n
}
