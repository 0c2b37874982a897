package fsm

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const (
	// FirstOfferedIndex is the first seed index of the keys that other parties pay for. The cluster
	// never pays for a key at this index or above.
	FirstOfferedIndex = 4_100_000_000
	// MaxOffer is the maximum number of keys in one offer. An offer is a batch of keys whose
	// deposits another party pays.
	MaxOffer = 10_000
)

// OffersUnknown means that the cluster refuses to create deposit data for other parties, because it
// may have lost track of deposit data that it created earlier.
const OffersUnknown Code = "offers-unknown"

const (
	// indexOffered has the keys that are waiting for another party's first deposit, ordered by pool
	// and seed index.
	indexOffered = "offered"
)

func offerKey(pool uint32, id string) []byte { return append(poolKey(pool), id+"\x00"...) }

// IsOfferedIndex reports whether a key has a seed index from the range that other parties pay for.
func IsOfferedIndex(k *fsmpb.Key) bool { return k.GetIndex() >= FirstOfferedIndex }

// awaitsDeposit reports whether the cluster is waiting for another party to make the key's first
// deposit. That includes a key that an operator has retired, because its deposit data is still
// valid.
func awaitsDeposit(k *fsmpb.Key) bool {
	return IsOfferedIndex(k) && k.GetOrigin()&maxTerms != 0 && k.GetAdopted() == nil &&
		(k.GetState() == fsmpb.KeyState_KEY_STATE_OFFERED || k.GetRetiredReason() == RetiredOperator)
}

// wasFrontRun reports whether the key's first deposit had the wrong withdrawal credentials. It
// applies only to keys whose deposits another party pays.
func wasFrontRun(k *fsmpb.Key) bool {
	return IsOfferedIndex(k) && k.GetRetiredReason() == RetiredForeign
}

// AwaitedKeys iterates over the keys whose deposit data has left the cluster, and for which no
// deposit was found.
func (v *View) AwaitedKeys() iter.Seq[*fsmpb.Key] {
	return rows(v.txn, tableKeys, indexOffered)
}

// OfferedKeys iterates over a pool's keys that are waiting for another party's deposit. The keys
// are ordered by seed index, starting at from.
func (v *View) OfferedKeys(pool uint32, from uint64) iter.Seq[*fsmpb.Key] {
	return func(yield func(*fsmpb.Key) bool) {
		must(v.txn.Ascend(tableKeys.name, indexOffered, inPoolOrder(pool, from), func(row any) bool {
			k := rowOf[*fsmpb.Key](row, nil)
			return PoolID(k) == pool && (k.GetState() != fsmpb.KeyState_KEY_STATE_OFFERED || yield(k))
		}))
	}
}

// OfferDiffers reports whether the key awaits another party's deposit, and its deposit data has
// different withdrawal credentials than the pool. The stake would then go to someone other than the
// pool's owner. Pass a nil pool for [DefaultPool].
func (v *View) OfferDiffers(k *fsmpb.Key, pool *fsmpb.Pool) bool {
	return k.GetState() == fsmpb.KeyState_KEY_STATE_OFFERED && !hasPoolCredentials(v.TermsOf(k).GetCredentials(), pool)
}

func hasPoolCredentials(credentials []byte, pool *fsmpb.Pool) bool {
	return bytes.Equal(credentials, CredentialsOf(pool.GetSettings()))
}

// UnpaidOffers counts the keys of a pool whose deposit data was given to another party, and that
// have no known deposit. It reads all keys.
func (v *View) UnpaidOffers(pool uint32) int {
	n := 0
	for o := range rows(v.txn, tableOffers, indexID, poolKey(pool)...) {
		n += int(o.GetCount())
	}
	for k := range v.Keys(nil) {
		if PoolID(k) == pool && IsOfferedIndex(k) && k.GetAdopted() != nil {
			n--
		}
	}
	return max(0, n)
}

// HasOffer reports whether the pool has an offer with this ID. An offer is a batch of keys whose
// deposits another party pays.
func (v *View) HasOffer(pool uint32, id string) bool {
	return rowByID(v.txn, tableOffers, offerKey(pool, id)) != nil
}

