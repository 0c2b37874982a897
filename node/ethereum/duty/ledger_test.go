package duty

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Each story begins when pod a has worked for some epochs with the keys 0 to 3, and is followed by
// two more epochs. The fields pod and key are the expected cells of the pod and of key 0 from then
// on.
var stories = map[string]struct {
	play     func(w *world)
	pod, key string
}{
	"all is well": {func(w *world) { w.run(2) }, "###>", "####"},
	"the validator is killed": {func(w *world) {
		w.run(1)
		w.dead["a"] = true
		w.run(1)
	}, "#xx>", "#xx>"},
	"one key stops":     {func(w *world) { w.queued[0] = true }, "+>", "x>"},
	"one key is paused": {func(w *world) { w.pause(fsm.KeyTarget(pubkey(0))) }, "+>", "=>"},
	"the pod is paused": {func(w *world) {
		w.pause(fsm.PodTarget(w.pods["a"]))
		w.run(2)
		w.resume(fsm.PodTarget(w.pods["a"]))
	}, "==#>", "==##"},
	"a new pod takes the name of a dead one": {func(w *world) {
		w.dead["a"] = true
		w.run(2)
		w.release("a")
		w.start("a", "successor", 4)
	}, "xx#>", "xx##"},
	"the keys move to another pod": {func(w *world) {
		w.run(1)
		w.release("a")
		w.start("b", "b", 4)
	}, "#..", "###"},
	"the keys move to keystores": {func(w *world) {
		w.release("a")
		w.Must(fsmpb.NewCommand(&fsmpb.Allocate{
			Pod: &fsmpb.Pod{Namespace: "default", Name: "a", Uid: "files"}, Keys: 4, PoolOnly: true,
		}))
	}, "..", ".."},
	"a validator has exited": {func(w *world) {
		w.status(0, "exited_unslashed")
		w.queued[0] = true
	}, "#>", ".>"},
	"an exiting validator stops": {func(w *world) {
		w.status(0, "active_exiting")
		w.queued[0] = true
	}, ".>", ".>"},
	"a validator stops after its exit was submitted": {func(w *world) {
		w.submitExit(0)
		w.queued[0] = true
	}, ".>", ".>"},
	"a key waits for its activation": {func(w *world) {
		w.queued[4] = true
		w.status(4, "pending_queued")
		w.start("a", "a", 5)
	}, "#>", "##"},
	"an active key has never signed": {func(w *world) {
		w.queued[4] = true
		w.status(4, "active_ongoing")
		w.start("a", "a", 5)
	}, ".>", "##"},
	"the keys were imported with a history meanwhile": {func(w *world) {
		w.release("a")
		for i := range 4 {
			vote := &fsmpb.SignedAttestation{Source: 109, Target: 110, SigningRoot: make([]byte, 32)}
			history := &fsmpb.SigningHistory{Pubkey: pubkey(i), Attestation: vote}
			w.Must(fsmpb.NewCommand(&fsmpb.ImportHistory{Histories: []*fsmpb.SigningHistory{history}}))
		}
		w.start("a", "successor", 4)
		w.dead["a"] = true
	}, ".>", ".>"},
	"a vote waits for a new leader": {func(w *world) {
		w.queued[3] = true
		w.run(1)
		w.queued[3] = false
		w.slot++
		w.Begin()
		require.Equal(w.t, ">>", picture(w.row("a", w.epoch()-1)))
		w.attest("a", w.slot-1, pubkey(3))
		w.slot--
	}, "##>", "###"},
	"a vote comes early": {func(w *world) {
		w.attest("a", w.slot+1, pubkey(0))
		w.dead["a"] = true
	}, "+>", "#>"},
	"the cluster is down":  {func(w *world) { w.slot += 3 * slots }, "xxx#>", "xxx##"},
	"this node is cut off": {func(w *world) { w.isCutOff = true }, "..", ".."},
	"this node catches up from the log": {func(w *world) {
		w.isCutOff = true
		w.run(2)
		w.catchUp()
	}, "###>", "####"},
	"this node catches up from a snapshot": {func(w *world) {
		w.isCutOff = true
		w.run(2)
		w.catchUpFromSnapshot()
	}, "...>", "..##"},
	"this node restarts and replays its log": {func(w *world) {
		w.run(2)
		w.ledger = NewLedger(clock)
		w.unread = slices.Clone(w.log)
	}, "###>", "####"},
	"this node restarts from a snapshot": {func(w *world) {
		w.run(2)
		w.ledger = NewLedger(clock)
	}, "...>", "..##"},
	"the leader's clock is ahead": {func(w *world) {
		right := w.Clock
		w.Clock = func() int64 { return right() + 10*clock.Epoch.Milliseconds() }
	}, "#>", "##"},
}

func TestCellsShowOnlyWhatIsKnown(t *testing.T) {
	t.Parallel()
	for name, story := range stories {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 5)
			w.start("a", "a", 4)
			w.run(5)
			first := w.epoch() + 1
			story.play(w)
			w.run(2)
			require.Equal(t, story.pod, picture(w.row("a", first)), "the pod")
			require.Equal(t, story.key, picture(w.key(0, first)), "the key")
		})
	}
}

func TestWatermarkIsNeitherDoneNorMissed(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 4)
	w.start("a", "a", 4)
	w.run(1)
	w.dead["a"] = true
	w.run(3)
	require.NotNil(t, w.View().SigningHistory(pubkey(0)).GetAttestation())
	require.Empty(t, w.signedBy)
	require.Equal(t, "...>", picture(w.row("a", 100)))
}

