package fsm

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// This file handles the source epoch in the slashing protection of keystores.
//
// The cluster does not see what a pod signs with a keystore. The next pod gets a slashing
// protection file whose source is the justified epoch, so that this pod can attest even if the
// chain has stopped justifying. But after a chain split, a repaired beacon node shows a lower
// justified epoch than the source with which the first pod has voted. A vote with that lower source
// would surround the first pod's vote. So the cluster records the highest epoch that any beacon
// node has called justified (below, "the record"), and no slashing protection file has a lower
// source.
//
// Only an operator lowers the record: by confirming the chain, or by setting another genesis. The
// remote signer does not need the record, because it knows what it has signed itself, and assumes
// the highest possible source for other signers (signing_source.go).
//
// The operator's confirmation for keystores covers only pods. A signer outside the cluster may
// still have followed the other chain, and its key can come to the cluster at any time. So the
// cluster also keeps the record's value from before the confirmation (the "former record"). That
// value applies to every key that may have had an outside signer, until a confirmation names that
// key. If the key gets another outside signer later, its confirmation ends
// ([signingTxn.noteOutsideSigner]).

// HighestJustified returns the highest epoch that a beacon node has called justified. It is 0 below
// [SplitLevel].
func (v *View) HighestJustified() uint64 { return v.Meta().GetHighestJustified() }

// KeystoreSource returns the source epoch for the slashing protection of these keys' keystores. The
// argument justified is the chain's current justified epoch.
func (v *View) KeystoreSource(pubkeys [][]byte, justified uint64) uint64 {
	source := max(justified, v.HighestJustified())
	for _, pubkey := range pubkeys {
		source = max(source, LowestSource(v.SigningHistory(pubkey)), v.OutsideSource(pubkey))
	}
	return source
}

// EverJustified is like [View.HighestJustified], but no confirmation lowers it.
func (v *View) EverJustified() uint64 { return everJustified(v.Meta()) }

func everJustified(m *fsmpb.Meta) uint64 { return max(m.GetHighestJustified(), m.GetFormerJustified()) }

// OutsideSource returns the part of the former record that still holds for a key, because a signer
// outside the cluster may have voted with it.
func (v *View) OutsideSource(pubkey []byte) uint64 {
	former := v.Meta().GetFormerJustified()
	if former == 0 {
		return 0 // This shortcut saves two lookups for each key.
	}
	h := v.SigningHistory(pubkey)
	if bound := h.GetOutsideBound(); bound != nil {
		return min(former, bound.GetJustifiedEpoch())
	}
	if mayHaveSignedOutside(v.Meta(), v.Key(pubkey), h) {
		return former
	}
	return 0
}

// mayHaveSignedOutside reports whether the key may have had a signer outside the cluster.
func mayHaveSignedOutside(m *fsmpb.Meta, k *fsmpb.Key, h *fsmpb.SigningHistory) bool {
	// A restore loses what the cluster knew about the key's signers. The Restored flag is a second
	// line of defense: a key with that flag is imported, adopted, or derived before the restore.
	restored := k.GetRestored() || k.GetIndex() < m.GetRestore().GetNextIndex()
	return IsImportedOrAdopted(k) || restored || h.GetWasOutside()
}

// noteOutsideSigner notes in h that the key has had a signer outside the cluster that no
// confirmation covers. It changes h in place, so h must be a copy.
func (w signingTxn) noteOutsideSigner(h *fsmpb.SigningHistory) {
	h.WasOutside = w.follows(outsideSignersAreNoted)
	h.OutsideBound = nil
}

// historyWithOutsideBound returns the history with a confirmation for the key's signers outside the
// cluster, or nil if the key needs none. A key that a pod holds as a keystore qualifies too,
// because its outside signers stopped before the pod got it.
func (w signingTxn) historyWithOutsideBound(
	k *fsmpb.Key, h *fsmpb.SigningHistory, bound *fsmpb.SourceBound, now ChainTime,
) (*fsmpb.SigningHistory, *Refusal) {
	stopped := w.otherSignersHaveStopped(k) || k.GetState() == fsmpb.KeyState_KEY_STATE_HELD
	if !stopped || w.view().OutsideSource(k.GetPubkey()) <= bound.GetJustifiedEpoch() {
		return nil, nil
	}
	watermark := w.historyAfterOtherSigners(&fsmpb.SigningHistory{Pubkey: k.GetPubkey()}, now)
	if epoch := watermark.GetAttestation().GetTarget(); bound.GetHeadEpoch() < epoch {
		return nil, refuseChainHeadEarly(k.GetPubkey(), epoch, bound.GetHeadEpoch())
	}
	next := proto.CloneOf(h)
	next.OutsideBound = bound
	return next, nil
}

// RaisesJustified reports whether the command would change the record.
func (v *View) RaisesJustified(c *fsmpb.ObserveJustified) bool {
	return possibleSource(c) > v.HighestJustified()
}

// possibleSource caps the justified epoch that a beacon node has reported at the previous epoch,
// because a source precedes its target.
func possibleSource(c *fsmpb.ObserveJustified) uint64 {
	return min(c.GetEpoch(), max(c.GetPresentEpoch(), 1)-1)
}

// observeJustified raises the record. It writes no audit record, since it happens in every epoch.
func (w signingTxn) observeJustified(c *fsmpb.ObserveJustified) Result {
	w.meta.HighestJustified = max(w.meta.GetHighestJustified(), possibleSource(c))
	return Result{}
}

// confirmKeystores lowers the record, because an operator has confirmed that all pods with
// keystores followed the chain of the servers' beacon nodes. A key whose history has a higher
// source does not prevent that, because the key's slashing protection file never has a lower source
// than its history.
func (w signingTxn) confirmKeystores(c *fsmpb.ConfirmChain) Result {
	was, refusal := w.planKeystoreConfirmation(c)
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	if was.HighestJustified > c.GetJustifiedEpoch() {
		w.meta.FormerJustified = max(w.meta.GetFormerJustified(), was.HighestJustified)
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
	// The pods may still vote, so the beacon nodes' head must have reached the current epoch.
	head := c.GetHeadSlot() / c.GetSlotsPerEpoch()
	present := c.GetPresentSlot() / c.GetSlotsPerEpoch()
	if head < present {
		return was, refuseKeystoresHeadEarly(present, head)
	}
	return was, nil
}