// OfferStart returns the first seed index of a batch of keys that another party pays for. For a
// batch that does not exist yet, it returns the next unused index.
func (v *View) OfferStart(pool uint32, id string) uint64 {
	return cmp.Or(rowByID(v.txn, tableOffers, offerKey(pool, id)).GetFirstIndex(), nextOffer(v.Meta()))
}

func nextOffer(m *fsmpb.Meta) uint64 { return FirstOfferedIndex + m.GetOffers().GetUsed() }

// mutableOffers returns w.meta.Offers for the caller to change. It first replaces that message with
// a copy, because earlier views of the state share the original.
func (w poolTxn) mutableOffers() *fsmpb.Offers {
	o := &fsmpb.Offers{}
	proto.Merge(o, w.meta.GetOffers())
	w.meta.Offers = o
	return o
}

// markOfferedIndexesUsed marks seed indexes as used, from [FirstOfferedIndex] up to and including
// index.
func (w poolTxn) markOfferedIndexesUsed(index uint64) {
	if index >= nextOffer(w.meta) {
		w.mutableOffers().Used = index + 1 - FirstOfferedIndex
	}
}

// offerKeys adds keys that another party will pay for. A batch of such keys can span several
// commands. The first command reserves the seed indexes for the whole batch.
func (w poolTxn) offerKeys(c *fsmpb.OfferKeys) Result {
	pool, refusal := w.requirePool(c.GetPool())
	refusal = cmp.Or(refusal, w.pq().refuseAfterIzar(refuseIzarDeposit))
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	o := rowByID(w.txn, tableOffers, offerKey(pool.GetId(), c.GetId()))
	if refusal := w.checkOffer(c, pool, o); refusal != nil {
		return Result{Refusal: refusal}
	}
	from := c.GetFirstIndex() + uint64(c.GetFrom())
	for i, pubkey := range c.GetPubkeys() {
		if k := w.key(pubkey); k != nil && !k.GetImported() && k.GetIndex() != from+uint64(i) {
			return Result{Refusal: refuseKeyIndexDiffers(pubkey, k.GetIndex(), from+uint64(i))}
		}
	}
	if o == nil {
		s := pool.GetSettings()
		terms, refusal := w.termsOfPool(pool.GetId(), CredentialsOf(s), cmp.Or(c.GetAmountGwei(), s.GetAmountGwei()))
		if refusal != nil {
			return Result{Refusal: refusal}
		}
		o = &fsmpb.Offer{
			Pool:       pool.GetId(),
			Id:         c.GetId(),
			FirstIndex: c.GetFirstIndex(),
			Count:      c.GetCount(),
			Terms:      terms,
		}
		mustInsert(w.txn, tableOffers, o)
		w.markOfferedIndexesUsed(o.GetFirstIndex() + uint64(o.GetCount()) - 1)
	}
	for i, pubkey := range c.GetPubkeys() {
		if w.key(pubkey) == nil {
			w.addOffered(pubkey, from+uint64(i), o.GetPool(), o.GetTerms())
		}
	}
	w.record(auditaction.KeysOffer, pool.GetName(),
		fmt.Sprintf("%s from index %d, batch %s", plural(len(c.GetPubkeys()), "key"), from, c.GetId()))
	return Result{}
}

