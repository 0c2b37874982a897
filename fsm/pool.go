package fsm

import (
	"cmp"
	"encoding/binary"
	"iter"
	"math"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/internal/memdb"
)

// These names are reserved, so no named pool can have them.
const (
	// DefaultPool is the pool of keys that belong to no named pool. The servers' flags provide its
	// settings.
	DefaultPool = "default"
	// NoPool is a placeholder pool for adopted keys, which are keys of the seed whose deposit was
	// found on the chain. They stay in it until an admin chooses their real pool.
	NoPool = "(none)"
)

const (
	// MaxPools is the maximum number of pools, including deleted ones.
	MaxPools = 10_000
	// MaxCopies is the maximum number of pods that serve one key of a shared pool.
	MaxCopies = 3
	// MaxGroups is the maximum number of groups into which the pods of one shared pool can be
	// divided.
	MaxGroups = 32
	// MaxGraffiti is the length of a block's graffiti in bytes.
	MaxGraffiti = 32
	// MaxBuilders is the maximum number of a pool's builders, as in the keymanager API.
	MaxBuilders = 64
	// MaxBiddingBytes limits the encoded size of a pool's builders, because the list is sent to
	// each of the pool's pods every few seconds.
	MaxBiddingBytes = 16 << 10

	// A key's Origin field packs two IDs. The upper 16 bits are the ID of its pool. The lower 16
	// bits are the ID of its deposit terms (withdrawal credentials, amount and payer).
	termsBits = 16
	maxTerms  = 1<<termsBits - 1
	// unplacedPoolID is the pool ID of [NoPool].
	unplacedPoolID = 1<<termsBits - 1
)

const (
	// indexName exists in three tables. It orders pools by name, pods of shared pools by name, and
	// [fsmpb.DepositTerms] by withdrawal credentials and amount.
	indexName = "name"
	// indexShortOfKeys has the shared pools that have fewer keys than their settings ask for.
	indexShortOfKeys = "hungry"
	// indexOfPool orders rows by pool. Three tables have an index with this name: allocations (only
	// those in named pools), pods of shared pools, and validator exits that count toward a pool's
	// daily exit limit.
	indexOfPool = "pool"
	// indexSharedOrUnplaced has the keys that are shared or have no pool yet (see [IsUnplaced]),
	// ordered by pool.
	indexSharedOrUnplaced = "place"
)

// poolKey returns the prefix that the rows of a pool have in an index.
func poolKey(id uint32) []byte { return []byte{byte(id >> 8), byte(id)} } //nolint:gosec // IDs have 16 bits

func inPoolOrder(pool uint32, n uint64) []byte {
	return binary.BigEndian.AppendUint64(append(make([]byte, 0, 10), poolKey(pool)...), n)
}

func poolOrdinalKey(k *fsmpb.Key) []byte { return inPoolOrder(PoolID(k), uint64(k.GetOrdinal())) }

// PoolID returns the ID of a key's pool. The ID of [DefaultPool] is 0.
func PoolID(k *fsmpb.Key) uint32 { return k.GetOrigin() >> termsBits }

// originIn returns the Origin field for a key that is paid for with the pool's current deposit
// terms.
func originIn(p *fsmpb.Pool) uint32 { return p.GetId()<<termsBits | p.GetTerms() }

func setPool(k *fsmpb.Key, pool uint32) { k.Origin = pool<<termsBits | k.GetOrigin()&maxTerms }

// IsUnplaced reports whether a key is waiting for an admin to choose its pool. That happens when
// the cluster derives a key from its seed and finds that the key already has a deposit on the
// chain. The key stays in quarantine until it has a pool.
//
// Even a retired key needs a pool, because a pool's key limit counts all keys that the pool has
// ever had. If the key were left out, the pool would have room for one more, and the cluster would
// pay to replace a validator that has exited.
func IsUnplaced(k *fsmpb.Key) bool { return PoolID(k) == unplacedPoolID }

func hasPools(txn *memdb.Txn) bool { return lowestRow(txn, tablePools, indexID) != nil }

func poolByID(txn *memdb.Txn, id uint32) *fsmpb.Pool {
	return rowByID(txn, tablePools, poolKey(id))
}

// poolByName returns the pool with the name even if it is deleted, or nil if it never existed.
func poolByName(txn *memdb.Txn, name string) *fsmpb.Pool {
	return firstWithPrefix(txn, tablePools, indexName, []byte(name+"\x00"))
}

// Pool returns a named pool, or nil if there is none.
func (v *View) Pool(name string) *fsmpb.Pool {
	if p := poolByName(v.txn, name); p != nil && !p.GetDeleted() {
		return p
	}
	return nil
}

// Pools iterates over the named pools by name.
func (v *View) Pools() iter.Seq[*fsmpb.Pool] {
	return func(yield func(*fsmpb.Pool) bool) {
		for p := range rows(v.txn, tablePools, indexName) {
			if !p.GetDeleted() && !yield(p) {
				return
			}
		}
	}
}

// AllPools is [View.Pools] with the deleted pools.
func (v *View) AllPools() iter.Seq[*fsmpb.Pool] {
	return rows(v.txn, tablePools, indexName)
}

