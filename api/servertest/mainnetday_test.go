package servertest

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

// The epochs of a [dayWorld] are as long as mainnet's, but have few slots, so that a day is quick.
const (
	daySlot      = mainnetEpoch / simSlots
	epochsPerDay = 225
	dayControls  = 32
)

var dayViewer = access.Caller{Role: access.RoleViewer}

// dayWorld runs the real state machine, ledger, watcher and overview for pods with keys of their
// own. The key with the validator index i attests in slot i of each epoch, modulo its length.
type dayWorld struct {
	*harness

	chain      *alarmChain
	clock      duty.Clock
	ledger     *duty.Ledger
	slot, keys uint64
	watcher    *watcher.Watcher
	stopLeader func()
	reports    *facts.Reports
	service    *overview.Service
	// isLost says whether a signed attestation fails to reach the chain. A dead key signs nothing.
	isLost    func(index uint64) bool
	isDead    map[uint64]bool
	isCurrent bool
}

// dayPod has keystores, unless it is remote.
type dayPod struct {
	name   string
	keys   uint32
	remote bool
}

func dayKey(i uint64) []byte { return binary.BigEndian.AppendUint64(make([]byte, 40), i) }

func newDayWorld(h *harness, pods ...dayPod) *dayWorld {
	w := &dayWorld{
		harness: h, chain: newAlarmChain(h.T), clock: duty.Clock{Genesis: time.Now(), Epoch: mainnetEpoch},
		stopLeader: func() {}, isLost: func(uint64) bool { return false }, isDead: map[uint64]bool{}, isCurrent: true,
	}
	for _, p := range pods {
		w.addPod(p)
	}
	w.chain.Spec["SLOT_DURATION_MS"] = decimalOf(uint64(daySlot.Milliseconds()))
	w.chain.Proposer = func(uint64) uint64 { return w.keys }
	w.chain.Committees = func(slot uint64) [][]uint64 { return [][]uint64{w.committee(slot)} }
	w.chain.Extend(beacontest.Block{Root: simRoot(0), Proposer: w.keys})
	w.restart()
	w.changeLeader()
	h.advance(time.Millisecond) // The steps of a slot must not race with the watcher's timers.
	w.run(6, nil)
	return w
}

func (w *dayWorld) addPod(p dayPod) {
	for range p.keys {
		key := dayKey(w.keys)
		w.node.Must(fsmpb.NewCommand(&fsmpb.ImportKeys{
			Keys: []*fsmpb.ImportedKey{{Pubkey: key, Sealed: []byte{0, 0, 0, 1, 1}}},
		}))
		w.node.Must(fsmpb.NewCommand(&fsmpb.ObserveValidators{
			Validators: []*fsmpb.Validator{{Pubkey: key, Status: "active_ongoing", Index: w.keys}},
		}))
		w.node.Must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
			Pubkey: key, Fence: w.node.View().Key(key).GetFence(), Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
		}))
		w.keys++
	}
	pod := &fsmpb.Pod{Namespace: "default", Name: p.name, Uid: p.name}
	if p.remote {
		w.node.Must(fsmpb.NewCommand(&fsmpb.AllocateToSigner{Pod: pod, Keys: p.keys, PoolOnly: true}))
	} else {
		w.node.Must(fsmpb.NewCommand(&fsmpb.Allocate{Pod: pod, Keys: p.keys, PoolOnly: true}))
	}
}

func (w *dayWorld) committee(slot uint64) (members []uint64) {
	for i := slot % simSlots; i < w.keys+dayControls; i += simSlots {
		members = append(members, i)
	}
	return members
}

