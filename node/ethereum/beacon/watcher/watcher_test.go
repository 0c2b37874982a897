package watcher

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

// newWorking has a pod whose four keys do all their duties through the remote signer, and has
// judged epoch 13.
func newWorking(t *testing.T) *watched {
	t.Helper()
	w := newWatched(t, 4)
	w.confirm(false)
	w.allocate("remote", 4)
	w.work(true)
	w.until(15)
	return w
}

// work starts or stops the validator client from the present slot on.
func (w *watched) work(works bool) {
	since := w.slot / w.perEpoch
	before := w.onChain
	w.signs = func(uint64) bool { return works }
	w.onChain = func(epoch, i uint64) bool { return (epoch >= since && works) || (epoch < since && before(epoch, i)) }
}

func TestDutiesByPodWithReasons(t *testing.T) {
	t.Parallel()
	w := newWatched(t, 9)
	w.confirm(false)
	w.allocate("remote", 4) // Key 0 works, 1 is late, 2 does not ask, and 3 is paused.
	w.allocate("files", 4)  // These keys stop in epoch 13. Key 8 is free.
	w.pause(fsm.KeyTarget(keyAt(3)))
	w.signs = func(i uint64) bool { return i != 2 }
	w.onChain = func(epoch, i uint64) bool { return i == 0 || (i >= 4 && i < 8 && epoch < 13) }
	w.syncs = func(i uint64) bool { return i != 2 && i != 3 }
	w.proposers = map[uint64]uint64{50: 4, 53: 5, 65: 0}
	w.noBlock = map[uint64]bool{53: true}
	w.until(15)

	s := w.watcher.Summary()
	for i := range s.Pods {
		s.Pods[i].Missing = nil
	}
	require.Equal(t, []duty.Group{
		{
			Holder:  duty.Holder{Pool: "default", Namespace: "ns", Pod: "files"},
			Counts:  duty.Counts{MissedAttestations: 4, MissedProposals: 1, SyncMessages: 12},
			Failing: 4,
		},
		{
			Holder:  duty.Holder{Pool: "default", Namespace: "ns", Pod: "remote"},
			Counts:  duty.Counts{Attested: 1, MissedAttestations: 3, SyncMessages: 6, MissedSyncMessages: 6},
			Failing: 1, // Being late twice can be chance.
			Why:     duty.WhyLate,
		},
		{
			Holder:  duty.Holder{Pool: "default"},
			Counts:  duty.Counts{MissedAttestations: 1},
			Failing: 1,
			Why:     duty.WhyUnassigned,
		},
	}, s.Pods)
	for index, why := range []string{"", duty.WhyLate, duty.WhyNotSigned, duty.WhyPaused} {
		d, _ := w.watcher.Key(uint64(index))
		require.Equal(t, why, d.Why, "key %d", index)
	}
	require.EqualValues(t, 13, s.Epoch)
	require.EqualValues(t, 53, s.Missed[0].Slot)
	require.EqualValues(t, 65, s.Upcoming[0].Slot)
	require.InDelta(t, 4, testutil.ToFloat64(w.watcher.metrics.duties.WithLabelValues("default",
		"ns", "files", "attestation", "missed")), 0)
	day, epochs := w.total()
	require.Equal(t, 4, epochs)
	require.EqualValues(t, 5*3+1, day.Attested)
	require.EqualValues(t, 4*3+8, day.MissedAttestations)
	require.EqualValues(t, 1, day.Proposed)
	require.EqualValues(t, 1, day.MissedProposals)

	w.changeLeader(s, duty.Span{})
	w.until(16)
	next, _ := w.total()
	require.Equal(t,
		day.Plus(duty.Counts{Attested: 1, MissedAttestations: 8, SyncMessages: 24, MissedSyncMessages: 8}), next,
		"a new leader counts no epoch twice")
	remote := w.watcher.Summary().Pods[1]
	require.EqualValues(t, 2, remote.Failing, "the paused key does not fail")
	require.EqualValues(t, 1, remote.FailingSync, "the paused key does not fail")
}