// PoolByID returns the pool with the ID. It returns nil for the IDs of [DefaultPool] and [NoPool].
func (v *View) PoolByID(id uint32) *fsmpb.Pool {
	if id == 0 {
		return nil
	}
	return poolByID(v.txn, id)
}

// PoolName returns the name for an ID.
func (v *View) PoolName(id uint32) string {
	if id == unplacedPoolID {
		return NoPool
	}
	return cmp.Or(v.PoolByID(id).GetName(), DefaultPool)
}

// PoolOf returns the name of a key's pool.
func (v *View) PoolOf(k *fsmpb.Key) string { return v.PoolName(PoolID(k)) }

// UnplacedKeys iterates over the keys that are waiting for an admin to choose their pool (see
// [IsUnplaced]).
func (v *View) UnplacedKeys() iter.Seq[*fsmpb.Key] {
	return rows(v.txn, tableKeys, indexSharedOrUnplaced, poolKey(unplacedPoolID)...)
}

// requirePool returns the pool that a command names, or refuses an unknown name. It returns nil for
// the default pool.
func (w poolTxn) requirePool(name string) (*fsmpb.Pool, *Refusal) {
	if name == "" || name == DefaultPool || !w.follows(poolsExist) {
		return nil, nil
	}
	if p := poolByName(w.txn, name); p != nil && !p.GetDeleted() {
		return p, nil
	}
	return nil, refusePoolUnknown(truncate(name))
}

// addToPoolCount adjusts the number of keys that a pool has ever had. It also undeletes the pool if
// it is marked as deleted.
func (w poolTxn) addToPoolCount(pool uint32, by int) {
	if p := poolByID(w.txn, pool); p != nil {
		p = copyPool(p)
		p.Counted = uint64(int64(p.GetCounted()) + int64(by)) //nolint:gosec // only what was added is subtracted
		p.Deleted = false
		mustInsert(w.txn, tablePools, p)
	}
}

// remainingDeposits returns how many more deposits may be planned for a pool. A negative result
// means that planned deposits must be dropped. While any key has no pool yet (see [IsUnplaced]), no
// named pool may plan a deposit, because that key could belong to any of them.
func remainingDeposits(txn *memdb.Txn, pool uint32) int {
	if (&View{txn: txn}).IsAfterIzar() {
		return -math.MaxInt
	}
	if pool == 0 {
		return math.MaxInt
	}
	if firstWithPrefix(txn, tableKeys, indexSharedOrUnplaced, poolKey(unplacedPoolID)) != nil {
		return -math.MaxInt
	}
	return allowedDeposits(poolByID(txn, pool))
}

// allowedDeposits returns how many more deposits the settings of a named pool allow.
func allowedDeposits(p *fsmpb.Pool) int {
	switch s := p.GetSettings(); {
	case s.GetExternal():
		return -math.MaxInt
	case s.GetMaxKeys() > 0:
		return int(s.GetMaxKeys()) - int(p.GetCounted()) //nolint:gosec // keys are counted one by one
	}
	return math.MaxInt
}

// MayPayFor reports whether a deposit can be planned for one more key of the pool.
func (v *View) MayPayFor(pool uint32) bool { return remainingDeposits(v.txn, pool) > 0 }

// AllowsNamespace reports whether pods of a namespace may use a named pool.
func AllowsNamespace(p *fsmpb.Pool, namespace string) bool {
	allowed := p.GetSettings().GetNamespaces()
	return slices.Contains(allowed, namespace) || slices.Contains(allowed, "*")
}

// checkPoolOfRequest checks a pod's request for keys against the rules of the pool. The pod's
// namespace must be allowed in the pool, and the pod must have no keys of another pool. If the pool
// is shared, the pod cannot request more keys than it already holds. If the pool bans keystores,
// the pod must use the remote signer.
func (w poolTxn) checkPoolOfRequest(c keyRequest, pool *fsmpb.Pool) *Refusal {
	p := c.GetPod()
	shared := pool.GetSettings().GetCopies() > 0
	switch refusal := w.checkOnePool(p, c.pool); {
	case refusal != nil, pool == nil:
		return refusal
	case !AllowsNamespace(pool, p.GetNamespace()):
		return refusePoolNamespace(pool.GetName(), p.GetNamespace())
	case shared && c.GetKeys() > count32(filterByUID(p.GetUid(), w.allocation(p)).GetKeys()):
		return refusePoolShared(pool.GetName())
	case !c.remote:
		return refuseKeystoresOf(pool)
	}
	return nil
}

// checkOnePool refuses a pod that holds or requests keys of another pool, or has joined another
// pool.
func (w poolTxn) checkOnePool(p *fsmpb.Pod, pool uint32) *Refusal {
	v := w.view()
	currentPool := pool
	if a := filterByUID(p.GetUid(), w.allocation(p)); a != nil {
		currentPool = a.GetPool()
	} else if r := filterByUID(p.GetUid(), w.request(p)); r != nil {
		currentPool = r.GetPool()
	} else if m := v.PoolPod(p); m != nil {
		currentPool = m.GetPool()
	}
	if currentPool != pool {
		return refusePoolDiffers(p.FullName(), v.PoolName(currentPool))
	}
	return nil
}
