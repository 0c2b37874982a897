package fsm

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/memdb"
)

// PoolLevel is the feature level of pools.
const PoolLevel = 5

// Names that no pool can have.
const (
	// DefaultPool has the keys for which no pool was named. Its settings are the servers' flags.
	DefaultPool = "default"
	// NoPool has adopted keys until an admin names their pool.
	NoPool = "(none)"
)

const (
	// MaxPools includes deleted ones.
	MaxPools = 10_000
	// MaxCopies is the most pods that serve one key of a shared pool.
	MaxCopies = 3

	// A key's origin has the ID of its pool above that of its terms.
	termsBits = 16
	maxTerms  = 1<<termsBits - 1
	unplaced  = 1<<termsBits - 1 // ID of NoPool
)

const (
	tablePools = "pools"
	tableTerms = "deposit_terms"

	indexName   = "name"   // pools by name, and terms by content
	indexHungry = "hungry" // shared pools with fewer keys than they are to have
	indexOfPool = "pool"   // allocations of named pools, and pods of shared ones
	// indexPlace has the keys that are unplaced or shared, by pool.
	indexPlace = "place"
)

func poolTable() *memdb.TableSchema {
	id := func(p *fsmpb.Pool) []byte { return poolKey(p.GetId()) }
	return table(tablePools, id, partial(indexName, nil, func(p *fsmpb.Pool) []byte { return []byte(p.GetName() + "\x00") }),
		partial(indexHungry, func(p *fsmpb.Pool) bool { return p.GetCounted() < uint64(p.GetSettings().GetSharedKeys()) }, id))
}

func termsTable() *memdb.TableSchema {
	return table(tableTerms, func(t *fsmpb.DepositTerms) []byte { return poolKey(t.GetId()) }, partial(indexName, nil, termsKey))
}

func termsKey(t *fsmpb.DepositTerms) []byte {
	return fmt.Appendf(nil, "%x %d %t ", t.GetCredentials(), t.GetAmountGwei(), t.GetExternal())
}

// poolKey is the prefix of a pool in indexes.
func poolKey(id uint32) []byte { return []byte{byte(id >> 8), byte(id)} } //nolint:gosec // IDs have 16 bits

func inPoolOrder(pool uint32, n uint64) []byte {
	return binary.BigEndian.AppendUint64(append(make([]byte, 0, 10), poolKey(pool)...), n)
}

func poolOrdinalKey(k *fsmpb.Key) []byte { return inPoolOrder(PoolID(k), uint64(k.GetOrdinal())) }

// PoolID returns the ID of a key's pool, 0 for [DefaultPool].
func PoolID(k *fsmpb.Key) uint32 { return k.GetOrigin() >> termsBits }

func setPool(k *fsmpb.Key, pool uint32) { k.Origin = pool<<termsBits | k.GetOrigin()&maxTerms }

// IsUnplaced reports whether an admin has yet to name the pool of an adopted key. It stays in quarantine until then. A retired
// one needs a pool too, which would otherwise pay again for a validator that has exited.
func IsUnplaced(k *fsmpb.Key) bool { return PoolID(k) == unplaced }

// firstWith returns the first row of an index with this prefix, nil if there is none.
func firstWith[T any](txn *memdb.Txn, table, index string, prefix []byte) (row T) {
	for row = range rows[T](txn, table, index, prefix...) {
		break
	}
	return row
}

// countWith counts the rows of an index with this prefix, up to a maximum.
func countWith(txn *memdb.Txn, table, index string, prefix []byte, most int) (n int) {
	must(txn.Prefix(table, index, prefix, func(any) bool { n++; return n < most }))
	return max(0, min(n, most))
}

func hasPools(txn *memdb.Txn) bool { return lowest[*fsmpb.Pool](txn, tablePools, indexID) != nil }

func poolByID(txn *memdb.Txn, id uint32) *fsmpb.Pool {
	return first[*fsmpb.Pool](txn, tablePools, poolKey(id))
}

// poolByName also returns a deleted pool.
func poolByName(txn *memdb.Txn, name string) *fsmpb.Pool {
	return firstWith[*fsmpb.Pool](txn, tablePools, indexName, []byte(name+"\x00"))
}

