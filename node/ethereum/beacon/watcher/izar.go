package watcher

import (
	"context"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/keystate"
)

// IsIzar reports whether this is the fork that ends BLS validators.
func (f Fork) IsIzar() bool { return strings.EqualFold(f.Name, beaconapi.Izar) }

// izarBy returns the Izar fork if the node schedules it for the epoch or an earlier one, or nil.
func (n NodeSchedule) izarBy(epoch uint64) *fsmpb.Izar {
	if i := slices.IndexFunc(n.Unknown, Fork.IsIzar); i >= 0 && n.Unknown[i].Epoch <= epoch {
		return &fsmpb.Izar{Epoch: n.Unknown[i].Epoch}
	}
	return nil
}

// followIzar records the Izar fork once the beacon node in use has a block of it. A schedule alone
// is not enough, because a fork can be called off. It takes the record back when no beacon node has
// the fork any more, as after the reset of a test network.
func (w *Watcher) followIzar(ctx context.Context, c *beaconapi.Client, s keystate.Session, headEpoch uint64) error {
	view := s.View()
	var nodes []NodeSchedule
	if summary := w.Summary(); summary != nil {
		nodes = summary.Outlook.Nodes
	}
	fork := view.Izar()
	mayHaveFork := func(n NodeSchedule) bool { return !n.Read || n.izarBy(headEpoch+1) != nil }
	if len(nodes) > 0 && !slices.ContainsFunc(nodes, mayHaveFork) {
		fork = nil
	}
	for _, n := range nodes {
		if own := n.izarBy(headEpoch); own != nil && n.Host == c.Host {
			fork = own
		}
	}
	w.chain.izar = fork
	isRecorded := (fork != nil) == view.IsAfterIzar() && fork.GetEpoch() == view.Izar().GetEpoch()
	if isRecorded || view.Meta().GetFeatureLevel() < fsm.ReturnLevel {
		return nil
	}
	return propose(ctx, s, fsmpb.NewCommand(&fsmpb.ObserveIzar{Izar: fork}))
}

// isOfIzar reports whether only an attesting set had to vote in an epoch.
func (w *chainWindow) isOfIzar(epoch uint64) bool { return w.izar != nil && epoch >= w.izar.GetEpoch() }

// isCutOffByIzar reports whether no block could include the votes of a slot. Blocks of the fork
// take no BLS signatures, so that holds from the last block before it on.
func (w *chainWindow) isCutOffByIzar(slot uint64) bool {
	epoch := slot / w.perEpoch
	return !w.isOfIzar(epoch) && w.isOfIzar(epoch+1) && !slices.ContainsFunc(w.blocks, func(b *beaconapi.Block) bool {
		return b.Slot > slot && !w.isOfIzar(b.Slot/w.perEpoch)
	})
}

// doubtAbout returns why a key that was silent in an epoch must still wait, or nil. From Izar on,
// most running validators are silent in any epoch, so waiting for a better one would prove nothing.
// Activity still counts against a key, but otherwise the operator's confirmation decides alone.
func (w *Watcher) doubtAbout(v *epochVotes) error {
	if w.chain.isOfIzar(v.epoch + 1) {
		return nil
	}
	return v.checkConclusive(w.adviceOnFewVotes())
}
