package facts

import (
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

// KeyJudge has the facts, and a judge of duties that uses them.
type KeyJudge struct {
	*Facts
	*duty.Judge

	// View has the keys. It can be newer than the state in the facts.
	View *fsm.View
	// StateLags is set if this node's state may lack the signatures of a whole epoch.
	StateLags bool
}

// NewKeyJudge returns a judge for the keys in view. ageMs is the time since the last contact with a
// leader, or negative if there was none.
func NewKeyJudge(f *Facts, view *fsm.View, ageMs int64) KeyJudge {
	now := duty.Moment{At: f.At, Clock: duty.Clock{Genesis: f.Genesis, Epoch: f.Epoch}, IsChainRead: f.ReadsChain()}
	if f.Chain != nil {
		now.OnChain = f.Chain.Pods
	}
	if ageMs >= 0 {
		now.LastCurrent = f.At.Add(-time.Duration(ageMs) * time.Millisecond)
	}
	if f.currentAt.Before(now.LastCurrent) {
		now.LastCurrent = f.currentAt
	}
	now.StateLags = f.At.Sub(now.LastCurrent) > max(f.Epoch, ElectionTime)
	return KeyJudge{Facts: f, Judge: duty.NewJudge(view, f.past, now), View: view, StateLags: now.StateLags}
}