func (w poolTxn) checkOffer(c *fsmpb.OfferKeys, pool *fsmpb.Pool, o *fsmpb.Offer) *Refusal {
	offers := w.meta.GetOffers()
	amountDiffers := c.GetAmountGwei() != 0 && c.GetAmountGwei() != termsOf(w.txn, o.GetTerms()).GetAmountGwei()
	usedSeedUnconfirmed := w.meta.GetSeedSearch().GetFound() > 0 && !offers.GetConfirmed()
	validID := c.GetId() != "" && len(c.GetId()) <= maxName
	validCount := c.GetCount() > 0 && c.GetCount() <= MaxOffer
	exceedsCount := uint64(c.GetFrom())+uint64(len(c.GetPubkeys())) > uint64(c.GetCount())
	switch {
	case w.seal().secret(SecretSeed) == nil:
		return refuseSeedMissing()
	case !validID || !validCount || !arePubkeys(c.GetPubkeys()) || exceedsCount:
		return refuseOfferInvalid(truncate(c.GetId()))
	case o != nil && (o.GetCount() != c.GetCount() || amountDiffers):
		return refuseOfferDiffers(c.GetId(), o.GetCount(), termsOf(w.txn, o.GetTerms()).GetAmountGwei())
	case c.GetFirstIndex() != cmp.Or(o.GetFirstIndex(), nextOffer(w.meta)):
		return refuseIndexOutdated(c.GetFirstIndex(), cmp.Or(o.GetFirstIndex(), nextOffer(w.meta)))
	case o != nil:
		return nil
	case !pool.GetSettings().GetExternal():
		return refusePoolNotExternal(cmp.Or(pool.GetName(), DefaultPool))
	case offers.GetUnknown() || usedSeedUnconfirmed:
		return refuseOffersUnknown()
	case c.GetFirstIndex()+uint64(c.GetCount()) > maxIndex || w.meta.GetNextIndex() > FirstOfferedIndex:
		return refuseSeedExhausted(c.GetFirstIndex())
	}
	return nil
}

func arePubkeys(list [][]byte) bool {
	return !slices.ContainsFunc(list, func(pubkey []byte) bool { return len(pubkey) != PubkeyLength })
}

func (w poolTxn) addOffered(pubkey []byte, index uint64, pool, terms uint32) {
	w.putKey(&fsmpb.Key{
		Pubkey:  pubkey,
		State:   fsmpb.KeyState_KEY_STATE_OFFERED,
		Ordinal: w.nextOrdinal(),
		Index:   index,
		Origin:  pool<<termsBits | terms,
	})
	w.addToPoolCount(pool, 1)
	w.markOfferedIndexesUsed(index)
}

func checkOfferedKeys(list []*fsmpb.FoundKey) *Refusal {
	for i, f := range list {
		if len(f.GetPubkey()) != PubkeyLength || f.GetIndex() < FirstOfferedIndex || f.GetIndex() > maxIndex ||
			len(f.GetStake().GetCredentials()) != rootLength {
			return refuseFoundKeyInvalid(i, len(f.GetPubkey()), f.GetIndex(), len(f.GetStake().GetTxHash()))
		}
	}
	return nil
}

// registerOffers adds back keys that the cluster has lost track of, for example through the restore
// of an older backup. Another party has their deposit data and may still pay for them. The search
// for existing deposits of the seed's keys may already have added such a key, without a pool. That
// key is now put into the command's pool.
func (w poolTxn) registerOffers(c *fsmpb.RegisterOffers) Result {
	pool, refusal := w.requirePool(c.GetPool())
	if refusal == nil && pool == nil {
		refusal = refusePoolNotExternal(DefaultPool)
	}
	refusal = cmp.Or(refusal, checkOfferedKeys(c.GetKeys()), w.checkTermsLimit(len(c.GetKeys())))
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	for _, f := range c.GetKeys() {
		k := w.key(f.GetPubkey())
		if k != nil && !IsUnplaced(k) {
			continue
		}
		// termsID cannot fail here, because checkTermsLimit has made sure that there is room for
		// one new ID per key.
		terms, _ := w.termsID(f.GetStake().GetCredentials(), f.GetStake().GetAmountGwei(), true)
		if k == nil {
			w.addOffered(f.GetPubkey(), f.GetIndex(), pool.GetId(), terms)
		}
		w.record(auditaction.KeyRegister, hexName(f.GetPubkey()), pool.GetName())
		if k == nil {
			continue
		}
		k = copyKey(k)
		w.enterPool(k, pool.GetId(), w.poolsThatCount(k))
		k.Origin = pool.GetId()<<termsBits | terms
		w.putKey(k)
		if k.GetRetiredReason() == "" && !bytes.Equal(k.GetAdopted().GetCredentials(), f.GetStake().GetCredentials()) {
			w.retireOffered(k, k.GetAdopted())
		}
	}
	if c.GetComplete() {
		o := w.mutableOffers()
		o.Unknown = false
		o.Confirmed = true
		w.record(auditaction.KeysRegistered, pool.GetName(),
			fmt.Sprintf("all deposit data is known; the next index is %d", nextOffer(w.meta)))
	}
	w.keys().endQuarantinesWithoutPod()
	return Result{}
}

