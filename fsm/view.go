package fsm

import (
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/internal/memdb"
)

// View is an immutable snapshot of the state at one applied index. It is cheap to create and safe
// for concurrent use. Callers must not modify the rows that it returns.
type View struct {
	txn  *memdb.Txn
	from *store
	// meta is set only by [entryTxn.viewWithMeta].
	meta *fsmpb.Meta
}

// View returns a snapshot of the current state.
func (m *StateMachine) View() *View { return m.store.Load().view() }

func (s *store) view() *View { return &View{txn: s.db.Txn(false), from: s} }

// Meta returns the cluster-wide values of the state, such as its counters, cluster time and feature
// level.
func (v *View) Meta() *fsmpb.Meta {
	if v.meta != nil {
		return v.meta
	}
	return rowByID(v.txn, tableMeta, []byte{0})
}

// Key returns the key with the public key (48 bytes), or nil if it is unknown.
func (v *View) Key(pubkey []byte) *fsmpb.Key { return rowByID(v.txn, tableKeys, pubkey) }

// Keys iterates over the keys in the order of their public keys, starting at from.
func (v *View) Keys(from []byte) iter.Seq[*fsmpb.Key] {
	return rowsFrom(v.txn, tableKeys, from)
}

// Allocation returns the allocation of the pod name, or nil if there is none.
func (v *View) Allocation(namespace, name string) *fsmpb.Allocation {
	return rowByID(v.txn, tableAllocations, podKey(namespace, name))
}

// Allocations iterates over all allocations by namespace and name.
func (v *View) Allocations() iter.Seq[*fsmpb.Allocation] {
	return rowsFrom(v.txn, tableAllocations, nil)
}

// Request returns the pending request of the pod name, or nil if there is none.
func (v *View) Request(namespace, name string) *fsmpb.Request {
	return rowByID(v.txn, tableRequests, podKey(namespace, name))
}

// Requests iterates over all pending requests, by namespace and name.
func (v *View) Requests() iter.Seq[*fsmpb.Request] {
	return rowsFrom(v.txn, tableRequests, nil)
}

// Shortfall returns how many keys must be generated for pending requests and shared pools.
func (v *View) Shortfall() (n int) {
	for _, pool := range poolsNeedingKeys(v.txn) {
		n += v.shortfallOf(pool)
	}
	return n
}

// NeedsDeposit reports whether a request waits for a deposit that is not signed yet.
func (v *View) NeedsDeposit(r *fsmpb.Request) bool {
	return (isUnfilled(r) && v.shortfallOf(r.GetPool()) > 0) || v.reservesUnsigned(r)
}

func (v *View) reservesUnsigned(r *fsmpb.Request) bool {
	return slices.ContainsFunc(r.GetReserved(), func(pubkey []byte) bool { return isPlanned(v.Deposit(pubkey)) })
}

func (v *View) shortfallOf(pool uint32) int {
	lacking := unreservedDemand(v.txn, pool)
	lacking -= coveringKeys(v.txn, v.Meta(), pool, lacking)
	return max(0, min(max(lacking, sharedKeyShortfall(v.PoolByID(pool))), remainingDeposits(v.txn, pool)))
}

// Deposit returns the deposit for the public key, or nil if there is none.
func (v *View) Deposit(pubkey []byte) *fsmpb.Deposit {
	return rowByID(v.txn, tableDeposits, pubkey)
}

// Deposits iterates over the deposits in the order of their public keys, starting at from.
func (v *View) Deposits(from []byte) iter.Seq[*fsmpb.Deposit] {
	return rowsFrom(v.txn, tableDeposits, from)
}

// DepositsIn iterates over the deposits in one state, oldest first. It yields nothing for finalized
// deposits, because they are not indexed by state.
func (v *View) DepositsIn(state fsmpb.DepositState) iter.Seq[*fsmpb.Deposit] {
	return rows(v.txn, tableDeposits, indexState, stateKey(state)...)
}

// ToSign iterates over the planned deposits that may be signed, in signing order. Pools are served
// round-robin, continuing after the pool that got the last deposit. Within a pool, deposits for
// requests come before deposits for spare keys, and older deposits come first.
func (v *View) ToSign() iter.Seq[*fsmpb.Deposit] {
	return func(yield func(*fsmpb.Deposit) bool) {
		named := hasPools(v.txn)
		w := &entryTxn{txn: v.txn}
		byPool := map[uint32][]*fsmpb.Deposit{}
		spare := []*fsmpb.Deposit{}
		for d := range v.DepositsIn(fsmpb.DepositState_DEPOSIT_STATE_PLANNED) {
			switch k := v.Key(d.GetPubkey()); {
			case k.GetReservedBy() == "" && !w.deposits().maySign(d):
			case k.GetReservedBy() == "" && PoolID(k) == 0:
				spare = append(spare, d)
			case named:
				byPool[PoolID(k)] = append(byPool[PoolID(k)], d)
			case !yield(d):
				return
			}
		}
		byPool[0] = append(byPool[0], spare...)
		pools := slices.Sorted(maps.Keys(byPool))
		after, _ := slices.BinarySearch(pools, v.lastPaidPool()+1)
		pools = slices.Concat(pools[after:], pools[:after])
		for turn := 0; len(pools) > 0; turn++ {
			pools = slices.DeleteFunc(pools, func(pool uint32) bool { return turn >= len(byPool[pool]) })
			for _, pool := range pools {
				if !yield(byPool[pool][turn]) {
					return
				}
			}
		}
	}
}

