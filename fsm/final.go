package fsm

import (
	"bytes"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// seeFinal records the newest finalized block, by which later leaders recognize a chain that
// was reset. A block of another chain replaces it, whatever its number.
func (w *entryTxn) seeFinal(c *fsmpb.SeeFinal) Result {
	b := c.GetBlock()
	if b.GetChainId() == 0 || len(b.GetGenesisHash()) != blockHashLength || len(b.GetHash()) != blockHashLength {
		return Result{Refusal: refuseFinalBlockIncomplete()}
	}
	if no := w.checkGenesis(b.GetChainId(), b.GetGenesisHash()); no != nil {
		return Result{Refusal: no}
	}
	old := w.meta.GetFinalBlock()
	if old.GetChainId() == b.GetChainId() && bytes.Equal(old.GetGenesisHash(), b.GetGenesisHash()) && old.GetNumber() >= b.GetNumber() {
		return Result{} // outdated, or a repeat
	}
	w.meta.FinalBlock = b
	return Result{}
}

// checkGenesis refuses a chain that is recorded with another genesis.
func (w *entryTxn) checkGenesis(chainID uint64, genesis []byte) *Refusal {
	// Whichever account was the chain's first, all have the same genesis.
	for known := range rows[*fsmpb.Account](w.txn, tableAccounts, indexID, orderKey(chainID)...) {
		if !bytes.Equal(known.GetGenesisHash(), genesis) {
			return refuseChainDiffers(chainID, known.GetGenesisHash(), genesis)
		}
		break
	}
	return nil
}