func TestSyncDutyOfAnExitedValidatorWithoutAPodFails(t *testing.T) {
	t.Parallel()
	w := newWatched(t, 2)
	w.confirm(false)
	exited := &fsmpb.ObserveValidators{Validators: []*fsmpb.Validator{{Pubkey: keyAt(0), Status: "exited_unslashed"}}}
	w.Must(fsmpb.NewCommand(exited))
	w.syncs = func(i uint64) bool { return i > 1 }
	w.until(16)
	pool := w.watcher.Summary().Pools[0]
	require.EqualValues(t, 8, pool.MissedSyncMessages)
	require.EqualValues(t, 1, pool.FailingSync)
	require.Equal(t, fmt.Sprintf("%#x", keyAt(0)), w.watcher.Summary().Pods[0].FailingSyncKey)
}

func TestReorgReplacesTheDutiesOfDroppedBlocks(t *testing.T) {
	t.Parallel()
	w := newWorking(t)
	w.proposers = map[uint64]uint64{61: 0}
	w.Must(fsmpb.NewCommand(&fsmpb.DecideSignatures{
		PresentSlot: 61, SlotsPerEpoch: watchedSlots, SlotMs: 1000, Requests: []*fsmpb.SigningRequest{{
			Signers: []*fsmpb.KeysOfPod{{Pod: watchedPod("remote"), Pubkeys: [][]byte{keyAt(0)}}},
			Block:   &fsmpb.SignedBlock{Slot: 61, SigningRoot: keyAt(1)[16:]},
		}},
	}))
	// The watcher has read them before this test named the proposer.
	w.watcher.chain.facts(15).proposers = nil
	w.until(16)
	w.noBlock = map[uint64]bool{61: true}
	w.onChain = func(epoch, i uint64) bool { return epoch != 15 || i != 1 }
	w.reorg(61)
	w.until(17)
	require.Equal(t, duty.Counts{Attested: 3, MissedAttestations: 1, MissedProposals: 1, SyncMessages: 12},
		w.watcher.Summary().Pools[0].Counts)
	require.Empty(t, w.paused())
}

func TestEpochsOfAnOutageAreReadLater(t *testing.T) {
	t.Parallel()
	w := newWorking(t)
	w.node.Intercept = down
	w.until(25)
	w.work(false)
	w.until(26)
	w.work(true)
	w.until(40)
	require.EqualValues(t, 13, w.watcher.Summary().Epoch)
	w.node.Intercept = nil
	w.nextSlot()
	total, epochs := w.total()
	require.Equal(t, 29, epochs)
	require.EqualValues(t, 4*28, total.Attested)
	require.EqualValues(t, 4, total.MissedAttestations)
	require.Less(t, len(w.watcher.chain.blocks), 4*watchedSlots)
}

func TestEpochsThatNoBeaconNodeServesAreLeftOut(t *testing.T) {
	t.Parallel()
	for name, lack := range map[string]func(*watched){
		"blocks": func(w *watched) { w.node.FirstSlot = 30 * watchedSlots },
		"states": func(w *watched) {
			w.node.Intercept = func(q beacontest.Request) beacontest.Answer {
				if strings.Contains(q.URI, "/committees?epoch=1") || strings.Contains(q.URI, "/committees?epoch=2") {
					return beacontest.Refusal(http.StatusNotFound)
				}
				return beacontest.Answer{}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorking(t)
			w.node.Intercept = down
			w.until(40)
			w.node.Intercept = nil
			lack(w)
			w.until(41)
			total, epochs := w.total()
			require.EqualValues(t, 39, w.watcher.Summary().Epoch)
			require.Equal(t, duty.Counts{Attested: 4 * int64(epochs), SyncMessages: total.SyncMessages},
				total, "nothing counts as missed")
			require.Less(t, epochs, 30)
			require.Empty(t, w.watcher.Summary().Problem)
		})
	}
}

func TestMissedDutyHasTheReasonOfItsTime(t *testing.T) {
	t.Parallel()
	for why, interrupt := range map[string]func(*watched){
		duty.WhyNotSigned: func(w *watched) { w.until(17) },
		duty.WhyPaused: func(w *watched) {
			w.pause(fsm.AllTarget())
			w.until(17)
			w.resume(fsm.AllTarget())
		},
		duty.WhyOutage: func(w *watched) { // All nodes restart, so no summary is left.
			from := w.now()
			w.leaderless = true
			w.until(17)
			w.changeLeader(nil, duty.Span{From: from, To: w.now()})
		},
		duty.WhyRestore: func(w *watched) {
			w.restore()
			w.signs = nil
			w.until(16)
			w.Must(fsmpb.NewCommand(&fsmpb.ConfirmRestore{
				Number: 1, NoDeposits: true, Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
			}))
			w.until(17)
		},
	} {
		t.Run(why, func(t *testing.T) {
			t.Parallel()
			w := newWorking(t)
			w.work(false)
			interrupt(w)
			w.work(true)
			w.until(18)
			s := w.watcher.Summary()
			require.EqualValues(t, 16, s.Epoch)
			require.EqualValues(t, 4, s.Pods[0].MissedAttestations)
			require.Equal(t, why, s.Pods[0].Why)
			require.Equal(t, why == duty.WhyNotSigned, s.Pods[0].Failing > 0)
			require.Equal(t, why == duty.WhyNotSigned, s.Pools[0].Stopped)
			total, _ := w.total()
			require.EqualValues(t, 8, total.MissedAttestations)
		})
	}
}

