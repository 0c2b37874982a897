package fsm

import (
	"fmt"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// This file handles the source epoch in the slashing protection of keystores.
//
// The cluster does not see what a pod signs with a keystore. Its successor's file has the justified
// epoch as its source, so that it can attest on a chain that stalls. But after a split, a repaired
// beacon node shows a lower justified epoch than the pod has voted with, and a vote with that
// source would surround the pod's. So the cluster records the highest epoch that any beacon node
// has called justified, and no file has a lower source.
//
// Only an operator lowers the record: by her confirmation, or by setting another genesis. The
// remote signer does not need it, because it knows what it has signed, and assumes the rest.

// HighestJustified returns the highest epoch that a beacon node has called justified. It is 0 below
// [SplitLevel].
func (v *View) HighestJustified() uint64 { return v.Meta().GetHighestJustified() }

// KeystoreSource returns the source epoch for the slashing protection of these keys' keystores,
// while the chain has justified the given epoch.
func (v *View) KeystoreSource(pubkeys [][]byte, justified uint64) uint64 {
	source := max(justified, v.HighestJustified())
	for _, pubkey := range pubkeys {
		source = max(source, LowestSource(v.SigningHistory(pubkey)))
	}
	return source
}

// RaisesJustified reports whether the command would change the record.
func (v *View) RaisesJustified(c *fsmpb.ObserveJustified) bool {
	return possibleSource(c) > v.HighestJustified()
}

// possibleSource bounds a beacon node's answer, because a source precedes its target.
func possibleSource(c *fsmpb.ObserveJustified) uint64 {
	return min(c.GetEpoch(), max(c.GetPresentEpoch(), 1)-1)
}

// observeJustified raises the record. It writes no audit record, since it happens in every epoch.
func (w signingTxn) observeJustified(c *fsmpb.ObserveJustified) Result {
	w.meta.HighestJustified = max(w.meta.GetHighestJustified(), possibleSource(c))
	return Result{}
}

// confirmKeystores lowers the record, because an operator has confirmed that all pods with
// keystores followed the chain of the servers' beacon nodes.
func (w signingTxn) confirmKeystores(c *fsmpb.ConfirmChain) Result {
	was, refusal := w.planKeystoreConfirmation(c)
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	if was.HighestJustified > c.GetJustifiedEpoch() {
		w.meta.HighestJustified = c.GetJustifiedEpoch()
		detail := fmt.Sprintf("justified epoch %d at slot %d; before: epoch %d",
			c.GetJustifiedEpoch(), c.GetHeadSlot(), was.HighestJustified)
		w.record(auditaction.KeystoresConfirmChain, w.meta.GetClusterId(), detail)
	}
	return Result{Value: was}
}

func (w signingTxn) planKeystoreConfirmation(c *fsmpb.ConfirmChain) (ChainConfirmed, *Refusal) {
	was := ChainConfirmed{HighestJustified: w.meta.GetHighestJustified()}
	if refusal := checkConfirmedClock(c); refusal != nil {
		return was, refusal
	}
	justified := c.GetJustifiedEpoch()
	if was.HighestJustified <= justified {
		return was, nil
	}
	// The record serves every key, so any of them can show that signers followed another chain.
	for k := range w.view().Keys(nil) {
		signed := w.signingHistory(k.GetPubkey()).GetAttestation().GetSource()
		if signed > justified && k.GetRetiredReason() == "" {
			return was, refuseKeystoresDisproved(k.GetPubkey(), signed, justified)
		}
	}
	// The pods may still vote, so their watermark is the present.
	head := c.GetHeadSlot() / c.GetSlotsPerEpoch()
	present := c.GetPresentSlot() / c.GetSlotsPerEpoch()
	if head < present {
		return was, refuseKeystoresHeadEarly(present, head)
	}
	return was, nil
}
