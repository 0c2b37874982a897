package fsm

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// keepPools runs during a restore, so that pools created after the backup are not lost. It copies
// them from the state that is being replaced (old), provided that old has the same seed or cluster
// ID as the backup. If the seed is the same, it also copies the keys whose deposits other parties
// pay.
//
// A copied pool lacks the keys that were imported or moved into it. Its SharedKeys setting is
// therefore reset to 0, so that the cluster does not pay to replace those keys.
//
// keepPools also removes all pods from shared pools. Finally, other parties may have received
// deposit data that the restored state does not know. So keepPools blocks new deposit data for them
// until an operator has registered all earlier data.
func (w restoreTxn) keepPools(old *entryTxn, sameCluster bool) {
	for _, m := range collectRows(rowsFrom(w.txn, tablePoolPods, nil)) {
		mustDelete(w.txn, tablePoolPods, m)
	}
	if !w.follows(poolsExist) {
		return
	}
	w.meta.Offers = &fsmpb.Offers{Used: w.meta.GetOffers().GetUsed(), Unknown: true}
	seed := w.seal().secret(SecretSeed)
	sameSeed := seed != nil && seed.GetFingerprint() == old.seal().secret(SecretSeed).GetFingerprint()
	if !sameSeed && (!sameCluster || !w.follows(restoresKeepSafeguards)) {
		return
	}
	var deleted []string
	for p := range rowsFrom(old.txn, tablePools, nil) {
		kept := poolByName(w.txn, p.GetName())
		recreated := w.follows(restoresKeepSafeguards) && kept.GetDeleted() && !p.GetDeleted()
		if kept != nil && !recreated {
			continue
		}
		s := proto.CloneOf(p.GetSettings())
		s.SharedKeys = 0
		s.NoKeystores = s.GetNoKeystores() || kept.GetSettings().GetNoKeystores()
		// If storePool refuses because a limit is reached, skip the pool. It is then lost, like
		// other changes made after the backup.
		refusal := w.pools().storePool(p.GetName(), s)
		if refusal == nil && p.GetDeleted() {
			deleted = append(deleted, p.GetName())
		}
	}
	if sameSeed {
		w.meta.Offers.Used = max(w.meta.GetOffers().GetUsed(), old.meta.GetOffers().GetUsed())
		for k := range rowsFrom(old.txn, tableKeys, nil) {
			if IsOfferedIndex(k) {
				w.keepOffered(old, k)
			}
		}
	}
	for _, name := range deleted {
		w.pools().markDeleted(poolByName(w.txn, name))
	}
}

// keepOffered preserves a key across a restore if another party pays the key's deposit. It copies
// the key from the state that is being replaced (old). The copy starts out as unpaid, so that its
// deposit is looked up on the chain and verified again.
//
// A retired key stays retired. Its validator may have a different owner, and the cluster must not
// create deposit data for such a validator.
func (w restoreTxn) keepOffered(old *entryTxn, was *fsmpb.Key) {
	pool := poolByName(w.txn, poolByID(old.txn, PoolID(was)).GetName())
	t := termsOf(old.txn, was.GetOrigin())
	if t != nil && (pool != nil || PoolID(was) == 0) && w.key(was.GetPubkey()) == nil {
		if terms, refusal := w.pools().termsID(t.GetCredentials(), t.GetAmountGwei(), true); refusal == nil {
			w.pools().addOffered(was.GetPubkey(), was.GetIndex(), pool.GetId(), terms)
		}
	}
	k := copyKey(w.key(was.GetPubkey()))
	if k.GetState() == fsmpb.KeyState_KEY_STATE_OFFERED && was.GetRetiredReason() != "" {
		k.Adopted = was.GetAdopted()
		w.keys().retire(newRetirement(), k, was.GetRetiredReason(), was.GetRetiredDetail())
	}
}

