package watcher

import (
	"encoding/binary"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

const watchedSlots = 4

// watched is a cluster, its watcher and a chain. Key i has the validator index i, and all other
// validators always attest.
type watched struct {
	*fsmtest.State
	*simChain

	t       testing.TB
	watcher *Watcher
	// onChain says which of the cluster's keys attest, and signs for which of them the pod "remote"
	// asks.
	onChain func(epoch, index uint64) bool
	signs   func(index uint64) bool
	// leaderless stops the watcher.
	leaderless bool
}

func keyAt(i uint64) []byte { return binary.BigEndian.AppendUint64(make([]byte, 40), i) }

func never(_, _ uint64) bool  { return false }
func always(_, _ uint64) bool { return true }

var down = beacontest.Refuse("/", http.StatusServiceUnavailable)

// newWatched imports keys in epoch 10.
func newWatched(t testing.TB, keys uint64) *watched {
	t.Helper()
	return watchedOn(t, keys, beacontest.New(t, simNetwork),
		&simChain{validators: 2*keys + 16, perEpoch: watchedSlots, perSlot: 2})
}

func watchedOn(t testing.TB, keys uint64, node *beacontest.Node, chain *simChain) *watched {
	t.Helper()
	chain.serveOn(node)
	w := &watched{State: fsmtest.New("c"), simChain: chain, t: t, onChain: never}
	w.attests = func(epoch, i uint64) bool { return i >= keys || w.onChain(epoch, i) }
	w.produce()
	for w.slot < 10*w.perEpoch {
		w.slot++
		w.produce()
	}
	w.Clock = func() int64 { return w.now().UnixMilli() }
	w.RaiseFeatureLevel()
	w.Must(fsmpb.NewCommand(&fsmpb.InstallKeyring{Sealed: []byte("k")}))
	for from := uint64(0); from < keys; from += 1000 {
		imports := &fsmpb.ImportKeys{}
		active := &fsmpb.ObserveValidators{}
		for i := from; i < min(keys, from+1000); i++ {
			imports.Keys = append(imports.Keys, &fsmpb.ImportedKey{Pubkey: keyAt(i), Sealed: []byte{0, 0, 0, 1, 1}})
			active.Validators = append(active.Validators,
				&fsmpb.Validator{Pubkey: keyAt(i), Status: "active_ongoing", Index: i})
		}
		w.Must(fsmpb.NewCommand(imports))
		w.Must(fsmpb.NewCommand(active))
	}
	cfg := beaconapi.Config{URL: "http://127.0.0.1", Network: simNetwork, HTTP: &http.Client{Transport: node}}
	if node.Server != nil {
		cfg = beaconapi.Config{URL: node.URL, Network: simNetwork}
	}
	var err error
	w.watcher, err = New(cfg, time.Unix(0, 0), time.Second, w.perEpoch)
	require.NoError(t, err)
	ledger := duty.NewLedger(duty.Clock{Genesis: time.Unix(0, 0), Epoch: w.watcher.clock.Epoch()})
	w.Observe = func(entry []byte, results []fsm.Result, before, after *fsm.View) {
		ledger.Observe(entry, results, before, after)
		ledger.Drain(w.now)
	}
	w.watcher.AddTo(ledger)
	t.Cleanup(w.watcher.end)
	w.watcher.begin(&Summary{Epoch: 9}, duty.Span{}, w.now())
	return w
}

func (w *watched) now() time.Time { return time.Unix(int64(w.slot), 0) }

// changeLeader begins a session without anything that the former leader knew, but its summary.
func (w *watched) changeLeader(earlier *Summary, withoutLeader duty.Span) {
	w.watcher.end()
	w.watcher.summary.Store(nil)
	w.leaderless = false
	w.watcher.begin(earlier, withoutLeader, w.now())
}

func (w *watched) confirm(checkChain bool) {
	for k := range w.View().QuarantinedWithoutPod() {
		w.Must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
			Pubkey:     k.GetPubkey(),
			Fence:      k.GetFence(),
			Proof:      &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
			CheckChain: checkChain,
		}))
	}
}