// Pool returns a named pool, nil if there is none.
func (v *View) Pool(name string) *fsmpb.Pool {
	if p := poolByName(v.txn, name); p != nil && !p.GetDeleted() {
		return p
	}
	return nil
}

// Pools iterates over the named pools by name.
func (v *View) Pools() iter.Seq[*fsmpb.Pool] {
	return func(yield func(*fsmpb.Pool) bool) {
		for p := range rows[*fsmpb.Pool](v.txn, tablePools, indexName) {
			if !p.GetDeleted() && !yield(p) {
				return
			}
		}
	}
}

// PoolByID returns the pool that a key, a request or an allocation names, nil for [DefaultPool] and [NoPool].
func (v *View) PoolByID(id uint32) *fsmpb.Pool {
	if id == 0 {
		return nil
	}
	return poolByID(v.txn, id)
}

// PoolName returns the name for an ID.
func (v *View) PoolName(id uint32) string {
	if id == unplaced {
		return NoPool
	}
	return cmp.Or(v.PoolByID(id).GetName(), DefaultPool)
}

// PoolOf returns the name of a key's pool.
func (v *View) PoolOf(k *fsmpb.Key) string { return v.PoolName(PoolID(k)) }

// TermsOf returns what the key's deposit must have, nil if the leader's settings decide.
func (v *View) TermsOf(k *fsmpb.Key) *fsmpb.DepositTerms { return termsOf(v.txn, k.GetOrigin()) }

func termsOf(txn *memdb.Txn, origin uint32) *fsmpb.DepositTerms {
	return first[*fsmpb.DepositTerms](txn, tableTerms, poolKey(origin&maxTerms))
}

// UnplacedKeys iterates over the keys for which [IsUnplaced] is true.
func (v *View) UnplacedKeys() iter.Seq[*fsmpb.Key] {
	return rows[*fsmpb.Key](v.txn, tableKeys, indexPlace, poolKey(unplaced)...)
}

// WatchPools returns changes of pools and their pods.
func (v *View) WatchPools() Changes { return v.watch(tablePools, tablePoolPods) }

// requirePool returns the pool that a command names, nil for the default one.
func (w *entryTxn) requirePool(name string) (*fsmpb.Pool, *Refusal) {
	if name == "" || name == DefaultPool || !w.atLevel(PoolLevel) {
		return nil, nil
	}
	if p := poolByName(w.txn, name); p != nil && !p.GetDeleted() {
		return p, nil
	}
	return nil, refusePoolUnknown(truncate(name))
}

// putPool creates or changes a pool. Its value is nil.
func (w *entryTxn) putPool(c *fsmpb.PutPool) Result {
	s, old := c.GetSettings(), poolByName(w.txn, c.GetName())
	if !isValidPool(c.GetName(), s) {
		return Result{Refusal: refusePoolInvalid(truncate(c.GetName()))}
	}
	if !old.GetDeleted() && proto.Equal(old.GetSettings(), s) {
		return Result{}
	}
	if no := w.storePool(c.GetName(), s); no != nil {
		return Result{Refusal: no}
	}
	w.record("pool.put", c.GetName(), truncate(fmt.Sprintf(
		"external=%t credentials=%x gwei=%d fee-recipient=%x gas-limit=%d max-keys=%d copies=%d keys=%d pause-on-slashing=%t namespaces=%s",
		s.GetExternal(), CredentialsOf(s), s.GetAmountGwei(), s.GetFeeRecipient(), s.GetGasLimit(), s.GetMaxKeys(), s.GetCopies(),
		s.GetSharedKeys(), s.GetPauseOnSlashing(), strings.Join(s.GetNamespaces(), ","))))
	return Result{}
}

func (w *entryTxn) storePool(name string, s *fsmpb.PoolSettings) *Refusal {
	old := poolByName(w.txn, name)
	n, err := w.txn.Len(tablePools, indexID)
	must(err)
	if old == nil && n >= MaxPools {
		return refuseTooManyPools(MaxPools)
	}
	terms, no := w.termsID(CredentialsOf(s), s.GetAmountGwei(), s.GetExternal())
	if no != nil {
		return no
	}
	id := cmp.Or(old.GetId(), uint32(n)+1) //nolint:gosec // at most MaxPools
	mustInsert(w.txn, tablePools, &fsmpb.Pool{Id: id, Name: name, Settings: s, Counted: old.GetCounted(), Terms: terms})
	w.touch(id)
	return nil
}