func TestPauseOfListedKeysExcusesTheirDuties(t *testing.T) {
	t.Parallel()
	w := newWorking(t)
	var targets []*fsmpb.PauseTarget
	for k := range w.View().Keys(nil) {
		targets = append(targets, fsm.KeyTarget(k.GetPubkey()))
	}
	w.work(false)
	w.Must(fsmpb.NewCommand(&fsmpb.PauseSigning{Targets: targets, Reason: "test"}))
	w.until(17)
	w.Must(fsmpb.NewCommand(&fsmpb.ResumeSigning{Targets: targets}))
	_, isListed := fsm.GroupOf(w.View().AuditBy(w.View().AuditHead().Seq))
	require.True(t, isListed)
	w.work(true)
	w.until(18)
	pod := w.watcher.Summary().Pods[0]
	require.EqualValues(t, 4, pod.MissedAttestations)
	require.Equal(t, duty.WhyPaused, pod.Why)
	require.Zero(t, pod.Failing)
}

func TestPoolOfFourKeysIsStoppedAfterOneEpoch(t *testing.T) {
	t.Parallel()
	for keys, stops := range map[uint32]bool{3: false, 4: true} {
		w := newWatched(t, uint64(keys))
		w.confirm(false)
		w.allocate("files", keys)
		w.until(13)
		require.False(t, w.watcher.Summary().Pools[0].Stopped, "no key has attested before")
		w.onChain = func(epoch, i uint64) bool { return epoch == 13 && i < uint64(keys) }
		w.until(16)
		require.Equal(t, stops, w.watcher.Summary().Pools[0].Stopped, "%d keys", keys)
		w.changeLeader(w.watcher.Summary(), duty.Span{})
		w.until(17)
		require.Equal(t, stops, w.watcher.Summary().Pools[0].Stopped, "%d keys, under a new leader", keys)
	}
}

func TestPoolThatNeverAttestsStopsAfterFourEpochs(t *testing.T) {
	t.Parallel()
	w := newWatched(t, 1)
	w.confirm(false)
	w.until(14)
	w.allocate("files", 1)
	w.until(18)
	require.False(t, w.watcher.Summary().Pools[0].Stopped, "a doppelganger check can take the epochs 14 to 16")
	w.until(19)
	require.True(t, w.watcher.Summary().Pools[0].Stopped)
	w.changeLeader(w.watcher.Summary(), duty.Span{})
	w.onChain = func(epoch, _ uint64) bool { return epoch >= 21 }
	w.until(22)
	require.True(t, w.watcher.Summary().Pools[0].Stopped, "under a new leader")
	w.until(23)
	require.False(t, w.watcher.Summary().Pools[0].Stopped)
}

func TestSlashingPausesThePoolWithinASlot(t *testing.T) {
	t.Parallel()
	for name, slashing := range map[string]beacontest.Slashings{
		"proposer": {Proposers: []uint64{1}},
		"attester": {Attesters: [][2][]uint64{{{0, 1}, {1, 9}}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWatched(t, 2)
			w.movePool(&fsmpb.PoolSettings{PauseOnSlashing: true}, 0, 1)
			w.confirm(false)
			w.until(12)
			w.slashings = slashing
			w.node.Stake(keyAt(1), "active_slashed").Index = 1
			w.nextSlot()
			require.Equal(t, fsmpb.Pause_CAUSE_SLASHING, w.View().Pause(fsm.PoolTarget("small")).GetCause())
			require.Equal(t, "active_ongoing", w.View().Key(keyAt(0)).GetValidatorStatus())
		})
	}
}