// observeOffers records the first valid deposit of each key that another party pays for. If the
// deposit's withdrawal credentials differ from the recorded ones, the key is retired. An unknown
// key is added to the state.
func (w poolTxn) observeOffers(c *fsmpb.ObserveOffers) Result {
	if refusal := checkOfferedKeys(c.GetFound()); refusal != nil {
		return Result{Refusal: refusal}
	}
	var freed []*fsmpb.Key
	for _, f := range c.GetFound() {
		switch k := w.key(f.GetPubkey()); {
		case k == nil:
			w.adoptOffered(f)
		case !awaitsDeposit(k):
		case !bytes.Equal(f.GetStake().GetCredentials(), termsOf(w.txn, k.GetOrigin()).GetCredentials()):
			w.retireOffered(k, f.GetStake())
		default:
			freed = append(freed, w.acceptDeposit(copyKey(k), f.GetStake())...)
		}
	}
	if c.GetSearchedTo() > 0 {
		o := w.mutableOffers()
		o.SearchedTo = c.GetSearchedTo()
		o.SearchDone = c.GetSearchDone()
	}
	w.keys().free(freed)
	return Result{}
}

// adoptOffered adds an unknown key for which another party has made a deposit. The key goes into
// [NoPool], because the state does not show which named pool it belonged to.
//
// The cluster may have lost track of more such keys. It therefore refuses to create new batches of
// deposit data until an operator has registered all earlier ones.
func (w poolTxn) adoptOffered(f *fsmpb.FoundKey) {
	if !w.keys().adopt(f) {
		return
	}
	k := copyKey(w.key(f.GetPubkey()))
	setPool(k, unplacedPoolID)
	w.putKey(k)
	w.markOfferedIndexesUsed(f.GetIndex())
	w.mutableOffers().Unknown = true
}

// acceptDeposit records the deposit that another party has made for a key. The caller must pass the
// result to [keyTxn.free].
//
// The key becomes free only if the deposit is newer than this cluster's completed search for
// existing deposits of the seed's keys. An older deposit may have been seen by an earlier cluster
// whose state is now lost. That cluster may have given the key to a pod that still signs, so the
// key is quarantined. During an unconfirmed restore, [keyTxn.free] begins the quarantine instead.
func (w poolTxn) acceptDeposit(k *fsmpb.Key, stake *fsmpb.Stake) []*fsmpb.Key {
	k.Adopted = stake
	w.record(auditaction.KeyDepositFound, hexName(k.GetPubkey()), hexName(stake.GetTxHash()))
	retired := k.GetRetiredReason() != ""
	search := w.meta.GetSeedSearch()
	newerThanSearch := search.GetDone() && stake.GetBlockNumber() > search.GetBlockNumber()
	if !retired && (isRestoreOpen(w.meta) || newerThanSearch) {
		k.ProvenSecond = w.clusterSecond()
		k.ProvenWallMs = w.cmd.GetWallMs()
		k.State = fsmpb.KeyState_KEY_STATE_FREE
		w.putKey(k)
		return []*fsmpb.Key{copyKey(k)}
	}
	k.State = fsmpb.KeyState_KEY_STATE_RESTING
	k.Returned = retired
	k.RetiredReason = ""
	k.RetiredDetail = ""
	k.Fence = w.nextFence()
	w.putKey(k)
	w.addToPoolCount(PoolID(k), 0)
	return nil
}

