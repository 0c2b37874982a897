// Package assumed finds the keys that cannot attest because of their assumed source, and provides
// the texts that explain it. The attention list and the answer for a single key both use this
// package, so they agree.
//
// A key that was moved or restored may have signed votes that the cluster has not seen. The cluster
// therefore assumes a source epoch for those votes, and refuses attestations with a lower source
// (see fsm/signing_source.go). The key waits until the chain has justified that epoch, or until an
// operator confirms the chain.
package assumed

import (
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/signerreason"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/shell"
)

// graceEpochs is how long the chain's justified epoch may stay below an assumed source before the
// key counts as waiting.
const graceEpochs = 2

// Command ends the wait. It needs the keys as its arguments.
const Command = "keysteward keys history confirm-chain"

// Advice is the warning that must be shown before [Command].
const Advice = "Find out which chain the former signers followed. After a restore, this cluster counts as a former " +
	"signer too. Confirm only if they followed the same chain as the servers' beacon nodes: " +
	"a key that has voted on another chain can be slashed."

// Waits reports whether a pod cannot attest with a key, because the justified epoch at the servers'
// beacon nodes has stayed below the key's assumed source. It returns false while the beacon node's
// head is before the key's watermark (its highest target epoch), because the beacon node may only
// be lagging.
func Waits(view *fsm.View, h *fsmpb.SigningHistory, chain watcher.Finality) bool {
	watermark := h.GetAttestation().GetTarget()
	staysBelow := h.GetAssumedSource() > chain.Justified && chain.Present >= watermark+graceEpochs
	return staysBelow && chain.Head >= watermark && view.IsWithSigner(view.Key(h.GetPubkey()))
}

// RefusesVotes reports whether the signer may be refusing votes because their source is below a
// signed or assumed one. A pod then follows a chain that has justified too little, so a healthy
// chain at other beacon nodes must silence no warning.
func RefusesVotes(
	view *fsm.View, refusals []wire.SigningRefusals, genesis time.Time, epoch time.Duration, now time.Time,
) bool {
	// A key votes once in an epoch, so a lasting cause has a refusal in the last two.
	isRecent := func(at time.Time) bool { return epoch > 0 && now.Sub(at) <= graceEpochs*epoch }
	if isRecent(lastRefusal(refusals, signerreason.Slashable)) {
		return true
	}
	last := lastRefusal(refusals, signerreason.LowWatermark)
	if !isRecent(last) {
		return false
	}
	// Up to the watermark's epoch, the same code refuses votes whatever their source. The first
	// vote that is signed clears the assumed source.
	refusedIn := uint64(max(0, last.Sub(genesis)/epoch))
	return slices.ContainsFunc(view.AssumedAbove(0), func(h *fsmpb.SigningHistory) bool {
		return refusedIn > h.GetAttestation().GetTarget() && view.IsWithSigner(view.Key(h.GetPubkey()))
	})
}

func lastRefusal(refusals []wire.SigningRefusals, reason signerreason.Code) (last time.Time) {
	for _, r := range refusals {
		if r.Reason == string(reason) && r.Last.After(last) {
			last = r.Last
		}
	}
	return last
}

// Cause explains the wait.
func Cause(assumed, justified uint64) string {
	return fmt.Sprintf("A former signer may have voted with source epoch %d, "+
		"but the chain has justified only epoch %d. Attestations are refused until the chain justifies epochs again, "+
		"which is impossible while a third of its stake is offline.", assumed, justified)
}

// Pool describes the waiting keys of one pool.
type Pool struct {
	Name string
	// Histories has one entry for each waiting key.
	Histories []*fsmpb.SigningHistory
	// assumed is the highest assumed source of these keys. justified is the chain's justified
	// epoch.
	assumed, justified uint64
	// recorded is the highest epoch that a beacon node has ever reported as justified.
	recorded uint64
}

// ByPool returns the pools that have waiting keys, by name. It visits every key with an assumed
// source above the justified epoch.
func ByPool(view *fsm.View, chain watcher.Finality) map[string]*Pool {
	pools := make(map[string]*Pool)
	for _, h := range view.AssumedAbove(chain.Justified) {
		if !Waits(view, h, chain) {
			continue
		}
		name := view.PoolOf(view.Key(h.GetPubkey()))
		if pools[name] == nil {
			pools[name] = &Pool{Name: name, justified: chain.Justified, recorded: view.EverJustified()}
		}
		p := pools[name]
		p.Histories = append(p.Histories, h)
		p.assumed = max(p.assumed, h.GetAssumedSource())
	}
	return pools
}

// Text says how many keys wait, and why.
func (p *Pool) Text() string {
	keys := format.Plural(len(p.Histories), "key")
	text := keys + " of pool " + p.Name + " cannot attest. " + Cause(p.assumed, p.justified)
	if p.recorded > p.justified {
		text += fmt.Sprintf(" One of the servers' beacon nodes has reported epoch %d as justified. That is a reason "+
			"not to confirm: a signer that followed that beacon node has voted on another chain.", p.recorded)
	}
	return text
}

// Advice returns the warning that must be shown before [Pool.Command].
func (p *Pool) Advice() string {
	return Advice + " The command covers every key of pool " + p.Name + ", including keys that are not waiting yet. " +
		"To confirm only some keys, name them instead of the pool."
}

// Command returns the command that ends the wait. The command covers only this pool, because the
// advice does not ask the operator to check the former signers of other pools.
func (p *Pool) Command() string { return Command + " --pool " + shell.Join(p.Name) }
