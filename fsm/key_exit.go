package fsm

import (
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/internal/memdb"
	"github.com/keysteward/keysteward/fsm/signerreason"
)

// The daily limit of exits bounds the damage that a stolen or misused credential can do. A
// validator counts toward the limit of its pool for 24 hours of cluster time after the cluster
// first signs or requests its exit. Further exits of the same validator do not count during that
// time, so a retry is always safe.

// MaxExits is the maximum number of exits in one command.
const MaxExits = 1000

// ExitAction is the action in the audit record of a voluntary exit.
const ExitAction = auditaction.KeyExitName

// ExitLimit means that a pool has reached its daily limit of exits.
const ExitLimit = Code(signerreason.ExitLimit)

// DailyExitLimit says how many validators of each pool may exit within 24 hours.
type DailyExitLimit struct {
	// Most is the number of validators. 0 means no limit.
	Most uint32
	// ExemptsAdmins means that the exits of admins are neither limited nor counted.
	ExemptsAdmins bool
}

// ExitLimitFor returns the part of a limit that applies to a caller. Below [DefaultsLevel] the
// state does not tell the exits of admins from the others, so they all count against a caller that
// is no admin.
func (v *View) ExitLimitFor(limit DailyExitLimit, caller *fsmpb.Caller) DailyExitLimit {
	if limit.ExemptsAdmins && caller.GetRole() == "admin" {
		return DailyExitLimit{}
	}
	return v.enforceable(limit)
}

func (v *View) enforceable(limit DailyExitLimit) DailyExitLimit {
	limit.ExemptsAdmins = limit.ExemptsAdmins && exitsOfAdminsCountApart.holdsIn(v.Meta())
	return limit
}

const (
	// indexByNonAdmins has the exits that count toward a limit that exempts admins, by pool.
	indexByNonAdmins = "by_non_admins"
)

// ExitsToday returns for how many validators of a pool any caller had an exit within 24 hours.
func (v *View) ExitsToday(pool uint32) int { return exitsToday(v.txn, pool, DailyExitLimit{}) }

// ExitsToward returns how many validators of a pool count toward a limit.
func (v *View) ExitsToward(limit DailyExitLimit, pool uint32) int {
	return exitsToday(v.txn, pool, v.enforceable(limit))
}

func exitsToday(txn *memdb.Txn, pool uint32, limit DailyExitLimit) int {
	if limit.ExemptsAdmins {
		return countWithPrefix(txn, tableCountedExits, indexByNonAdmins, poolKey(pool))
	}
	return countWithPrefix(txn, tableCountedExits, indexOfPool, poolKey(pool))
}

// IsExitAllowed reports whether a key has an exit already, so that another one passes the limit
// without being counted. An exit that an admin had only signed is not enough for other callers:
// protocols have all their exits signed in advance, and that must not lift the limit.
func (v *View) IsExitAllowed(limit DailyExitLimit, pubkey []byte) bool {
	counted := rowByID(v.txn, tableCountedExits, pubkey)
	if limit.ExemptsAdmins {
		return counted.GetByNonAdmin() || v.SubmittedExit(pubkey) != nil
	}
	return counted != nil
}

// ExitCommands returns the commands that must be applied before exits are signed. Normally that is
// one AllowExits command, which enforces the limit and writes the audit records. The limit comes
// from [View.ExitLimitFor].
//
// If the feature level is too low for AllowExits, the commands only write audit records. But if a
// daily limit is set, the result is AllowExits even then, so that the exits are refused instead of
// bypassing the limit.
func (v *View) ExitCommands(exits []*fsmpb.AllowExits_Exit, limit DailyExitLimit) []*fsmpb.Command {
	c := &fsmpb.AllowExits{Exits: exits, MaxPerDay: limit.Most, WithoutAdmins: limit.ExemptsAdmins}
	if exitsAreLimited.holdsIn(v.Meta()) || limit.Most > 0 {
		return []*fsmpb.Command{fsmpb.NewCommand(c)}
	}
	return recordsOfExits(c)
}

// allowExits counts voluntary exits toward the daily limit and writes their audit records, before
// the caller receives or submits the exits.
func (w keyTxn) allowExits(c *fsmpb.AllowExits) Result {
	if n := len(c.GetExits()); n == 0 || n > MaxExits {
		return Result{Refusal: refuseExitsInvalid(n, MaxExits)}
	}
	if refusal := w.pq().refuseAfterIzar(refuseIzarExit); refusal != nil {
		return Result{Refusal: refusal}
	}
	for _, pubkey := range exitingKeys(c) {
		if IsErased(w.key(pubkey)) {
			return Result{Refusal: refuseKeyErased(hexName(pubkey))}
		}
	}
	limit := DailyExitLimit{Most: c.GetMaxPerDay(), ExemptsAdmins: c.GetWithoutAdmins()}
	if refusal := w.countExits(exitingKeys(c), limit); refusal != nil {
		return Result{Refusal: refusal}
	}
	for _, exit := range c.GetExits() {
		w.recordKey(auditaction.KeyExit, exit.GetPubkey(), exit.GetDetail())
		if exit.GetSubmit() {
			w.addSubmittedExit(exit)
		}
	}
	return Result{}
}

func exitingKeys(c *fsmpb.AllowExits) [][]byte {
	pubkeys := make([][]byte, len(c.GetExits()))
	for i, exit := range c.GetExits() {
		pubkeys[i] = exit.GetPubkey()
	}
	return pubkeys
}