// retireOffered retires a key because its first deposit has the wrong withdrawal credentials. The
// first deposit determines who can withdraw the stake, so the validator does not belong to the
// pool's owner.
func (w poolTxn) retireOffered(k *fsmpb.Key, stake *fsmpb.Stake) {
	k = copyKey(k)
	// Reset the state first. An operator may already have retired the key, and w.retire would then
	// skip it.
	k.State = fsmpb.KeyState_KEY_STATE_OFFERED
	k.Adopted = nil
	detail := fmt.Sprintf(
		"%sthe first deposit for offered key 0x%x has the withdrawal credentials 0x%x, in transaction 0x%x",
		FrontRun, k.GetPubkey(), stake.GetCredentials(), stake.GetTxHash())
	w.keys().retire(newRetirement(), k, RetiredForeign, detail)
}

// approveDeposit allows the leader to sign deposit data for a key, with the withdrawal credentials
// that are recorded for the key. For an imported key without a deposit, the first approval records
// the credentials, which in a named pool must be the pool's.
func (w poolTxn) approveDeposit(c *fsmpb.ApproveDeposit) Result {
	k := w.key(c.GetPubkey())
	t := termsOf(w.txn, k.GetOrigin())
	pool := w.view().PoolByID(PoolID(k))
	unsearchable := w.keys().firstDepositCheck() == fsmpb.DepositCheck_DEPOSIT_CHECK_UNSPECIFIED
	depositNotFound := lacksDeposit(k) && k.GetDepositCheck() != fsmpb.DepositCheck_DEPOSIT_CHECK_PENDING
	undeposited := k.GetImported() && k.GetValidatorStatus() == "" && k.GetRetiredReason() == "" &&
		(unsearchable || depositNotFound)
	switch disputed := w.restores().refuseDisputedOwner(k, c.GetCredentials()); {
	case k == nil:
		return Result{Refusal: refuseKeyUnknown(hexName(c.GetPubkey()))}
	case w.pq().isAfterIzar():
		return Result{Refusal: refuseIzarDeposit()}
	case disputed != nil:
		return Result{Refusal: disputed}
	case k.GetState() != fsmpb.KeyState_KEY_STATE_OFFERED && !undeposited, len(c.GetCredentials()) != rootLength:
		return Result{Refusal: refuseKeyNotOffered(hexName(c.GetPubkey()))}
	case t != nil && !bytes.Equal(t.GetCredentials(), c.GetCredentials()):
		return Result{Refusal: refuseCredentialsDiffer(hexName(c.GetPubkey()), t.GetCredentials(), c.GetCredentials())}
	case w.follows(poolsKeepTheirPromises) && w.view().OfferDiffers(k, pool):
		return Result{Refusal: refuseOfferedToOther(hexName(c.GetPubkey()), t.GetCredentials(), w.view().PoolOf(k))}
	case w.follows(depositDataPaysThePool) && pool != nil && !hasPoolCredentials(c.GetCredentials(), pool):
		return Result{Refusal: refuseImportedPaysOther(hexName(c.GetPubkey()), c.GetCredentials(), pool.GetName())}
	case t == nil:
		terms, refusal := w.termsOfPool(PoolID(k), c.GetCredentials(), c.GetAmountGwei())
		if refusal != nil {
			return Result{Refusal: refusal}
		}
		k = copyKey(k)
		k.Origin |= terms
		w.putKey(k)
	}
	w.record(auditaction.KeySignDeposit, hexName(k.GetPubkey()),
		fmt.Sprintf("%d gwei to 0x%x", c.GetAmountGwei(), c.GetCredentials()))
	return Result{}
}

func (c *invariantChecker) checkOffered(k *fsmpb.Key) {
	offered := k.GetState() == fsmpb.KeyState_KEY_STATE_OFFERED
	adoptedOrReserved := k.GetAdopted() != nil || k.GetReservedBy() != ""
	invalidOffer := offered &&
		(!IsOfferedIndex(k) || !c.view.TermsOf(k).GetExternal() || adoptedOrReserved)
	indexNeverOffered := IsOfferedIndex(k) && k.GetIndex() >= max(nextOffer(c.meta), c.meta.GetNextIndex())
	if invalidOffer || indexNeverOffered {
		c.failf("key %x is %v at index %d, the next offered one is %d",
			k.GetPubkey(), k.GetState(), k.GetIndex(), nextOffer(c.meta))
	}
}