func watchedPod(name string) *fsmpb.Pod { return &fsmpb.Pod{Namespace: "ns", Name: name, Uid: name} }

// allocate gives keystores to the pod "files", and keys of the remote signer to any other.
func (w *watched) allocate(name string, keys uint32) {
	if name == "files" {
		w.Must(fsmpb.NewCommand(&fsmpb.Allocate{Pod: watchedPod(name), Keys: keys}))
		return
	}
	w.Must(fsmpb.NewCommand(&fsmpb.AllocateToSigner{Pod: watchedPod(name), Keys: keys}))
}

func (w *watched) pause(t *fsmpb.PauseTarget) {
	w.Must(fsmpb.NewCommand(&fsmpb.PauseSigning{
		Targets: []*fsmpb.PauseTarget{t}, Reason: "test",
	}))
}

func (w *watched) resume(t *fsmpb.PauseTarget) {
	w.Must(fsmpb.NewCommand(&fsmpb.ResumeSigning{
		Targets: []*fsmpb.PauseTarget{t}, ConfirmStopped: true,
	}))
}

// until runs to the end of the first slot of an epoch, in which the watcher judges the epoch before
// the last.
func (w *watched) until(epoch uint64) {
	for w.slot < epoch*w.perEpoch {
		w.nextSlot()
	}
}

func (w *watched) nextSlot() {
	w.slot++
	w.produce()
	if w.leaderless {
		return
	}
	if w.signs != nil && w.slot%w.perEpoch == 1 {
		w.sign()
	}
	w.watcher.step(w.t.Context(), w.Session(), w.now())
}

func (w *watched) sign() {
	pod := &fsmpb.KeysOfPod{Pod: watchedPod("remote")}
	epoch := w.slot / w.perEpoch
	for _, key := range w.View().Allocation("ns", "remote").GetKeys() {
		if w.signs(w.View().Key(key).GetValidatorIndex()) {
			pod.Pubkeys = append(pod.Pubkeys, key)
		}
	}
	w.Must(fsmpb.NewCommand(&fsmpb.Tick{ElapsedMs: w.perEpoch * 1000}))
	w.Must(fsmpb.NewCommand(&fsmpb.DecideSignatures{
		PresentSlot: w.slot, SlotsPerEpoch: w.perEpoch, SlotMs: 1000, Requests: []*fsmpb.SigningRequest{{
			AttestationSlot: w.slot, Signers: []*fsmpb.KeysOfPod{pod},
			Attestation: &fsmpb.SignedAttestation{Source: epoch - 1, Target: epoch, SigningRoot: keyAt(epoch)[16:]},
		}},
	}))
}

func (w *watched) free() (indexes []uint64) {
	for k := range w.View().Keys(nil) {
		if k.GetState() == fsmpb.KeyState_KEY_STATE_FREE {
			indexes = append(indexes, k.GetValidatorIndex())
		}
	}
	return indexes
}

func (w *watched) paused() (indexes []uint64) {
	for p := range w.View().Pauses() {
		indexes = append(indexes, w.View().PausedKey(p.GetTarget()).GetValidatorIndex())
	}
	return indexes
}

// total returns the totals of the day, and the number of epochs in them.
func (w *watched) total() (sum duty.Counts, epochs int) {
	for _, h := range w.watcher.Summary().Hours {
		sum = sum.Plus(h.Counts)
		epochs += h.Epochs
	}
	return sum, epochs
}

// movePool moves the keys into a new pool with these settings.
func (w *watched) movePool(settings *fsmpb.PoolSettings, indexes ...uint64) {
	settings.External = true
	settings.WithdrawalAddress = make([]byte, 20)
	settings.AmountGwei = 32e9
	w.Must(fsmpb.NewCommand(&fsmpb.PutPool{Name: "small", Settings: settings}))
	for _, i := range indexes {
		w.Must(fsmpb.NewCommand(&fsmpb.MoveKeys{Pool: "small", Pubkeys: [][]byte{keyAt(i)}}))
	}
}

func (w *watched) isContradicted(index uint64) bool {
	return fsm.IsContradicted(w.View().Key(keyAt(index)))
}