func exitsSubject(c *fsmpb.AllowExits) auditSubject {
	return auditSubject{auditaction.KeyExit, hexNames(exitingKeys(c))}
}

// EndsValidator reports whether a stake change ends the key's validator. An exit does, and so does
// a consolidation into another validator.
func EndsValidator(op *fsmpb.StakeOperation) bool {
	consolidates := op.GetKind() == fsmpb.StakeOperation_KIND_CONSOLIDATION
	merges := consolidates && string(op.GetTarget()) != string(op.GetPubkey())
	return merges || op.GetKind() == fsmpb.StakeOperation_KIND_EXIT
}

// recordUnorderedExit notes when the chain first shows the end of a validator in use, unless the
// cluster has ordered that. An exit that was signed more than a day ago is no order: its file may
// have leaked.
func (w keyTxn) recordUnorderedExit(old, k *fsmpb.Key) {
	// An idle key that no beacon node has shown yet may have exited long ago.
	wasRunning := old.GetValidatorStatus() != "" || k.GetHolder() != nil ||
		k.GetState() == fsmpb.KeyState_KEY_STATE_SHARED
	begins := wasRunning && !HasExitEpoch(old) && HasExitEpoch(k)
	isInUse := k.GetRetiredReason() == "" && !IsQuarantinedSinceImport(k)
	if !begins || !isInUse || isSlashedAndInUse(k) || !w.follows(unorderedExitsAreRecorded) {
		return
	}
	view, pubkey := w.view(), k.GetPubkey()
	isOrdered := view.SubmittedExit(pubkey) != nil || rowByID(w.txn, tableCountedExits, pubkey) != nil ||
		(len(PQRequestOnChain(view.PQValidator(pubkey)).GetTarget()) > 0 && HasExited(k))
	for s := range view.StakeChangesOf(pubkey) {
		isOrdered = isOrdered || (EndsValidator(s.GetOperation()) && s.GetState() != fsmpb.StakeChange_STATE_FAILED)
	}
	if !isOrdered {
		w.recordKey(auditaction.KeyUnorderedExit, pubkey, k.GetValidatorStatus())
	}
}

// countExits adds the validators to the daily count of their pools, unless they are already
// counted. If that would exceed the limit of any pool, it refuses and writes nothing.
func (w keyTxn) countExits(pubkeys [][]byte, limit DailyExitLimit) *Refusal {
	view := w.view()
	var uncounted []*fsmpb.Key
	seen := make(map[string]bool)
	added := make(map[uint32]int)
	for _, pubkey := range pubkeys {
		k := w.key(pubkey)
		if k == nil {
			return refuseKeyUnknown(hexName(pubkey))
		}
		if seen[string(pubkey)] || view.IsExitAllowed(limit, pubkey) {
			continue
		}
		seen[string(pubkey)] = true
		uncounted = append(uncounted, k)
		added[PoolID(k)]++
	}
	// The loop ranges over the keys and not over the map, so that every node checks the pools in
	// the same order.
	for _, k := range uncounted {
		pool := PoolID(k)
		if limit.Most == 0 || added[pool] == 0 {
			continue
		}
		if counted := exitsToday(w.txn, pool, limit); counted+added[pool] > int(limit.Most) {
			if limit.ExemptsAdmins {
				return refuseExitLimitOfOthers(view.PoolName(pool), counted, added[pool], limit.Most)
			}
			return refuseExitLimit(view.PoolName(pool), counted, added[pool], limit.Most)
		}
		delete(added, pool)
	}
	until := w.meta.GetClusterTimeMs() + DayMS
	for _, k := range uncounted {
		mustInsert(w.txn, tableCountedExits, &fsmpb.CountedExit{
			Pubkey: k.GetPubkey(), Pool: PoolID(k), UntilMs: until, ByNonAdmin: limit.ExemptsAdmins,
		})
	}
	return nil
}

// expireCountedExits deletes the exits that are a day old.
func (w keyTxn) expireCountedExits() {
	for {
		oldest := lowestRow(w.txn, tableCountedExits, indexOrder)
		if oldest == nil || oldest.GetUntilMs() > w.meta.GetClusterTimeMs() {
			return
		}
		mustDelete(w.txn, tableCountedExits, oldest)
	}
}

// keepCountedExits runs during a restore. It copies the exits that count toward the daily limit
// from the discarded state, so that the restore does not reset the limit. Each exit keeps the
// remainder of its 24 hours.
func (w keyTxn) keepCountedExits(old *entryTxn) {
	for exit := range rowsFrom(old.txn, tableCountedExits, nil) {
		pool, exists := w.restores().samePool(old, exit.GetPool())
		if !exists {
			continue
		}
		remaining := exit.GetUntilMs() - old.meta.GetClusterTimeMs()
		mustInsert(w.txn, tableCountedExits, &fsmpb.CountedExit{
			Pubkey: exit.GetPubkey(), Pool: pool, UntilMs: w.meta.GetClusterTimeMs() + remaining,
			ByNonAdmin: exit.GetByNonAdmin(),
		})
	}
}

func (c *invariantChecker) checkCountedExits() {
	now := c.meta.GetClusterTimeMs()
	for exit := range rowsFrom(c.view.txn, tableCountedExits, nil) {
		if exit.GetUntilMs() <= now || exit.GetUntilMs() > now+DayMS {
			c.failf("the exit of key %x counts until %d ms, and it is %d", exit.GetPubkey(), exit.GetUntilMs(), now)
		}
	}
}