func isValidPool(name string, s *fsmpb.PoolSettings) bool {
	return name != "" && name != DefaultPool && name != NoPool && len(name) <= maxName && !strings.Contains(name, "\x00") &&
		len(s.GetNamespaces()) <= MaxTokenLimits && len(s.GetWithdrawalAddress()) == addressLength && s.GetAmountGwei() > 0 &&
		(len(s.GetFeeRecipient()) == 0 || len(s.GetFeeRecipient()) == addressLength) && s.GetCopies() <= MaxCopies &&
		(s.GetSharedKeys() == 0 || s.GetCopies() > 0 && !s.GetExternal())
}

// CredentialsOf returns the withdrawal credentials of a pool's new keys.
func CredentialsOf(s *fsmpb.PoolSettings) []byte {
	prefix := [rootLength - addressLength]byte{1}
	if s.GetCompounding() {
		prefix[0] = 2
	}
	return append(prefix[:], s.GetWithdrawalAddress()...)
}

// termsID stores terms unless they are known. If it does not refuse, it may have written.
func (w *entryTxn) termsID(credentials []byte, amountGwei uint64, external bool) (uint32, *Refusal) {
	t := &fsmpb.DepositTerms{Credentials: credentials, AmountGwei: amountGwei, External: external}
	if known := firstWith[*fsmpb.DepositTerms](w.txn, tableTerms, indexName, termsKey(t)); known != nil {
		return known.GetId(), nil
	}
	if no := w.checkRoomForTerms(1); no != nil {
		return 0, no
	}
	n, err := w.txn.Len(tableTerms, indexID)
	must(err)
	t.Id = uint32(n) + 1 //nolint:gosec // at most maxTerms
	mustInsert(w.txn, tableTerms, t)
	return t.GetId(), nil
}

func (w *entryTxn) checkRoomForTerms(more int) *Refusal {
	n, err := w.txn.Len(tableTerms, indexID)
	if must(err); n+more > maxTerms {
		return refuseTooManyTerms(maxTerms)
	}
	return nil
}

// deletePool marks a pool as deleted. Its value is nil.
func (w *entryTxn) deletePool(c *fsmpb.DeletePool) Result {
	p, no := w.requirePool(c.GetName())
	if p == nil {
		return Result{Refusal: cmp.Or(no, refusePoolInvalid(truncate(c.GetName())))}
	}
	keys, pods := 0, countWith(w.txn, tablePoolPods, indexOfPool, poolKey(p.GetId()), math.MaxInt)
	for k := range lowerBound[*fsmpb.Key](w.txn, tableKeys, nil) {
		if PoolID(k) == p.GetId() && k.GetState() != fsmpb.KeyState_KEY_STATE_RETIRED {
			keys++
		}
	}
	for r := range lowerBound[*fsmpb.Request](w.txn, tableRequests, nil) {
		if r.GetPool() == p.GetId() {
			pods++
		}
	}
	if keys+pods > 0 {
		return Result{Refusal: refusePoolInUse(p.GetName(), keys, pods)}
	}
	w.markDeleted(p)
	w.record("pool.delete", p.GetName(), "")
	return Result{}
}

func (w *entryTxn) markDeleted(p *fsmpb.Pool) {
	p = proto.CloneOf(p)
	p.Deleted, p.Settings.SharedKeys = true, 0
	mustInsert(w.txn, tablePools, p)
}

// count changes the number of keys that a pool ever had. A deleted pool returns with a key.
func (w *entryTxn) count(pool uint32, by int) {
	if p := poolByID(w.txn, pool); p != nil {
		mustInsert(w.txn, tablePools, &fsmpb.Pool{
			Id: pool, Name: p.GetName(), Settings: p.GetSettings(), Terms: p.GetTerms(),
			Counted: uint64(int64(p.GetCounted()) + int64(by)), //nolint:gosec // only what was added is subtracted
		})
	}
}

