package fsm

import (
	"bytes"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const (
	addressLength = 20
	// maxIndex is the highest index of the seed (EIP-2333: below 2^32).
	maxIndex = 1<<32 - 1
)

// adoptKeys records the progress of the seed search, which looks on the chain for deposits to keys
// derived from the seed. It adds the keys for which a deposit was found. Another validator client
// may be signing with these keys, so they are quarantined like imported keys. The cluster never
// generates keys at indexes below the highest one found, because the party that made the deposits
// may have keystores for those indexes.
func (w keyTxn) adoptKeys(c *fsmpb.AdoptKeys) Result {
	if w.seal().secret(SecretSeed) == nil {
		return Result{Refusal: refuseSeedMissing()}
	}
	if refusal := w.checkSearch(c); refusal != nil {
		return Result{Refusal: refusal}
	}
	if refusal := w.checkFoundKeys(c); refusal != nil {
		return Result{Refusal: refusal}
	}
	s := proto.CloneOf(c.GetSearch())
	s.Found = 0
	if old := w.meta.GetSeedSearch(); SameSearch(s, old) {
		s.Found = old.GetFound()
		s.StartBlock = max(s.GetStartBlock(), old.GetStartBlock())
	}
	adopted := 0
	for _, f := range c.GetFound() {
		s.Found = f.GetIndex() + 1
		if w.adopt(f) {
			adopted++
		}
	}
	w.meta.SeedSearch = s
	w.meta.NextIndex = max(w.meta.GetNextIndex(), s.GetFound())
	if s.GetDone() {
		lastFound := int64(s.GetFound()) - 1 //nolint:gosec // checkSearch bounds it
		w.record(auditaction.SeedSearch, SecretSeed,
			fmt.Sprintf("the keys below index %d on chain %d, up to block %d; the last with a deposit has index %d",
				s.GetNextIndex(), s.GetChainId(), s.GetBlockNumber(), lastFound))
	}
	if adopted > 0 {
		w.assignKeys()
	}
	return Result{}
}

// adoptMoreKeys adds keys of the seed that have a deposit on the chain, but that the seed search
// did not find. Repeating it changes nothing.
func (w keyTxn) adoptMoreKeys(c *fsmpb.AdoptMoreKeys) Result {
	found := c.GetFound()
	if w.seal().secret(SecretSeed) == nil {
		return Result{Refusal: refuseSeedMissing()}
	}
	wholeSeed := &fsmpb.SeedSearch{NextIndex: maxIndex}
	if refusal := w.checkFoundKeys(&fsmpb.AdoptKeys{Found: found, Search: wholeSeed}); refusal != nil {
		return Result{Refusal: refusal}
	}
	for _, f := range found {
		if w.follows(offersHaveOwnIndexes) && f.GetIndex() >= FirstOfferedIndex {
			// Keys that other parties pay for have their own range of high seed indexes. Do not
			// advance NextIndex for such a key, or the cluster would generate its own keys in that
			// range.
			w.pools().adoptOffered(f)
		} else if w.adopt(f) {
			w.meta.NextIndex = max(w.meta.GetNextIndex(), f.GetIndex()+1)
		}
	}
	w.assignKeys()
	return Result{}
}

func (w keyTxn) checkFoundKeys(c *fsmpb.AdoptKeys) *Refusal {
	for i, f := range c.GetFound() {
		if refusal := w.checkFoundKey(c, i, f); refusal != nil {
			return refusal
		}
	}
	return w.checkIndexes(c.GetFound())
}

// checkSearch validates a progress report of the seed search. Each report must start at the seed
// index at which the previous report ended.
func (w keyTxn) checkSearch(c *fsmpb.AdoptKeys) *Refusal {
	s := c.GetSearch()
	old := w.meta.GetSeedSearch()
	if s.GetChainId() == 0 || len(s.GetGenesisHash()) != blockHashLength || len(s.GetContract()) != addressLength {
		return refuseSearchIncomplete()
	}
	if refusal := w.deposits().checkGenesis(s.GetChainId(), s.GetGenesisHash()); refusal != nil {
		return refusal
	}
	if s.GetNextIndex() < c.GetFirstIndex() || s.GetNextIndex() > maxIndex {
		return refuseSearchRangeInvalid(c.GetFirstIndex(), s.GetNextIndex())
	}
	// A search of another contract, or a search that covers earlier events, starts again at
	// index 0.
	from := uint64(0)
	if SameSearch(s, old) {
		if old.GetDone() {
			return refuseSearchFinished()
		}
		from = old.GetNextIndex()
	}
	if c.GetFirstIndex() != from {
		return refuseSearchOutdated(c.GetFirstIndex(), from)
	}
	return nil
}

// SameSearch reports whether a new seed search (one) can continue an earlier search (other). Both
// must read the events of the same contract, and the new search must not start at an earlier block.
func SameSearch(one, other *fsmpb.SeedSearch) bool {
	return one.GetChainId() == other.GetChainId() && bytes.Equal(one.GetGenesisHash(), other.GetGenesisHash()) &&
		bytes.Equal(one.GetContract(), other.GetContract()) && one.GetStartBlock() >= other.GetStartBlock()
}

func (w keyTxn) checkFoundKey(c *fsmpb.AdoptKeys, i int, f *fsmpb.FoundKey) *Refusal {
	index := f.GetIndex()
	lowestIndex := c.GetFirstIndex()
	if i > 0 {
		lowestIndex = c.GetFound()[i-1].GetIndex() + 1
	}
	if len(f.GetPubkey()) != PubkeyLength || index < lowestIndex || index >= c.GetSearch().GetNextIndex() ||
		len(f.GetStake().GetTxHash()) != blockHashLength {
		return refuseFoundKeyInvalid(i, len(f.GetPubkey()), index, len(f.GetStake().GetTxHash()))
	}
	for _, earlier := range c.GetFound()[:i] {
		if bytes.Equal(earlier.GetPubkey(), f.GetPubkey()) {
			return refuseFoundKeyDuplicate(i)
		}
	}
	if k := w.key(f.GetPubkey()); k != nil && !k.GetImported() && k.GetIndex() != index {
		return refuseKeyIndexDiffers(f.GetPubkey(), k.GetIndex(), index)
	}
	return nil
}

// checkIndexes refuses a key that was found on the chain if the state has a different key at the
// same seed index. The check needs a full scan of the keys, so it runs only if an unknown key has
// an index below NextIndex. That is rare: it happens only when the search for the seed's deposits
// is repeated.
func (w keyTxn) checkIndexes(found []*fsmpb.FoundKey) *Refusal {
	unknown := make(map[uint64][]byte)
	for _, f := range found {
		if f.GetIndex() < w.meta.GetNextIndex() && w.key(f.GetPubkey()) == nil {
			unknown[f.GetIndex()] = f.GetPubkey()
		}
	}
	if len(unknown) == 0 {
		return nil
	}
	for k := range rows(w.txn, tableKeys, indexID) {
		if pubkey, ok := unknown[k.GetIndex()]; ok && !k.GetImported() {
			return refuseIndexKeyDiffers(k.GetIndex(), k.GetPubkey(), pubkey)
		}
	}
	return nil
}

// adopt takes over a key of the seed for which a deposit was found on the chain, and puts the key
// into quarantine. It reports whether it did so.
//
// If the cluster has signed a deposit transaction for the key, adopt leaves the key alone, because
// the deposit on the chain may be the cluster's own. The one exception follows a restore: see
// [keyTxn.wasPaidAfterBackup].
func (w keyTxn) adopt(f *fsmpb.FoundKey) bool {
	k := w.key(f.GetPubkey())
	d := w.deposit(f.GetPubkey())
	signed := false
	retired := k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED
	switch {
	case k == nil:
		k = &fsmpb.Key{Pubkey: f.GetPubkey(), Ordinal: w.nextOrdinal(), Index: f.GetIndex()}
	case retired && w.follows(restoresCountNonces) && w.wasPaidAfterBackup(d, f):
		w.adoptRetired(k, d, f)
		return false
	case k.GetState() != fsmpb.KeyState_KEY_STATE_GENERATED && k.GetState() != fsmpb.KeyState_KEY_STATE_DEPOSITING:
		return false
	default:
		signed = d != nil && !isUnpaid(d)
		if signed && !w.wasPaidAfterBackup(d, f) {
			return false
		}
		k = copyKey(k)
		w.leaveRequest(k)
		if d != nil {
			w.skipNoncesOf(d)
			w.deleteDeposit(d)
		}
	}
	k.Fence = w.nextFence()
	k.State = fsmpb.KeyState_KEY_STATE_RESTING
	k.Adopted = f.GetStake()
	k.NewlyAdopted = w.follows(adoptedKeysHoldDeposits)
	k.Restored = false
	if !signed && hasPools(w.txn) {
		// Leave the key without a pool until an admin chooses one, because the chain does not show
		// the pool.
		k.Origin = unplacedPoolID << termsBits
	}
	w.putKey(k)
	w.record(auditaction.KeyAdopt, hexName(k.GetPubkey()), fmt.Sprintf(
		"index %d of the seed was paid for in transaction %s, block %d",
		k.GetIndex(), hexName(f.GetStake().GetTxHash()), f.GetStake().GetBlockNumber()))
	w.restores().explainNonce(f, d)
	w.restores().blockAdopted(k)
	return true
}

// adoptRetired replaces the unfinished deposit of a retired key with the deposit that was found on
// the chain. The key stays retired, but can now be imported again.
func (w keyTxn) adoptRetired(k *fsmpb.Key, d *fsmpb.Deposit, f *fsmpb.FoundKey) {
	w.restores().explainNonce(f, d)
	w.skipNoncesOf(d)
	w.deleteDeposit(d)
	k = copyKey(k)
	k.Adopted = f.GetStake()
	w.putKey(k)
	w.record(auditaction.KeyDepositFound, hexName(k.GetPubkey()), hexName(f.GetStake().GetTxHash()))
}

// wasPaidAfterBackup reports whether the deposit found on the chain (f) may be a payment of the
// cluster's own that a restore has erased from the state. This happens if d was unfinished when the
// backup was made, and the cluster later paid it with a replacement transaction. It is assumed if
// the restore is still unconfirmed and d does not list f's transaction.
func (w keyTxn) wasPaidAfterBackup(d *fsmpb.Deposit, f *fsmpb.FoundKey) bool {
	unfinished := isPending(d) || isPlanned(d)
	return isRestoreOpen(w.meta) && unfinished && !hasAttempt(d.GetAttempts(), f.GetStake().GetTxHash())
}

// skipNoncesOf marks the nonces of a deposit's transactions as skipped in their funding account. It
// is called before the deposit is deleted, so that the state still accounts for every used nonce.
func (w keyTxn) skipNoncesOf(d *fsmpb.Deposit) {
	skip := func(chainID uint64, address []byte, nonce uint64) {
		a := proto.CloneOf(w.deposits().account(chainID, address))
		addSkippedNonces(a, nonce, nonce)
		mustInsert(w.txn, tableAccounts, a)
	}
	for i, l := range d.GetLosses() {
		if i == 0 || !sameNonce(l, d.GetLosses()[i-1]) {
			skip(l.GetChainId(), l.GetAccount(), l.GetNonce())
		}
	}
	if len(d.GetAttempts()) > 0 {
		skip(d.GetChainId(), d.GetAccount(), d.GetAttempts()[0].GetNonce())
	}
}