// restart replaces all that the answering node keeps in memory, as if it had started from a
// snapshot.
func (w *dayWorld) restart() {
	w.ledger = w.newLedger(w.clock)
	w.reports = facts.NewReports(func() facts.Report {
		return facts.Report{ID: "node-a", Signer: true, Chain: w.watcher.Summary()}
	}, inProcess(http.NotFound))
	gate, err := access.NewGate(access.Config{}, w.node.View, prometheus.NewRegistry())
	require.NoError(w, err)
	w.service, err = overview.New(overview.Config{
		Gate: gate, Reports: w.reports, Epochs: w.ledger, Genesis: w.clock.Genesis, Epoch: w.clock.Epoch,
		IsCurrent: func() bool { return w.isCurrent },
	}, httpserver.Config{Node: w.node, Registry: prometheus.NewRegistry()})
	require.NoError(w, err)
}

func (w *dayWorld) changeLeader() {
	w.stopLeader()
	next, err := watcher.New(beaconapi.Config{
		URL: "http://127.0.0.1", Network: simNetwork, HTTP: &http.Client{Transport: w.chain},
	}, w.clock.Genesis, daySlot, simSlots)
	require.NoError(w, err)
	next.AddTo(w.ledger)
	var earlier *watcher.Summary
	if w.watcher != nil {
		earlier = w.watcher.Summary()
	}
	w.watcher = next
	ctx, cancel := context.WithCancel(w.Context())
	var leading sync.WaitGroup
	leading.Go(func() { _ = next.Run(ctx, w.node.Session(), earlier, duty.Span{}) })
	w.stopLeader = func() {
		cancel()
		leading.Wait()
	}
}

// run lets epochs pass, and shows the overview of each slot to see, which can be nil.
func (w *dayWorld) run(count int, see func(wire.Overview)) {
	for range count * simSlots {
		w.advance(daySlot)
		w.slot++
		w.node.Must(fsmpb.NewCommand(&fsmpb.Tick{ElapsedMs: uint64(daySlot.Milliseconds())}))
		w.chain.change(w.doDuties)
		if o := w.look(); see != nil {
			see(o)
		}
	}
}

// look collects the reports once, and returns the overview.
func (w *dayWorld) look() wire.Overview {
	w.cfg.Overview.Reports = w.reports
	w.collectReports()
	w.stopReports()
	return w.service.Overview(dayViewer)
}

func (w *dayWorld) doDuties() {
	epoch := w.slot / simSlots
	w.chain.Extend(beacontest.Block{
		Slot: w.slot, Proposer: w.keys, Root: simRoot(w.slot), Parent: simRoot(w.slot - 1), Attestations: w.chain.votes,
	})
	w.chain.FinalizedEpoch = max(epoch, 2) - 2
	members := w.committee(w.slot)
	included := make([]byte, len(members)/8+1)
	included[len(members)/8] = 1 << (len(members) % 8)
	var signers []*fsmpb.KeysOfPod
	view := w.node.View()
	for position, i := range members {
		k := view.Key(dayKey(i))
		if k != nil && !w.isDead[i] && view.IsWithSigner(k) {
			signers = append(signers, &fsmpb.KeysOfPod{Pod: k.GetHolder(), Pubkeys: [][]byte{k.GetPubkey()}})
		}
		if k == nil || (!w.isDead[i] && !w.isLost(i)) {
			included[position/8] |= 1 << (position % 8)
		}
	}
	w.chain.votes = []beacontest.Attestation{{
		Slot: w.slot, Members: included, Committees: []byte{1},
		Head: simRoot(w.slot), Target: simRoot(epoch * simSlots),
	}}
	if len(signers) == 0 || epoch < 2 {
		// The watermarks of the imported keys cover the first epochs.
		return
	}
	vote := &fsmpb.SignedAttestation{Source: epoch - 1, Target: epoch, SigningRoot: bytes.Repeat([]byte{1}, 32)}
	w.node.Must(fsmpb.NewCommand(&fsmpb.DecideSignatures{
		PresentSlot: w.slot, SlotsPerEpoch: simSlots, SlotMs: uint64(daySlot.Milliseconds()),
		Requests: []*fsmpb.SigningRequest{{AttestationSlot: w.slot, Attestation: vote, Signers: signers}},
	}))
}

