package duty

import (
	"fmt"
	"iter"
	"testing"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// judgedEpoch is the epoch about which a scene is asked, in the middle of the next one.
const judgedEpoch = 105

// scene is the life of one imported key.
type scene struct{ holder, age, pause, history, status string }

func allScenes() iter.Seq[scene] {
	places := [][2]string{
		{"none", "old"},
		{"keystore", "old"},
		{"keystore", "new"},
		{"pod", "old"},
		{"pod", "new"},
		{"shared", "old"},
		{"shared", "new"},
		{"shared", "moved"},
	}
	return func(yield func(scene) bool) {
		for _, place := range places {
			for _, pause := range []string{"-", "key", "pool", "resumed"} {
				for _, history := range []string{"-", "watermark", "unknown", "stopped", "signs"} {
					for _, status := range []string{"-", "pending", "active", "submitted", "exiting", "exited"} {
						s := scene{place[0], place[1], pause, history, status}
						if s.isPossible() && !yield(s) {
							return
						}
					}
				}
			}
		}
	}
}

func (s scene) isPossible() bool {
	isRemote := s.holder == "pod" || s.holder == "shared"
	isPaused := s.pause == "key" || s.pause == "pool"
	return s.history != "signs" || (isRemote && !isPaused)
}

func (s scene) String() string {
	return fmt.Sprintf("%s\t%s\t%s\t%s\t%s", s.holder, s.age, s.pause, s.history, s.status)
}

// play calls eachEpoch in the middle of every epoch, and ends in that of judgedEpoch+1.
func (s scene) play(t *testing.T, eachEpoch func(*world)) *world {
	t.Helper()
	w := newWorldIn(t, judgedEpoch-14, 1)
	until := func(epoch int64) {
		for w.slot < uint64(epoch)*slots+slots/2 {
			w.slot++
			w.Must(fsmpb.NewCommand(&fsmpb.Tick{ElapsedMs: uint64(slotTime.Milliseconds())}))
			if w.slot%slots == slots/2 {
				eachEpoch(w)
			}
		}
	}
	s.writeHistory(w, until)
	until(judgedEpoch - 7)
	s.setStatus(w)
	s.prepareHolder(w)
	if s.age == "old" {
		s.assign(w)
	}
	until(judgedEpoch - 1)
	if s.age != "old" {
		s.assign(w)
	}
	switch s.pause {
	case "key":
		w.pause(fsm.KeyTarget(pubkey(0)))
	case "pool", "resumed":
		w.pause(fsm.PoolTarget(w.View().PoolOf(w.View().Key(pubkey(0)))))
	}
	if s.pause == "resumed" {
		w.resume(fsm.PoolTarget(w.View().PoolOf(w.View().Key(pubkey(0)))))
	}
	until(judgedEpoch)
	if s.history == "signs" {
		w.attest("a", w.slot, pubkey(0))
	}
	until(judgedEpoch + 1)
	return w
}

func (s scene) writeHistory(w *world, until func(int64)) {
	if s.history == "-" {
		return
	}
	w.start("first", "first", 1)
	w.attest("first", w.slot, pubkey(0)) // This is refused, and leaves a watermark.
	for epoch := int64(judgedEpoch - 10); s.history != "watermark" && epoch < judgedEpoch-7; epoch++ {
		until(epoch)
		w.attest("first", w.slot, pubkey(0))
	}
	w.release("first")
	if s.history == "unknown" {
		w.giveKeystores("files", 1)
		w.release("files")
	}
}

func (s scene) setStatus(w *world) {
	names := map[string]string{
		"pending": "pending_queued", "active": "active_ongoing", "submitted": "active_ongoing",
		"exiting": "active_exiting", "exited": "exited_unslashed",
	}
	if s.status != "-" {
		w.status(0, names[s.status])
	}
	if s.status == "submitted" {
		w.submitExit(0)
	}
}

func (s scene) prepareHolder(w *world) {
	if s.holder != "shared" {
		return
	}
	w.Must(fsmpb.NewCommand(&fsmpb.PutPool{Name: "main", Settings: &fsmpb.PoolSettings{
		Namespaces: []string{"default"}, External: true, WithdrawalAddress: make([]byte, 20), AmountGwei: 32e9,
		Copies: 1, FeeRecipient: pubkey(0)[:20],
	}}))
	if s.age == "moved" {
		w.join("a", "main")
	} else {
		w.move(0, "main")
	}
}

func (s scene) assign(w *world) {
	switch {
	case s.holder == "keystore":
		w.giveKeystores("a", 1)
	case s.holder == "pod":
		w.start("a", "a", 1)
	case s.age == "moved":
		w.move(0, "main")
	case s.holder == "shared":
		w.join("a", "main")
	}
}

func (w *world) giveKeystores(name string, keys uint32) {
	pod := &fsmpb.Pod{Namespace: "default", Name: name, Uid: name}
	w.Must(fsmpb.NewCommand(&fsmpb.Allocate{Pod: pod, Keys: keys, PoolOnly: true}))
}

func (w *world) join(name, pool string) {
	w.pods[name] = &fsmpb.Pod{Namespace: "default", Name: name, Uid: name}
	w.Must(fsmpb.NewCommand(&fsmpb.SetPoolPod{
		Pool: pool, Pod: &fsmpb.PoolPod{Pod: w.pods[name], State: fsmpb.PoolPod_STATE_READY, MaxKeys: 8},
	}))
}

func (w *world) move(key int, pool string) {
	w.Must(fsmpb.NewCommand(&fsmpb.MoveKeys{Pool: pool, Pubkeys: [][]byte{pubkey(key)}}))
}

func (w *world) submitExit(key int) {
	exit := &fsmpb.AllowExits_Exit{Pubkey: pubkey(key), Detail: "test", Submit: true}
	w.Must(fsmpb.NewCommand(&fsmpb.AllowExits{Exits: []*fsmpb.AllowExits_Exit{exit}}))
}
