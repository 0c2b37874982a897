package signerproxy

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/test/timetest"
)

const defaultHistories = 100

var histories = flag.Int("histories", defaultHistories, "number of histories in TestSimulation")

// TestSimulation runs seeded histories of a shared pool, and checks the invariants of package
// shares in each. One history is repeated with -run 'TestSimulation/^SEED$'.
func TestSimulation(t *testing.T) {
	t.Parallel()
	simulate(t, 0, *histories)
}

func simulate(t *testing.T, firstSeed, endSeed int) {
	t.Helper()
	var seen sightings
	t.Cleanup(func() {
		t.Logf("%d histories: %d slots with unserved keys, %d recoveries of failed pods",
			seen.histories.Load(), seen.unserved.Load(), seen.recoveries.Load())
		require.GreaterOrEqual(t, seen.unserved.Load(), seen.histories.Load()/100,
			"the histories must reach the checks")
		require.GreaterOrEqual(t, seen.recoveries.Load(), seen.histories.Load()/100,
			"the histories must reach the checks")
	})
	for seed := firstSeed; seed < endSeed; seed++ {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			t.Parallel()
			timetest.Run(t, func(t *testing.T) {
				h := &history{simulation: newSimulation(t, uint64(seed)), seen: &seen, repairs: map[uint64][]func(){}}
				defer h.end()
				h.play(seed)
			})
		})
	}
}

// TestSimulatedScaling scales each client up, changes the pool's settings, and scales down in each
// slot of an epoch. With real clients, these steps lost a block (Nimbus) and paid a former address
// (Vero).
func TestSimulatedScaling(t *testing.T) {
	t.Parallel()
	for _, client := range simClients {
		for slot := range uint64(simSlots) {
			t.Run(fmt.Sprint(client, "-", slot), func(t *testing.T) {
				t.Parallel()
				timetest.Run(t, func(t *testing.T) {
					h := &history{simulation: newSimulation(t, slot), seen: new(sightings)}
					defer h.end()
					h.playScaling(client, slot)
				})
			})
		}
	}
}

func (h *history) playScaling(client string, stopSlot uint64) {
	for range h.copies {
		h.change(func() { h.startPod(client, false) })
	}
	h.settle("the start")
	h.change(func() {
		h.gentle = true
		h.startPod(client, false)
	})
	h.settle("scaling up")
	h.change(func() { h.setSettings([]int{noSettings, defaultSettings}[stopSlot%2]) })
	for h.slot%simSlots != stopSlot {
		h.runSlot()
	}
	h.change(func() { h.stopPod(h.pods[h.copies]) })
	h.settle("scaling down")
}

// sightings counts the situations in which a check could have failed.
type sightings struct{ histories, unserved, recoveries atomic.Int64 }

// history plays faults on a simulation, and judges it.
type history struct {
	*simulation

	seen *sightings
	// repairs has the ends of faults by slot.
	repairs map[uint64][]func()
}

func (h *history) play(seed int) {
	h.seen.histories.Add(1)
	for range 1 + h.random.IntN(3) {
		h.change(func() { h.startPod(h.anyClient(), false) })
	}
	h.settle("the start")
	switch seed % 4 {
	case 0:
		h.change(func() { h.gentle = true })
		h.disturb(h.gentleFault)
	case 1:
		h.playBlackout()
	default:
		h.disturb(h.anyFault)
	}
	h.change(h.endFaults)
	h.settle("the last fault")
	require.NoError(h.t, h.state.View().Check())
}

func (h *history) anyClient() string { return simClients[h.random.IntN(len(simClients))] }

// change runs f while nothing else does, and lets the proxies react.
func (h *history) change(f func()) {
	synctest.Wait() // The proxies' timers can fire at this very instant.
	h.mu.Lock()
	f()
	h.mu.Unlock()
	synctest.Wait()
}

// runSlot does the duties at a third of the slot, and checks at its end. The offset lets the
// leader's check come first.
func (h *history) runSlot() {
	start := h.genesis.Add(time.Duration(h.slot)*simSlotTime + time.Millisecond)
	h.change(func() {
		for _, p := range h.pods {
			if !p.ended && (!h.asks(p) || !h.isValid(p) || p.paused || h.slot == p.client.lateSlot) {
				p.disturbed = h.slot
			}
		}
	})
	time.Sleep(time.Until(start.Add(simSlotTime / 3))) //nolint:forbidigo // the time is virtual
	h.change(h.doDuties)
	time.Sleep(time.Until(start.Add(simSlotTime))) //nolint:forbidigo // the time is virtual
	h.change(func() {
		h.checkUnserved()
		h.checkRecoveries()
		h.slot++
		for _, repair := range h.repairs[h.slot] {
			repair()
		}
		delete(h.repairs, h.slot)
	})
}

// disturb starts about one fault in each of eight epochs, and changes the leader and the pool's
// settings now and then.
func (h *history) disturb(fault func()) {
	for range 8 * simSlots {
		if h.random.IntN(simSlots) == 0 {
			h.change(fault)
		}
		if h.random.IntN(5*simSlots) == 0 {
			h.changeLeader()
		}
		if h.random.IntN(3*simSlots) == 0 {
			h.change(func() { h.setSettings(h.random.IntN(ownSettings + 2)) })
		}
		h.runSlot()
	}
}

func (h *history) changeLeader() {
	i := h.random.IntN(len(h.nodes))
	h.change(func() {
		h.logf("node %d restarts and leads", i)
		h.restartNode(i)
	})
	h.lead(i)
	synctest.Wait()
}

// staying returns the pods that have not ended and are not leaving.
func (h *history) staying() []*simPod {
	return slices.DeleteFunc(slices.Clone(h.pods), func(p *simPod) bool { return p.ended || p.leaving })
}

