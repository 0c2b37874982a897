package watcher

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const movedKeys = 8

// moveToSigner brings all keys to the point at which their former signer stops, and returns the
// steps that the operator takes right then. The former signer's messages are not in the history
// that the cluster has afterwards.
type moveToSigner func(*watched) (finish func())

var movesToSigner = map[string]moveToSigner{
	"import": func(w *watched) func() {
		return func() { w.confirm(false) }
	},
	"import with the check of the chain": func(w *watched) func() {
		return func() { w.confirm(true) }
	},
	"keystores": func(w *watched) func() {
		w.confirm(false)
		w.allocate("files", movedKeys)
		return func() { w.release("files", 0) }
	},
	"keystores with a quarantine": func(w *watched) func() {
		w.confirm(false)
		w.allocate("files", movedKeys)
		return func() { w.release("files", 5000) }
	},
	"keystores of a pod with the same name": func(w *watched) func() {
		w.confirm(false)
		former := &fsmpb.Pod{Namespace: "ns", Name: "remote", Uid: "former"}
		w.Must(fsmpb.NewCommand(&fsmpb.Allocate{Pod: former, Keys: movedKeys}))
		return func() {
			w.allocate("remote", movedKeys)
			w.release("remote", 1e6)
		}
	},
	"restore of the signer's keys": func(w *watched) func() {
		w.confirm(false)
		w.allocate("remote", movedKeys)
		w.signs = func(uint64) bool { return true }
		return w.confirmed(w.backUp())
	},
	"restore of a backup from before the keystores": func(w *watched) func() {
		w.confirm(false)
		restore := w.confirmed(w.backUp())
		w.allocate("files", movedKeys)
		return func() {
			w.release("files", 0)
			restore()
		}
	},
	"restore of a backup with keystores": func(w *watched) func() {
		w.confirm(false)
		w.allocate("files", movedKeys)
		restore := w.confirmed(w.backUp())
		return func() {
			restore()
			w.release("files", 0)
		}
	},
}

func (w *watched) release(pod string, waitMs uint64) {
	w.Must(fsmpb.NewCommand(&fsmpb.Release{
		Namespace: "ns", Pod: pod, Fence: w.View().Allocation("ns", pod).GetFence(),
		Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR}, WaitMs: waitMs,
	}))
}

func (w *watched) confirmed(restore func()) func() {
	return func() {
		restore()
		w.Must(fsmpb.NewCommand(&fsmpb.ConfirmRestore{
			Number: w.View().Meta().GetRestore().GetNumber(), NoDeposits: true,
			Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
		}))
	}
}

// moveAt lets the former signer attest and propose up to a slot, and by a clock that is one slot
// ahead. It returns when the remote signer has had the keys for some epochs.
func (w *watched) moveAt(slot uint64, prepare moveToSigner, beaconNodeIsDown bool) {
	w.onChain = func(epoch, i uint64) bool {
		last := w.View().SigningHistory(keyAt(i)).GetAttestation()
		signedHere := last.GetTarget() == epoch && len(last.GetSigningRoot()) > 0
		return signedHere || epoch <= (slot+1)/watchedSlots
	}
	w.proposers = map[uint64]uint64{slot + 1: 0}
	finish := prepare(w)
	if beaconNodeIsDown {
		w.node.Intercept = down
	}
	for w.slot < slot {
		w.nextSlot()
	}
	finish()
	w.signs = func(uint64) bool { return true }
	for epoch := slot/watchedSlots + 1; epoch <= 26; epoch++ {
		w.allocate("remote", movedKeys)
		w.until(epoch)
		if epoch == 18 {
			w.node.Intercept = nil
		}
	}
}

func TestKeysThatMoveToTheSignerAreNotFoundElsewhere(t *testing.T) {
	t.Parallel()
	for name, prepare := range movesToSigner {
		for slot := uint64(14 * watchedSlots); slot < 15*watchedSlots; slot++ {
			for _, readLate := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s, in slot %d, read late: %t", name, slot, readLate), func(t *testing.T) {
					t.Parallel()
					w := newWatched(t, movedKeys)
					w.moveAt(slot, prepare, readLate)
					require.Empty(t, w.paused())
					require.EqualValues(t, 24, w.watcher.Summary().Epoch)
					for k := range w.View().Keys(nil) {
						require.False(t, fsm.IsContradicted(k))
						require.EqualValues(t, 25, w.View().SigningHistory(k.GetPubkey()).GetAttestation().GetTarget())
					}

					w.signs = nil
					w.onChain = always
					w.until(28)
					require.Len(t, w.paused(), movedKeys, "a former signer that returns is found")
				})
			}
		}
	}
}