func (w *dayWorld) kill(pod string) {
	view := w.node.View()
	for _, key := range view.Allocation("default", pod).GetKeys() {
		w.isDead[view.Key(key).GetValidatorIndex()] = true
	}
}

func (w *dayWorld) row(pod string) wire.EpochRow {
	return w.service.Grid(dayViewer, overview.Filter{Namespace: "default", Pod: pod}, 1).Rows[0]
}

// endsInAMiss reports whether the newest finished cell of a row is missed.
func endsInAMiss(r wire.EpochRow) bool {
	finished := slices.DeleteFunc(slices.Clone(r.Cells), func(c wire.EpochCell) bool {
		return c.State == wire.EpochStateRunning
	})
	return len(finished) > 0 && finished[len(finished)-1].State == wire.EpochStateMissed
}

func (w *dayWorld) requireNoWarning(o wire.Overview) {
	require.Less(w, o.Verdict().Level, wire.VerdictWarning, "slot %d: %+v %+v", w.slot, o.Verdict(), o.Attention)
}

func (w *dayWorld) setSilent(peer int, isSilent bool) {
	w.node.mu.Lock()
	defer w.node.mu.Unlock()
	w.node.status.Peers[peer].Silent = isSilent
}

func TestHealthyDayOfMainnetHasNoWarning(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w := newDayWorld(h, dayPod{"large", 400, true}, dayPod{"small", 8, true}, dayPod{"files", 8, false},
			dayPod{"one-a", 1, true}, dayPod{"one-b", 1, true}, dayPod{"one-c", 1, false}, dayPod{"one-d", 1, false})
		random := rand.New(rand.NewPCG(1, 2))
		w.isLost = func(uint64) bool { return random.Float64() < 0.003 }
		var withLosses, withRedCell int
		see := func(o wire.Overview) {
			w.requireNoWarning(o)
			require.Equal(w, 420, o.Validators.Expected+o.Validators.Unknown)
			withLosses += min(1, o.Validators.Expected-o.Validators.Attested)
			for _, row := range o.Grid.Rows {
				if endsInAMiss(row) {
					withRedCell++
					require.Equal(w, wire.HealthStateDegraded, row.Object.Health.State)
				}
			}
		}
		w.run(100, see)
		for peer := 1; peer <= 2; peer++ {
			w.setSilent(peer, true)
			require.Equal(w, wire.VerdictNotice, w.look().Verdict().Level)
			w.setSilent(peer, false)
			w.changeLeader()
			w.run(1, see)
		}
		w.restart()
		w.changeLeader()
		see(w.look())
		w.run(epochsPerDay-102, see)
		require.Greater(w, withLosses, epochsPerDay*simSlots/2, "most epochs lack an attestation")
		require.Positive(w, withRedCell, "a pod with one key has lost an attestation")
		require.NotContains(w, w.row("large").Summary, "partly")

		for _, pod := range []string{"small", "files"} {
			w.kill(pod)
			isRed := false
			w.run(4, func(o wire.Overview) {
				isRed = endsInAMiss(w.row(pod))
				require.True(w, !isRed || o.Verdict().Level >= wire.VerdictWarning, "%s in slot %d", pod, w.slot)
			})
			require.True(w, isRed, pod)
			clear(w.isDead)
			w.run(4, nil)
			w.requireNoWarning(w.look())
		}
	})
}

func TestOneLostAttestationIsNoWarning(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		var pods []dayPod
		for i := range 500 {
			pods = append(pods, dayPod{fmt.Sprint("pod-", i), 1, i%2 == 0})
		}
		w := newDayWorld(h, pods...)
		unlucky := w.slot/simSlots + 1
		w.isLost = func(index uint64) bool { return index == 499 && w.slot/simSlots == unlucky }
		counts := map[string]bool{}
		w.run(5, func(o wire.Overview) {
			w.requireNoWarning(o)
			counts[o.Verdict().Counts] = true
		})
		require.Equal(w, map[string]bool{
			"499 of 500 validators attested in the last epoch": true,
			"500 of 500 validators attested in the last epoch": true,
		}, counts)
	})
}