// samePool translates a pool's ID from the state before a restore (old) to the restored state.
// Pools are matched by name.
func (w restoreTxn) samePool(old *entryTxn, id uint32) (_ uint32, exists bool) {
	if id == 0 || id == unplacedPoolID {
		return id, true
	}
	pool := poolByName(w.txn, poolByID(old.txn, id).GetName())
	return pool.GetId(), pool != nil
}

// keepKeystoreBans makes sure that restoring an older backup does not turn off a pool's NoKeystores
// setting, which bans giving out the pool's keys as keystores. It copies the ban from the state
// that is being replaced (old). It also keeps the record of who last lifted a ban.
func (w restoreTxn) keepKeystoreBans(old *entryTxn) {
	for was := range rowsFrom(old.txn, tablePools, nil) {
		kept := poolByName(w.txn, was.GetName())
		if kept == nil {
			continue
		}
		p := proto.CloneOf(kept)
		p.Settings.NoKeystores = p.GetSettings().GetNoKeystores() || was.GetSettings().GetNoKeystores()
		if was.GetKeystoresAllowedWallMs() > p.GetKeystoresAllowedWallMs() {
			p.KeystoresAllowedBy = was.GetKeystoresAllowedBy()
			p.KeystoresAllowedWallMs = was.GetKeystoresAllowedWallMs()
		}
		mustInsert(w.txn, tablePools, p)
	}
}

// keepMoves makes sure that a restore returns no key to its former owner. If a key was moved to
// another pool after the backup, keepMoves repeats that move.
//
// The discarded state (old) is not always newer than the backup, because it may itself come from an
// older backup. So the moves are compared by their fencing tokens: the higher token marks the later
// move.
func (w restoreTxn) keepMoves(old *entryTxn, noRestoreSince bool) {
	moved := make(map[uint32][]*fsmpb.Key)
	for was := range rowsFrom(old.txn, tableKeys, nil) {
		k := w.key(was.GetPubkey())
		pool, exists := w.samePool(old, PoolID(was))
		if k == nil || !exists || IsUnplaced(was) {
			continue
		}
		if IsUnplaced(k) && IsOfferedIndex(k) {
			// Another party paid for this key, and the restored state has it in no pool. Leave it
			// that way: without the key's original deposit data, we cannot verify that the deposit
			// on the chain has the right withdrawal credentials.
			continue
		}
		lastMove := old.pools().lastMove(was)
		movedLater := lastMove.GetFence() > w.pools().lastMove(k).GetFence()
		if movedLater {
			// The counts of the pools come from the backup, so the list of pools that count the key
			// must come from the backup too.
			countingPools := w.pools().lastMove(k).GetFormerPools()
			mustInsert(w.txn, tableLastMoves, &fsmpb.LastMove{
				Pubkey:      k.GetPubkey(),
				Fence:       lastMove.GetFence(),
				FormerPools: countingPools,
			})
		}
		// Before the rule movesAreOrdered, moves recorded no fencing token, so they cannot be
		// ordered that way. Take the pool from old only if old is certainly newer than the backup,
		// which is so if no other restore lies between them.
		movedWithoutRecord := noRestoreSince && lastMove == nil && w.pools().lastMove(k) == nil
		if pool != PoolID(k) && (movedLater || movedWithoutRecord) {
			moved[pool] = append(moved[pool], k)
		}
	}
	for _, pool := range slices.Sorted(maps.Keys(moved)) {
		// A pod may have lost its keys before they were moved. It must not get them back from their
		// new owner.
		w.pools().move(moved[pool], w.view().PoolByID(pool), func(p *fsmpb.Pod) bool {
			return w.wasInPool(old, p, pool)
		})
	}
}

// wasInPool reports whether a pod with this name had keys of the pool just before the restore, in
// the state old.
func (w restoreTxn) wasInPool(old *entryTxn, p *fsmpb.Pod, pool uint32) bool {
	a := old.allocation(p)
	if a == nil {
		return false
	}
	was, exists := w.samePool(old, a.GetPool())
	return exists && was == pool
}