func TestBlockFeeRecipientIsDetermined(t *testing.T) {
	t.Parallel()
	pool := beaconapi.Address{1}
	other := beaconapi.Address{2}
	stranger := beaconapi.Address{3}
	contract := beaconapi.Address{4}
	type tx = beaconapi.Transaction
	with := func(list ...tx) func(context.Context, [32]byte) ([]tx, error) {
		return func(context.Context, [32]byte) ([]tx, error) { return list, nil }
	}
	failing := func(context.Context, [32]byte) ([]tx, error) { return nil, errors.New("down") }
	call := tx{From: stranger, To: contract, ToContract: true, Empty: true}
	for name, tc := range map[string]struct {
		recipient beaconapi.Address
		lookUp    func(context.Context, [32]byte) ([]tx, error)
		// paidTo is set if the fees went elsewhere, and paidBy if a builder sent them there.
		paidTo, paidBy string
		unknown        int64
	}{
		"the pool":                {recipient: pool},
		"a builder pays the pool": {recipient: other, lookUp: with(tx{From: other, To: pool, ToContract: true})},
		"a builder pays second to last": {
			recipient: other,
			lookUp:    with(tx{From: other, To: pool}, tx{From: other, To: stranger}),
		},
		"a builder pays first":  {recipient: other, lookUp: with(tx{From: other, To: pool}, call, call, call)},
		"a relay pays the pool": {recipient: other, lookUp: with(tx{From: stranger, To: pool})},
		"a builder pays another": {
			recipient: other,
			lookUp:    with(call, tx{From: other, To: stranger}),
			paidTo:    stranger.String(),
			paidBy:    other.String(),
		},
		"no transaction":              {recipient: other, lookUp: with(), paidTo: other.String()},
		"only unrelated transactions": {recipient: other, lookUp: with(call, call, call), paidTo: other.String()},
		"a builder pays nothing": {
			recipient: other,
			lookUp:    with(tx{From: other, To: pool, Empty: true}),
			unknown:   1,
		},
		"a builder's contract": {
			recipient: other,
			lookUp:    with(tx{From: other, To: contract, ToContract: true, Empty: true}, call, call),
			unknown:   1,
		},
		"a relay's contract": {
			recipient: other,
			lookUp:    with(tx{From: stranger, To: contract, ToContract: true}),
			unknown:   1,
		},
		"a call names the pool": {
			recipient: other,
			lookUp:    with(tx{To: contract, ToContract: true, Input: string(pool[:])}, call, call),
			unknown:   1,
		},
		"an early transfer of a stranger": {
			recipient: other,
			lookUp:    with(tx{From: stranger, To: pool}, call, call),
			unknown:   1,
		},
		"no execution client":    {recipient: other, unknown: 1},
		"execution client fails": {recipient: other, lookUp: failing, unknown: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWatched(t, 1)
			w.watcher.nodes.Config.Transactions = tc.lookUp
			w.movePool(&fsmpb.PoolSettings{FeeRecipient: pool[:]}, 0)
			w.confirm(false)
			w.feeRecipient = tc.recipient
			w.proposers = map[uint64]uint64{50: 0}
			w.until(13)
			// The pool's address changes after the block, which therefore had to pay the former
			// address.
			w.movePool(&fsmpb.PoolSettings{FeeRecipient: keyAt(9)[28:]})
			w.changeLeader(w.watcher.Summary(), duty.Span{})
			w.until(14)
			total, _ := w.total()
			mispaid := w.watcher.Summary().Mispaid
			require.EqualValues(t, 1, total.Proposed)
			require.Equal(t, tc.unknown, total.PaymentUnknown)
			if tc.paidTo == "" {
				require.Zero(t, total.PaidElsewhere)
				require.Empty(t, mispaid)
				return
			}
			require.EqualValues(t, 1, total.PaidElsewhere)
			require.Len(t, mispaid, 1)
			require.EqualValues(t, 50, mispaid[0].Slot)
			require.Equal(t, tc.paidTo, mispaid[0].PaidTo)
			require.Equal(t, tc.paidBy, mispaid[0].PaidBy)
			require.Equal(t, pool.String(), mispaid[0].OwedTo)
		})
	}
}

func TestEpochTakesAtMost80Requests(t *testing.T) {
	t.Parallel()
	w := watchedOn(t, 1200, beacontest.New(t, simNetwork), &simChain{validators: 3000, perEpoch: 32, perSlot: 2})
	w.node.Intercept = beacontest.Refuse("/eth/v2/validator/", http.StatusNotFound)
	w.node.IsLive = func(uint64) bool { return false }
	w.confirm(true)
	w.until(11)
	for epoch := range uint64(syncEpochs) {
		w.node.Take("")
		w.until(12 + epoch)
		require.LessOrEqual(t, len(w.node.Take("")), 80)
	}
}