func TestPausedCellCountsTheKeysThatHadADuty(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3)
	for key, status := range []string{"active_ongoing", "active_ongoing", "pending_queued"} {
		w.status(key, status)
	}
	w.start("a", "a", 3)
	w.pause(fsm.PodTarget(w.pods["a"]))
	w.run(4)
	epoch := w.epoch() - 1
	require.Equal(t, Cell{State: Paused, Expected: 2}, w.row("a", epoch)[0])
	require.Equal(t, Cell{State: Paused, Expected: 1}, w.key(0, epoch)[0])
	require.Equal(t, Cell{State: Paused}, w.key(2, epoch)[0])
}

func TestRepeatedBlockCountsOnce(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 4)
	w.start("a", "a", 4)
	w.run(5)
	for _, slot := range []uint64{w.slot - 1, w.slot - 1, w.slot} {
		block := &fsmpb.SignedBlock{Slot: slot, SigningRoot: make([]byte, 32)}
		require.Nil(t, w.sign("a", &fsmpb.SigningRequest{Block: block}, [][]byte{pubkey(0)})[0])
	}
	w.run(1)
	require.Equal(t, Cell{State: Done, Attested: 4, Expected: 4, Blocks: 2}, w.row("a", w.epoch()-1)[0])
}

func TestFullQueueLosesEpochsButMissesNone(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 4)
	w.start("a", "a", 4)
	w.run(5)
	first := w.epoch() + 1
	w.isCutOff = true
	w.run(2)
	w.ledger.queue.bytes = queueBytes
	w.catchUp()
	w.run(3)
	require.Equal(t, "...#>", picture(w.row("a", first)))
}

// The state of another cluster stands for a restored one, in which the ordinals are of other keys.
func TestRestoreGivesNoKeyThePastOfAnother(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 4)
	w.start("a", "a", 4)
	w.run(5)
	w.ledger.setView(fsm.New().View())
	w.dead["a"] = true
	w.run(1)
	require.Equal(t, "..>", picture(w.key(0, w.epoch()-2)))
}

func TestCellsAreTrueInAnyHistory(t *testing.T) {
	t.Parallel()
	seen := make(map[State]int)
	for seed := range uint64(20) {
		w := newWorld(t, 6)
		random := rand.New(rand.NewPCG(seed, 0))
		// holders has, for each key and epoch, the pods that had the key at some time in it.
		holders := make(map[[2]int][]string)
		for range 2 * Kept * slots {
			w.step()
			w.noteHolders(holders)
			w.disturb(random)
			w.noteHolders(holders)
			if random.IntN(8) == 0 {
				w.checkKeys(seen)
				w.checkRows(holders, seen)
			}
		}
	}
	require.Len(t, seen, 6, "every state must have occurred")
}

func (w *world) noteHolders(holders map[[2]int][]string) {
	for k := range w.View().Keys(nil) {
		id := [2]int{number(k.GetPubkey()), int(w.epoch())}
		holders[id] = slices.Compact(append(holders[id], k.GetHolder().GetName()))
	}
}

func (w *world) disturb(random *rand.Rand) {
	name := []string{"a", "b"}[random.IntN(2)]
	if w.pods[name] == nil {
		w.start(name, fmt.Sprint(name, w.slot), 3)
		return
	}
	key := random.IntN(6)
	switch random.IntN(60) {
	case 0:
		w.dead[name] = !w.dead[name]
	case 1:
		w.release(name)
	case 2:
		w.pause(fsm.PodTarget(w.pods[name]))
	case 3, 4, 5:
		w.resume(fsm.PodTarget(w.pods[name]))
	case 6:
		w.queued = map[int]bool{key: !w.queued[key]}
	case 7:
		w.isCutOff = true
	case 8, 9:
		w.catchUp()
	case 10:
		w.catchUpFromSnapshot()
	case 11:
		w.Begin()
	case 12:
		w.slot += random.Uint64N(3 * slots)
	}
}

func (w *world) signedBefore(key, epoch int) bool {
	for id := range w.signedBy {
		if id[0] == key && id[1] < epoch {
			return true
		}
	}
	return false
}

func (w *world) checkKeys(seen map[State]int) {
	first := w.epoch() + 1 - Kept
	for key := range 6 {
		for i, cell := range w.key(key, first) {
			epoch := int(first) + i
			signed := w.signedBy[[2]int{key, epoch}] != ""
			seen[cell.State]++
			if cell.State == Done || cell.State == Missed || cell.State == Paused {
				require.Equal(w.t, cell.State == Done, signed, "key %d in epoch %d", key, epoch)
			}
			if cell.State == Missed {
				require.True(w.t, w.signedBefore(key, epoch), "key %d in epoch %d", key, epoch)
			}
		}
	}
}

func (w *world) checkRows(holders map[[2]int][]string, seen map[State]int) {
	first := w.epoch() + 1 - Kept
	for _, pod := range []string{"a", "b"} {
		for i, cell := range w.row(pod, first) {
			epoch := int(first) + i
			signed, lacking := w.truthOf(pod, epoch, holders)
			seen[cell.State]++
			if cell.State == Unknown || cell.State == Running {
				continue
			}
			require.Equal(w.t, signed, cell.Attested, "pod %s in epoch %d", pod, epoch)
			if cell.State == Done {
				require.Zero(w.t, lacking, "pod %s in epoch %d", pod, epoch)
			}
		}
	}
}

// truthOf counts the pod's signatures, and its keys that had attested before but did not now.
func (w *world) truthOf(pod string, epoch int, holders map[[2]int][]string) (signed, lacking int) {
	for key := range 6 {
		id := [2]int{key, epoch}
		switch {
		case w.signedBy[id] == pod:
			signed++
		case slices.Equal(holders[id], []string{pod}) && w.signedBefore(key, epoch):
			lacking++
		}
	}
	return signed, lacking
}