func (h *history) stopPod(p *simPod) {
	h.logf("%s is stopped", p.id.GetName())
	p.leaving = true
	p.stop()
}

// gentleFault does what Kubernetes does to a Deployment. It stops no good pod while another is not
// ready.
func (h *history) gentleFault() {
	pods := h.staying()
	p := pods[h.random.IntN(len(pods))]
	allReady := !slices.ContainsFunc(pods, func(p *simPod) bool { return p.reporter.notReady() != "" })
	leaving := slices.ContainsFunc(h.pods, func(p *simPod) bool { return p.leaving && !p.ended })
	switch {
	case p.bad, len(pods) > 1 && allReady && h.random.IntN(2) == 0:
		h.stopPod(p)
	case len(pods) < 5:
		h.startPod(h.anyClient(), !leaving && h.random.IntN(3) == 0)
	}
}

func (h *history) anyFault() {
	pods := h.staying()
	if len(pods) == 0 || (len(pods) < 5 && h.random.IntN(4) == 0) {
		h.startPod(h.anyClient(), h.random.IntN(4) == 0)
		return
	}
	p := pods[h.random.IntN(len(pods))]
	switch h.random.IntN(8) {
	case 0:
		h.stopPod(p)
	case 1:
		h.logf("%s is killed", p.id.GetName())
		h.kill(p)
	case 2:
		h.during(p.id.GetName()+" is paused", &p.paused, func(on bool) { h.setPause(p, on) })
	case 3:
		h.during("the client of "+p.id.GetName()+" is down", &p.client.down, func(bool) {
			p.client.restart()
			p.stopped = h.slot
			p.client.down = p.client.down || p.ended
		})
	case 4:
		h.during("all beacon nodes are down", &h.blackout, func(bool) {})
	default:
		h.during("the beacon node of "+p.id.GetName()+" is down", &p.noBeacon, func(bool) {
			if p.client.name == simPrysm {
				p.reconnects = h.slot + 4 // Over gRPC, Prysm took up to 44 s to return.
			}
		})
	}
}

// during sets a flag for up to four epochs, unless it is set. It calls changed at both ends.
func (h *history) during(what string, flag *bool, changed func(on bool)) {
	if *flag {
		return
	}
	end := h.slot + 1 + h.random.Uint64N(4*simSlots)
	h.logf("%s for %d slots", what, end-h.slot)
	*flag = true
	changed(true)
	h.repairs[end] = append(h.repairs[end], func() {
		*flag = false
		changed(false)
	})
}

func (h *history) setPause(p *simPod, on bool) {
	targets := []*fsmpb.PauseTarget{fsm.PodTarget(p.id)}
	if !on {
		h.state.Must(fsmpb.NewCommand(&fsmpb.ResumeSigning{Targets: targets}))
		return
	}
	// A pod that has not joined yet cannot be paused.
	pause := &fsmpb.PauseSigning{Targets: targets, Reason: "test"}
	_, err := h.state.Apply(fsmpb.NewCommand(pause))
	p.paused = err == nil
}

func (h *history) endFaults() {
	h.logf("no further faults")
	for _, p := range h.staying() {
		if p.bad {
			h.stopPod(p)
		}
	}
	if len(h.staying()) == 0 {
		h.startPod(h.anyClient(), false)
	}
}

// playBlackout checks that an outage of all beacon nodes does not make the shares oscillate. Pods
// can fail in the epoch in which it begins, and others in the epoch in which it ends, so a key may
// move once at each end.
func (h *history) playBlackout() {
	for range h.random.IntN(simSlots) {
		h.runSlot()
	}
	h.change(func() {
		h.logf("all beacon nodes are down")
		h.blackout = true
		for _, p := range h.pods {
			clear(p.imports)
		}
	})
	for range 1 + h.random.IntN(8*simSlots) {
		h.runSlot()
	}
	h.change(func() {
		h.checkAddedOnce()
		h.blackout = false
	})
	h.settle("the outage")
	h.change(h.checkAddedOnce)
}

// checkAddedOnce checks that no key was added to a pod twice since the last call.
func (h *history) checkAddedOnce() {
	for _, p := range h.pods {
		for key, n := range p.imports {
			if n > 1 {
				h.failf("key %.8s was added to %s %d times", key, p.id.GetName(), n)
			}
		}
		clear(p.imports)
	}
}

// settle runs until the faults are over and the pool has been at rest for two epochs.
func (h *history) settle(after string) {
	for len(h.repairs) > 0 {
		h.runSlot()
	}
	const settleEpochs = 12
	instability := ""
	stableSince := h.slot
	for end := h.slot + settleEpochs*simSlots; h.slot < stableSince+2*simSlots; {
		missed := h.missed
		h.runSlot()
		h.change(func() {
			if why := h.instability(); why != "" || h.missed > missed {
				instability = why
				stableSince = h.slot
			}
			if stableSince >= end {
				h.failf("the pool is not at rest %d epochs after %s: %d duties were missed just now; %s",
					settleEpochs, after, h.missed-missed, instability)
			}
		})
		if h.t.Failed() {
			return
		}
	}
}

// instability returns "" if every pod is ready, and every key has exactly its copies.
func (h *history) instability() string {
	pods := slices.DeleteFunc(slices.Clone(h.pods), func(p *simPod) bool { return p.ended })
	for _, p := range pods {
		if reason := p.reporter.notReady(); reason != "" {
			return p.id.GetName() + ": " + reason
		}
	}
	for _, key := range h.keys {
		copies := 0
		for _, p := range pods {
			if p.client.keys[key] != nil {
				copies++
			}
		}
		if copies != min(h.copies, len(pods)) {
			return fmt.Sprintf("key %.8s is in %d pods", key, copies)
		}
	}
	return ""
}