func TestRunEndsWithItsContext(t *testing.T) {
	t.Parallel()
	w := newWatched(t, 1)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	outage := duty.Span{From: time.Now().Add(-time.Minute), To: time.Now()}
	require.NoError(t, w.watcher.Run(ctx, w.Session(), &Summary{Epoch: 5}, outage))
	require.Equal(t, []duty.Span{outage}, w.watcher.Summary().Outages)
}

// BenchmarkWatchEpoch has 100,000 keys among a million validators. It includes the sending of the
// simulated beacon node's answers, but not the creation of its committees.
func BenchmarkWatchEpoch(b *testing.B) {
	const (
		keys   = 100_000
		perPod = 100
	)
	w := watchedOn(b, keys, beacontest.Start(b, simNetwork),
		&simChain{validators: 1_000_000, perEpoch: 32, perSlot: 64})
	w.confirm(false)
	for i := range keys / perPod {
		w.Must(fsmpb.NewCommand(&fsmpb.Allocate{Pod: watchedPod(fmt.Sprint("pod-", i)), Keys: perPod}))
	}
	w.onChain = always
	w.until(13)
	w.node.Take("")
	for b.Loop() {
		for range w.perEpoch {
			b.StopTimer()
			w.slot++
			w.produce()
			if epoch := w.slot / w.perEpoch; w.slot%w.perEpoch == 0 {
				w.node.Prepare(fmt.Sprint("/eth/v1/beacon/states/head/committees?epoch=", epoch))
			}
			b.StartTimer()
			w.watcher.step(b.Context(), w.Session(), w.now())
		}
	}
	require.EqualValues(b, keys, w.watcher.Summary().Pools[0].Attested)
	b.ReportMetric(float64(len(w.node.Take("")))/float64(b.N), "requests/epoch")
	summary, err := json.Marshal(w.watcher.Summary())
	require.NoError(b, err)
	b.ReportMetric(float64(len(summary)), "summary-bytes")
	heap := func() float64 {
		runtime.GC()
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc) / 1e6
	}
	running := heap()
	w.watcher.end()
	b.ReportMetric(running-heap(), "MB-kept")
	runtime.KeepAlive(w)
}

func TestBlockPaymentIsUnknownWithoutItsFeeRecipient(t *testing.T) {
	t.Parallel()
	w := newWatched(t, 1)
	w.watcher.nodes.Config.Transactions = func(context.Context, [32]byte) ([]beaconapi.Transaction, error) {
		return nil, nil
	}
	w.movePool(&fsmpb.PoolSettings{FeeRecipient: keyAt(9)[28:]}, 0)
	w.confirm(false)
	w.proposers = map[uint64]uint64{50: 0}
	w.until(13)
	w.restore() // The replaced state may have had another address.
	w.until(14)
	total, _ := w.total()
	require.Zero(t, total.PaidElsewhere)
	require.EqualValues(t, 1, total.PaymentUnknown)
}

func TestIdleImportsNeitherStopTheirPoolNorBlameTheNext(t *testing.T) {
	t.Parallel()
	w := newWatched(t, 4)
	for i := range uint64(4) {
		signed := &fsmpb.SignedAttestation{Source: 8, Target: 9, SigningRoot: keyAt(1)[16:]}
		w.Must(fsmpb.NewCommand(&fsmpb.ImportHistory{
			Histories: []*fsmpb.SigningHistory{{Pubkey: keyAt(i), Attestation: signed}},
		}))
	}
	w.confirm(false)
	w.until(16)
	require.False(t, w.watcher.Summary().Pools[0].Stopped)
	require.EqualValues(t, 4, w.watcher.Summary().Pools[0].Failing)
	for range watchedSlots - 1 {
		w.nextSlot()
	}
	w.movePool(&fsmpb.PoolSettings{Copies: 1}, 0, 1, 2, 3)
	w.until(18)
	pools := w.watcher.Summary().Pools
	require.Len(t, pools, 1)
	require.Equal(t, fsm.DefaultPool, pools[0].Pool, "the duties of epoch 16 were due before the move")
	require.Zero(t, pools[0].Failing)
}
