package signerproxy

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/confirm"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/timetest"
)

var (
	formerVersion = [4]byte{7}
	newVersion    = [4]byte{8}
)

// simFork is a fork of the simulated chain. Its numbers are slots. The zero value is a fork at
// genesis.
type simFork struct {
	// begins is the first slot of an epoch. The chain has no block from there until firstBlock.
	begins, firstBlock uint64
	// lastWorthless is the last slot in which a message with the wrong version was signed.
	lastWorthless uint64
	versions      *confirm.ForkVersions
}

// newBeaconNode returns the cluster's beacon node. A block arrives just before the slot's duties.
func (s *simulation) newBeaconNode() *beacontest.Node {
	n := beacontest.New(s.t, validator.Network{ChainID: 1})
	n.SlotsPerEpoch = simSlots
	n.Spec = map[string]any{
		"FULU_FORK_EPOCH":    "0",
		"FULU_FORK_VERSION":  fmt.Sprintf("%#x", formerVersion),
		"GLOAS_FORK_EPOCH":   strconv.FormatUint(s.fork.begins/simSlots, 10),
		"GLOAS_FORK_VERSION": fmt.Sprintf("%#x", newVersion),
	}
	n.Before = func() {
		n.HeadSlot = uint64((time.Since(s.genesis) - simSlotTime/3) / simSlotTime)
		if n.HeadSlot < s.fork.firstBlock {
			n.HeadSlot = min(n.HeadSlot, s.fork.begins-1)
		}
	}
	return n
}

// scheduleFork lets the chain fork in the epoch after the next. In half of the histories, the fork
// begins with empty slots.
func (s *simulation) scheduleFork(ctx context.Context) {
	s.fork.begins = nextEpochStart(s.slot) + simSlots
	s.fork.firstBlock = s.fork.begins + s.random.Uint64N(2)*s.random.Uint64N(simSlots+2)
	s.logf("the fork begins in slot %d, and has a block in slot %d", s.fork.begins, s.fork.firstBlock)
	cfg := beaconapi.Config{
		URL:     "http://127.0.0.1:1",
		Network: validator.Network{ChainID: 1},
		HTTP:    &http.Client{Transport: s.newBeaconNode()},
	}
	versions, err := confirm.NewForkVersions(cfg, s.genesis, simSlotTime, simSlots)
	require.NoError(s.t, err)
	s.fork.versions = versions
	s.running.Go(func() { versions.Run(ctx) })
}

func (s *simulation) isSuperseded(version [4]byte) bool {
	return s.fork.versions != nil && s.fork.versions.Check(s.t.Context(), version, s.slot/simSlots) != nil
}

func (s *simulation) versionOf(p *simPod) [4]byte {
	if p.client.outdated || s.slot < s.fork.begins {
		return formerVersion
	}
	return newVersion
}

// isValid reports whether the chain accepts the signatures that the pod asks for.
func (s *simulation) isValid(p *simPod) bool { return !p.client.outdated || s.slot < s.fork.begins }

// TestSimulatedFork lets one client of a pool miss a fork, beside each client that knows it. With
// real clients, the outdated one took votes from the other copy, and kept keys that had no other
// copy.
func TestSimulatedFork(t *testing.T) {
	t.Parallel()
	for seed := range *histories / 2 {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			t.Parallel()
			timetest.Run(t, func(t *testing.T) {
				h := &history{simulation: newSimulation(t, uint64(seed)), seen: new(sightings)}
				defer h.end()
				h.playFork(simClients[seed%len(simClients)])
			})
		})
	}
}

func (h *history) playFork(client string) {
	ctx, cancel := context.WithCancel(h.t.Context())
	defer cancel()
	var outdated, healthy *simPod
	h.change(func() {
		outdated = h.startPod(simVero, false) // The first pod wins all races.
		healthy = h.startPod(client, false)
	})
	h.settle("the start")
	h.change(func() {
		outdated.client.outdated = true
		h.scheduleFork(ctx)
	})
	for h.slot < h.fork.firstBlock+7*simSlots {
		h.runSlot()
	}
	h.change(func() {
		h.checkFork(outdated, healthy)
		h.logf("the client is updated")
		outdated.client.outdated = false
	})
	h.settle("the update")
}

func (h *history) checkFork(outdated, healthy *simPod) {
	worksFrom := h.fork.firstBlock
	if h.copies == 1 {
		worksFrom += 4 * simSlots
	}
	if h.lastLostVote >= worksFrom {
		h.failf("an attestation was lost %d slots after the fork's first block", h.lastLostVote-h.fork.firstBlock)
	}
	if h.fork.lastWorthless >= h.fork.firstBlock {
		h.failf("the former version was signed %d slots after the fork's first block",
			h.fork.lastWorthless-h.fork.firstBlock)
	}
	hasDuties := slices.ContainsFunc(h.active, outdated.isGiven)
	for p, mustFail := range map[*simPod]bool{outdated: hasDuties, healthy: false} {
		if state := fsm.PoolPodState(h.state.View().PoolPod(p.id)); (state == "failed") != mustFail {
			h.failf("%s is %s after the fork", p.id.GetName(), state)
		}
	}
}