// lastPaidPool returns the pool that was served last in the round-robin of [View.ToSign]. It takes
// the pool from the deposit with the highest nonce among those that are signed but not finalized.
func (v *View) lastPaidPool() uint32 {
	var last *fsmpb.Deposit
	for _, state := range []fsmpb.DepositState{
		fsmpb.DepositState_DEPOSIT_STATE_SIGNED, fsmpb.DepositState_DEPOSIT_STATE_SENT,
		fsmpb.DepositState_DEPOSIT_STATE_MINED,
	} {
		for d := range v.DepositsIn(state) {
			if last == nil || d.GetAttempts()[0].GetNonce() > last.GetAttempts()[0].GetNonce() {
				last = d
			}
		}
	}
	return PoolID(v.Key(last.GetPubkey()))
}

// DepositStatus returns the reason why deposits are waiting. Its code is empty if they are not
// waiting.
func (v *View) DepositStatus() *fsmpb.DepositStatus {
	return rowByID(v.txn, tableStatus, []byte{0})
}

// Account returns a funding account by its address (20 bytes), or nil if it is unknown.
func (v *View) Account(chainID uint64, address []byte) *fsmpb.Account {
	return rowByID(v.txn, tableAccounts, accountKey(chainID, address))
}

// Accounts iterates over all funding accounts.
func (v *View) Accounts() iter.Seq[*fsmpb.Account] {
	return rowsFrom(v.txn, tableAccounts, nil)
}

// Member returns the member with the node ID, or nil if there is none.
func (v *View) Member(nodeID string) *fsmpb.Member {
	return rowByID(v.txn, tableMembers, []byte(nodeID))
}

// Members iterates over all members by node ID.
func (v *View) Members() iter.Seq[*fsmpb.Member] {
	return rowsFrom(v.txn, tableMembers, nil)
}

// Secret returns an encrypted secret by its name, or nil if there is none.
func (v *View) Secret(name string) *fsmpb.Secret {
	return rowByID(v.txn, tableSecrets, []byte(name))
}

// Audit iterates over the audit records that the state keeps, starting at the sequence number from.
func (v *View) Audit(from uint64) iter.Seq[*fsmpb.Audit] {
	return slices.Values(auditLogOf(v.txn).recordsFrom(from))
}

// Changes watches a set of tables or rows for changes made after a [View] was taken. It may also
// report unrelated changes.
type Changes struct {
	chans []<-chan struct{}
}

// WatchPod watches the allocation and the request of a pod name.
func (v *View) WatchPod(namespace, name string) Changes {
	c := Changes{chans: []<-chan struct{}{v.from.replaced}}
	for _, table := range []string{tableAllocations.name, tableRequests.name} {
		ch, err := v.txn.WatchRow(table, podKey(namespace, name))
		if err != nil {
			panic(fmt.Sprintf("watch %s: %v", table, err))
		}
		c.chans = append(c.chans, ch)
	}
	return c
}

// WatchWaiting watches everything that affects a pod that is waiting for keys: its allocation, its
// request, the deposit status, the seed and the pauses.
func (v *View) WatchWaiting(namespace, name string) Changes {
	c := v.watch(tableStatus, tableSecrets, tablePauses)
	c.chans = append(c.chans, v.WatchPod(namespace, name).chans...)
	return c
}

// WatchWork watches the tables that the deposit controller depends on: requests, deposits, stake
// changes, keys, secrets and pools.
func (v *View) WatchWork() Changes {
	return v.watch(tableRequests, tableDeposits, tableStakeChanges, tableKeys, tableSecrets, tablePools)
}

// WatchKeys watches the keys.
func (v *View) WatchKeys() Changes { return v.watch(tableKeys) }

// WatchHolders watches the allocations and the requests.
func (v *View) WatchHolders() Changes { return v.watch(tableAllocations, tableRequests) }

// WatchSigner watches the tables that determine which secret keys the remote signer needs.
func (v *View) WatchSigner() Changes {
	if hasPools(v.txn) {
		return v.watch(tableAllocations, tableSecrets, tablePools, tablePoolPods, tableErasures, tableKeys)
	}
	return v.watch(tableAllocations, tableSecrets, tablePools, tablePoolPods, tableErasures)
}

// WatchSecrets watches the keyring and the seed.
func (v *View) WatchSecrets() Changes { return v.watch(tableSecrets) }

// WatchReplaced watches for a replacement of the whole state by a restored backup or by another
// member's snapshot.
func (v *View) WatchReplaced() Changes { return Changes{chans: []<-chan struct{}{v.from.replaced}} }

func (v *View) watch(watched ...anyTable) Changes {
	c := Changes{chans: []<-chan struct{}{v.from.replaced}}
	for _, t := range watched {
		ch, err := v.txn.Watch(t.describe().name)
		must(err)
		c.chans = append(c.chans, ch)
	}
	return c
}

// Wait blocks until a watched table or row has changed, or until done is closed. It reports whether
// something changed.
func (c Changes) Wait(done <-chan struct{}) bool {
	cases := make([]reflect.SelectCase, 0, len(c.chans)+1)
	for _, ch := range append(c.chans[:len(c.chans):len(c.chans)], done) {
		cases = append(cases, reflect.SelectCase{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(ch)})
	}
	chosen, _, _ := reflect.Select(cases)
	return chosen < len(c.chans)
}

// Happened reports without waiting whether there was a change.
func (c Changes) Happened() bool {
	return slices.ContainsFunc(c.chans, func(ch <-chan struct{}) bool {
		select {
		case <-ch:
			return true
		default:
			return false
		}
	})
}

// IsEmpty reports whether the cluster has no seed, keys, pools or records of logical clouds.
func (v *View) IsEmpty() bool {
	for range v.Pools() {
		return false
	}
	return v.Secret(SecretSeed) == nil && lowestRow(v.txn, tableKeys, indexID) == nil &&
		lowestRow(v.txn, tableObjects, indexID) == nil
}