// room returns for how many more keys of a pool a deposit may be planned. If it is negative, so many planned ones must be dropped.
// Unplaced keys may be of any named pool, so the counts of all are in doubt.
func room(txn *memdb.Txn, pool uint32) int {
	if pool == 0 {
		return math.MaxInt
	}
	p := poolByID(txn, pool)
	switch s := p.GetSettings(); {
	case s.GetExternal(), firstWith[*fsmpb.Key](txn, tableKeys, indexPlace, poolKey(unplaced)) != nil:
		return -math.MaxInt
	case s.GetMaxKeys() > 0:
		return int(s.GetMaxKeys()) - int(p.GetCounted()) //nolint:gosec // keys are counted one by one
	}
	return math.MaxInt
}

// MayPayFor reports whether a deposit can be planned for one more key of the pool.
func (v *View) MayPayFor(pool uint32) bool { return room(v.txn, pool) > 0 }

// AllowsNamespace reports whether pods of a namespace may use a named pool.
func AllowsNamespace(p *fsmpb.Pool, namespace string) bool {
	return slices.Contains(p.GetSettings().GetNamespaces(), namespace) || slices.Contains(p.GetSettings().GetNamespaces(), "*")
}

// checkPoolOfRequest refuses a pod that may not use the pool, that has keys of another one, or that wants more of a shared one.
func (w *entryTxn) checkPoolOfRequest(c keyRequest, pool *fsmpb.Pool) *Refusal {
	p := c.GetPod()
	switch no := w.checkOnePool(p, c.pool); {
	case no != nil, pool == nil:
		return no
	case !AllowsNamespace(pool, p.GetNamespace()):
		return refusePoolNamespace(pool.GetName(), p.GetNamespace())
	case pool.GetSettings().GetCopies() > 0 && c.GetKeys() > size(ifOf(p.GetUid(), w.allocation(p)).GetKeys()):
		return refusePoolShared(pool.GetName())
	}
	return nil
}

// checkOnePool refuses a pod that holds or requests keys of another pool, or has joined one.
func (w *entryTxn) checkOnePool(p *fsmpb.Pod, pool uint32) *Refusal {
	v, has := &View{txn: w.txn}, pool
	if a := ifOf(p.GetUid(), w.allocation(p)); a != nil {
		has = a.GetPool()
	} else if r := ifOf(p.GetUid(), w.request(p)); r != nil {
		has = r.GetPool()
	} else if m := v.PoolPod(p); m != nil {
		has = m.GetPool()
	}
	if has != pool {
		return refusePoolDiffers(podName(p), v.PoolName(has))
	}
	return nil
}

// keepPools adds to a restored state the pools and the offered keys that the discarded state of the same cluster had beyond it.
// Such a pool has lost the keys that were imported or moved into it, so it does not keep its number of shared keys: it would pay for
// them.
func (w *entryTxn) keepPools(old *entryTxn) {
	for _, m := range gather(lowerBound[*fsmpb.PoolPod](w.txn, tablePoolPods, nil)) {
		mustDelete(w.txn, tablePoolPods, m)
	}
	if !w.atLevel(PoolLevel) {
		return
	}
	w.meta.Offers = &fsmpb.Offers{Used: w.meta.GetOffers().GetUsed(), Unknown: true}
	if mine := w.secret(SecretSeed); mine == nil || mine.GetFingerprint() != old.secret(SecretSeed).GetFingerprint() {
		return
	}
	w.meta.Offers.Used = max(w.meta.GetOffers().GetUsed(), old.meta.GetOffers().GetUsed())
	var deleted []string
	for p := range lowerBound[*fsmpb.Pool](old.txn, tablePools, nil) {
		s := proto.CloneOf(p.GetSettings())
		s.SharedKeys = 0
		// Beyond the limits a pool is lost like other changes.
		if poolByName(w.txn, p.GetName()) == nil && w.storePool(p.GetName(), s) == nil && p.GetDeleted() {
			deleted = append(deleted, p.GetName())
		}
	}
	for k := range lowerBound[*fsmpb.Key](old.txn, tableKeys, nil) {
		if IsOfferedIndex(k) {
			w.keepOffered(old, k)
		}
	}
	for _, name := range deleted {
		w.markDeleted(poolByName(w.txn, name))
	}
}

