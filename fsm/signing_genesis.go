package fsm

import "github.com/keysteward/keysteward/fsm/fsmpb"

// This file protects signing histories when an admin changes the recorded network.
//
// A known history has a watermark that covers the key's former signers (signing.go), and counts its
// epochs from the genesis that the cluster had at that time. Suppose that a signer on the right
// network stopped in its epoch 1000, and the cluster ran by mistake on a network in epoch 10. The
// watermark in epoch 10 then covers nothing, and a vote on the right network could surround the
// former signer's last one. Two rules prevent that:
//
//   - Another root or an earlier genesis time is refused while a key that may have had a signer
//     outside the cluster has a known history.
//   - Any other change that may mean another genesis, such as a postponed one, makes the known
//     histories unknown. Each key then gets a new watermark in the new network's epochs.
//
// An unknown history needs neither rule, because its watermark is still to come.

// historiesInDoubt returns the keys whose known histories may count the epochs of another genesis
// than that of n. A recorded network without a root can be any network.
func (w signingTxn) historiesInDoubt(n *fsmpb.Network) (keys []*fsmpb.Key) {
	hasRoot := len(w.meta.GetNetwork().GetGenesisValidatorsRoot()) > 0
	isSame := hasRoot && !w.view().Contradicts(n)
	if isSame || !w.follows(historiesBelongToTheirGenesis) {
		return nil
	}
	for k := range w.view().Keys(nil) {
		h := w.signingHistory(k.GetPubkey())
		hasEpochs := h.GetAttestation() != nil || h.GetBlock() != nil
		if !h.GetUnknown() && (hasEpochs || mayHaveSignedOutside(w.meta, k, h)) {
			keys = append(keys, k)
		}
	}
	return keys
}

// checkNewGenesis refuses another genesis if one of the keys may have had an outside signer.
// Retired keys do not count, because they get a new watermark if they return.
func (w signingTxn) checkNewGenesis(n *fsmpb.Network, keys []*fsmpb.Key) *Refusal {
	was := w.meta.GetNetwork()
	isEarlier := n.GetGenesisTime() != 0 && n.GetGenesisTime() < was.GetGenesisTime()
	if !isEarlier && !rootsDiffer(was.GetGenesisValidatorsRoot(), n.GetGenesisValidatorsRoot()) {
		return nil
	}
	var endangered []*fsmpb.Key
	for _, k := range keys {
		if k.GetRetiredReason() == "" && mayHaveSignedOutside(w.meta, k, w.signingHistory(k.GetPubkey())) {
			endangered = append(endangered, k)
		}
	}
	if len(endangered) == 0 {
		return nil
	}
	return refuseNetworkHasHistory(endangered[0].GetPubkey(), len(endangered))
}

// requireNewWatermarks makes the keys' histories unknown. What the keys have signed stays.
func (w signingTxn) requireNewWatermarks(keys []*fsmpb.Key) {
	for _, k := range keys {
		h := copyHistory(w.signingHistory(k.GetPubkey()))
		h.Unknown = true
		mustInsert(w.txn, tableSigningHistory, h)
	}
}
