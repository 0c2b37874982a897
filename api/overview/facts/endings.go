package facts

import (
	"encoding/hex"
	"maps"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// recountInterval is how long [Endings] are reused while no record adds to them.
const recountInterval = 10 * time.Second

// Endings says what the audit log shows about the ends of validators, by the name of their pool. It
// is never modified.
type Endings struct {
	// Losses has the pools that have lost validators without an order within the last day.
	Losses map[string]Loss
	// SignedExits counts the validators that go on, although their exit was signed.
	SignedExits map[string]int
}

// Loss counts the validators of a pool that end without an order of the cluster.
type Loss struct {
	// Count includes ByIzar, the validators that this fork has exited as unregistered.
	Count, ByIzar int
	// Of is the number of the pool's validators before. It is 0 if Count is below [MinMassExit].
	Of    int
	Since time.Time
}

// MinMassExit is the lowest number of lost validators that can be an alarm by its share of a pool.
const MinMassExit = 5

type lostValidator struct {
	at     time.Time
	byIzar bool
}

// endingHistory has the keys of the audit records that make up [Endings], by their raw public keys.
type endingHistory struct {
	lost        map[string]lostValidator
	signedExits map[string]bool
	endings     Endings
	// countedAt is zero if a record has been added since.
	countedAt time.Time
}

func pubkeyOf(a *fsmpb.Audit) []byte {
	pubkey, _ := hex.DecodeString(strings.TrimPrefix(a.GetObject(), "0x"))
	return pubkey
}

func (h *endingHistory) addLoss(a *fsmpb.Audit, byIzar bool) {
	if h.lost == nil {
		h.lost = make(map[string]lostValidator)
	}
	h.lost[string(pubkeyOf(a))] = lostValidator{httpserver.Time(a.GetWallMs()), byIzar}
	h.countedAt = time.Time{}
}

func (h *endingHistory) addSignedExit(a *fsmpb.Audit) {
	if h.signedExits == nil {
		h.signedExits = make(map[string]bool)
	}
	h.signedExits[string(pubkeyOf(a))] = true
	h.countedAt = time.Time{}
}

func (h *endingHistory) count(view *fsm.View, now time.Time) Endings {
	if now.Sub(h.countedAt).Abs() < recountInterval {
		return h.endings
	}
	maps.DeleteFunc(h.lost, func(_ string, l lostValidator) bool { return now.Sub(l.at) > pastEventRetention })
	h.countedAt = now
	h.endings = Endings{Losses: h.countLosses(view), SignedExits: make(map[string]int)}
	for pubkey := range h.signedExits {
		if k := view.Key([]byte(pubkey)); !fsm.HasExitEpoch(k) && view.SubmittedExit(k.GetPubkey()) == nil {
			h.endings.SignedExits[view.PoolOf(k)]++
		}
	}
	return h.endings
}

// countLosses visits all keys, but only on a day with many losses.
func (h *endingHistory) countLosses(view *fsm.View) map[string]Loss {
	losses := make(map[string]Loss)
	for pubkey, lost := range h.lost {
		pool := view.PoolOf(view.Key([]byte(pubkey)))
		l := losses[pool]
		l.Count++
		if lost.byIzar {
			l.ByIzar++
		}
		if l.Since.IsZero() || lost.at.Before(l.Since) {
			l.Since = lost.at
		}
		losses[pool] = l
	}
	if len(h.lost) < MinMassExit {
		return losses
	}
	remaining := make(map[uint32]int)
	for k := range view.Keys(nil) {
		if k.GetValidatorStatus() != "" && !fsm.HasExitEpoch(k) && k.GetRetiredReason() == "" {
			remaining[fsm.PoolID(k)]++
		}
	}
	for pool, l := range losses {
		if l.Count >= MinMassExit {
			l.Of = l.Count + remaining[view.Pool(pool).GetId()]
			losses[pool] = l
		}
	}
	return losses
}