// keepOffered offers a key of the discarded state again, so that its deposit is judged again, unless it was retired: the deposit
// data of a key that another party owns must not be written again.
func (w *entryTxn) keepOffered(old *entryTxn, was *fsmpb.Key) {
	pool, t := poolByName(w.txn, poolByID(old.txn, PoolID(was)).GetName()), termsOf(old.txn, was.GetOrigin())
	if t != nil && (pool != nil || PoolID(was) == 0) && w.key(was.GetPubkey()) == nil {
		if terms, no := w.termsID(t.GetCredentials(), t.GetAmountGwei(), true); no == nil {
			w.addOffered(was.GetPubkey(), was.GetIndex(), pool.GetId(), terms)
		}
	}
	if k := copyKey(w.key(was.GetPubkey())); k.GetState() == fsmpb.KeyState_KEY_STATE_OFFERED && was.GetRetiredReason() != "" {
		k.Adopted = was.GetAdopted()
		w.retire(newRetirement(), k, was.GetRetiredReason(), was.GetRetiredDetail())
	}
}

// poolFieldsLevel is the feature level of the fields for pools in commands that are older.
func poolFieldsLevel(c *fsmpb.Command) uint32 {
	if cmp.Or(c.GetAllocate().GetPool(), c.GetAllocateToSigner().GetPool(), c.GetImportKeys().GetPool()) != "" ||
		c.GetAllocateToSigner().GetShrink() || len(c.GetCreateToken().GetToken().GetPools()) > 0 {
		return PoolLevel
	}
	return 0
}

// checkPools checks that every key, request and allocation is in one pool, that the cluster pays only by a key's record, and that it
// never pays for an offered key.
func (c *checker) checkPools() {
	txn, have := c.view.txn, map[uint32]uint64{}
	for k := range c.view.Keys(nil) {
		id, p, t, d := PoolID(k), c.view.PoolByID(PoolID(k)), c.view.TermsOf(k), c.view.Deposit(k.GetPubkey())
		retired := k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED
		if !retired {
			have[id]++
		}
		switch {
		case !retired && id != 0 && !IsUnplaced(k) && (p == nil || p.GetDeleted()), k.GetOrigin()&maxTerms != 0 && t == nil,
			k.GetState() == fsmpb.KeyState_KEY_STATE_GENERATED && k.GetOrigin() != 0:
			c.failf("key %x is %v with the origin %x", k.GetPubkey(), k.GetState(), k.GetOrigin())
		case d != nil && (t.GetExternal() || IsOfferedIndex(k) && k.GetIndex() >= c.meta.GetNextIndex()):
			c.failf("key %x was offered, and has a deposit of the cluster", k.GetPubkey())
		case t != nil && len(d.GetAttempts()) > 0 && !hasTerms(t, d.GetCredentials(), d.GetAmountGwei()):
			c.failf("key %x was paid for with %d gwei to %x, against its record", k.GetPubkey(), d.GetAmountGwei(), d.GetCredentials())
		case isUnpaid(d) && (d.GetPool() != id || room(txn, id) < 0):
			c.failf("a deposit for %x is planned for pool %d, which has room for %d", k.GetPubkey(), d.GetPool(), room(txn, id))
		case k.GetHolder() != nil && c.view.Allocation(k.GetHolder().GetNamespace(), k.GetHolder().GetName()).GetPool() != id,
			k.GetReservedBy() != "" && (&entryTxn{txn: txn}).requestOf(k).GetPool() != id:
			c.failf("key %x of pool %d is with a pod of another pool", k.GetPubkey(), id)
		}
		c.checkOffered(k)
		c.checkShared(k, p)
	}
	for p := range lowerBound[*fsmpb.Pool](txn, tablePools, nil) {
		if have[p.GetId()] > p.GetCounted() {
			c.failf("pool %s has %d keys, and counts %d", p.GetName(), have[p.GetId()], p.GetCounted())
		}
	}
}

func hasTerms(t *fsmpb.DepositTerms, credentials []byte, amountGwei uint64) bool {
	return bytes.Equal(t.GetCredentials(), credentials) && t.GetAmountGwei() == amountGwei
}
