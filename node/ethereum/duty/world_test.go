package duty

import (
	"encoding/binary"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/statetest"
)

const (
	slots    = 4
	slotTime = 2 * time.Second
)

var clock = Clock{Genesis: time.Unix(1_800_000_000, 0), Epoch: slots * slotTime}

// world has the real state machine, pods that attest through it, and a ledger that reads its log.
type world struct {
	*statetest.Cluster

	t      testing.TB
	slot   uint64
	ledger *Ledger
	log    []entry
	// isCutOff keeps the log from the ledger, and unread has what it has missed.
	isCutOff bool
	unread   []entry
	pods     map[string]*fsmpb.Pod
	dead     map[string]bool
	// queued has the keys that never attest.
	queued map[int]bool
	// signedBy has the pod that got a signature, by key and epoch.
	signedBy map[[2]int]string
}

func pubkey(i int) []byte {
	key := make([]byte, fsm.PubkeyLength)
	binary.BigEndian.PutUint64(key, uint64(i)+1)
	return key
}

func number(key []byte) int { return int(binary.BigEndian.Uint64(key)) - 1 }

func newWorld(t testing.TB, keys int) *world {
	t.Helper()
	return newWorldIn(t, 99, keys)
}

// newWorldIn imports the keys in the last slot of an epoch.
func newWorldIn(t testing.TB, epoch uint64, keys int) *world {
	t.Helper()
	w := &world{
		Cluster: statetest.NewCluster(t), t: t, slot: (epoch+1)*slots - 1, ledger: NewLedger(clock),
		pods: map[string]*fsmpb.Pod{}, dead: map[string]bool{}, queued: map[int]bool{},
		signedBy: map[[2]int]string{},
	}
	w.Clock = func() int64 { return w.now().UnixMilli() }
	w.RaiseFeatureLevel()
	for i := range keys {
		w.Must(fsmpb.NewCommand(&fsmpb.ImportKeys{
			Keys: []*fsmpb.ImportedKey{{Pubkey: pubkey(i), Sealed: []byte{0, 0, 0, 1, 1}}},
		}))
		w.Must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
			Pubkey: pubkey(i), Fence: w.View().Key(pubkey(i)).GetFence(),
			Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
		}))
	}
	w.Observe = func(data []byte, results []fsm.Result, before, after *fsm.View) {
		w.log = append(w.log, entry{data, results, before, after})
		w.unread = append(w.unread, entry{data, results, before, after})
		if !w.isCutOff {
			w.catchUp()
		}
	}
	return w
}

func (w *world) now() time.Time { return clock.Genesis.Add(time.Duration(w.slot) * slotTime) }
func (w *world) epoch() int64   { return int64(w.slot / slots) }

func (w *world) catchUp() {
	w.isCutOff = false
	for _, e := range w.unread {
		w.ledger.Observe(e.data, e.results, e.before, e.after)
	}
	w.unread = nil
	w.ledger.Drain(w.now)
}

func (w *world) catchUpFromSnapshot() {
	w.unread = nil
	w.catchUp()
}

func (w *world) start(name, uid string, keys uint32) {
	w.pods[name] = &fsmpb.Pod{Namespace: "default", Name: name, Uid: uid}
	w.dead[name] = false
	w.Must(fsmpb.NewCommand(&fsmpb.AllocateToSigner{Pod: w.pods[name], Keys: keys, PoolOnly: true}))
}

func (w *world) release(name string) {
	a := w.View().Allocation("default", name)
	w.Must(fsmpb.NewCommand(&fsmpb.Release{
		Namespace: "default", Pod: name, Fence: a.GetFence(), PodUid: a.GetPod().GetUid(),
		Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
	}))
	delete(w.pods, name)
}

func (w *world) pause(t *fsmpb.PauseTarget) {
	w.Must(fsmpb.NewCommand(&fsmpb.PauseSigning{Targets: []*fsmpb.PauseTarget{t}, Reason: "test"}))
}

func (w *world) resume(t *fsmpb.PauseTarget) {
	w.Must(fsmpb.NewCommand(&fsmpb.ResumeSigning{Targets: []*fsmpb.PauseTarget{t}}))
}

func (w *world) status(key int, status string) {
	w.Must(fsmpb.NewCommand(&fsmpb.ObserveValidators{
		Validators: []*fsmpb.Validator{{Pubkey: pubkey(key), Status: status, Index: uint64(key)}},
	}))
}

// run lets epochs pass. It starts and ends in an epoch's last slot.
func (w *world) run(epochs int) {
	for range epochs * slots {
		w.step()
	}
}

func (w *world) step() {
	w.slot++
	w.Must(fsmpb.NewCommand(&fsmpb.Tick{ElapsedMs: uint64(slotTime.Milliseconds())}))
	for name := range w.pods {
		due := slices.Clone(w.View().Allocation("default", name).GetKeys())
		due = slices.DeleteFunc(due, func(key []byte) bool {
			return w.dead[name] || w.queued[number(key)] || uint64(number(key))%slots != w.slot%slots
		})
		w.attest(name, w.slot, due...)
	}
}

func (w *world) attest(pod string, slot uint64, keys ...[]byte) {
	if len(keys) == 0 {
		return
	}
	epoch := slot / slots
	vote := &fsmpb.SignedAttestation{Source: epoch - 1, Target: epoch, SigningRoot: make([]byte, 32)}
	refusals := w.sign(pod, &fsmpb.SigningRequest{AttestationSlot: slot, Attestation: vote}, keys)
	for i, key := range keys {
		if refusals[i] == nil && w.signedBy != nil {
			w.signedBy[[2]int{number(key), int(epoch)}] = pod
		}
	}
}

func (w *world) sign(pod string, r *fsmpb.SigningRequest, keys [][]byte) fsm.SignatureDecisions {
	r.Signers = []*fsmpb.KeysOfPod{{Pod: w.pods[pod], Pubkeys: keys}}
	decisions, ok := w.Must(fsmpb.NewCommand(&fsmpb.DecideSignatures{
		PresentSlot: w.slot, SlotsPerEpoch: slots, SlotMs: uint64(slotTime.Milliseconds()),
		Requests: []*fsmpb.SigningRequest{r},
	})).(fsm.SignatureDecisions)
	require.True(w.t, ok)
	return decisions
}

func (w *world) row(pod string, first int64) []Cell {
	return w.ledger.Row(Holder{fsm.DefaultPool, "default", pod}, first, w.now())
}

func (w *world) key(i int, first int64) []Cell {
	return w.ledger.Key(w.View(), w.View().Key(pubkey(i)), first, w.now())
}

func picture(cells []Cell) string {
	signs := map[State]string{Done: "#", Partly: "+", Missed: "x", Paused: "=", Running: ">", Unknown: "."}
	var text strings.Builder
	for _, c := range cells {
		text.WriteString(signs[c.State])
	}
	return text.String()
}
