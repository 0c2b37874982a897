package fsm

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A restore grants, redirects and deletes nothing that the operator had taken back, unless she
// chooses to allow it.
//
// A restore cannot simply keep the discarded state's settings, because its purpose may be to undo
// an attacker's changes. So where the backup and the discarded state disagree, each field gets its
// safe value ([fsmpb.Side]), and the row is marked as disputed. The mark keeps what the operator
// needs in order to choose. It survives further restores, and ends when she applies the row again,
// in either version. A value of the discarded state is not disputed if the backup has a newer one
// (restore_ages.go).

// keepRevocations narrows the restored pools, clouds and tokens. It runs after the pools of the
// discarded state (old) were copied, and before the clouds get new generations.
func (w restoreTxn) keepRevocations(c *fsmpb.FinishRestore, backup *View, old *entryTxn) {
	order := w.compareAges(backup, old)
	w.markDisputeAgesUnknown(backup.Meta().GetRestore())
	w.storeEarlierChoice(backup)
	w.narrowPools(backup, old, order)
	later := old.restores().mayHaveSeen(backup)
	w.narrowClouds(old, order, later)
	w.markRevokedTokens(old, order, later)
	w.tokens().keepSuspensions(old)
	if !c.GetKeepRemovedKeks() {
		removed := slices.Concat(c.GetRemovedKeks(), old.meta.GetRestore().GetRemovedKeks(), backup.RemovedKEKs())
		w.mutableRestore().RemovedKeks = slices.Compact(slices.Sorted(slices.Values(removed)))
	}
}

// KeepsRevocations reports whether the cluster's feature level lets a restore keep what was taken
// back.
func (v *View) KeepsRevocations() bool { return restoresKeepRevocations.holdsIn(v.Meta()) }

// narrowPools compares each pool with the discarded state's pool of the same name. It does so even
// if the discarded state belongs to another cluster, because an operator may have applied her
// current configuration files to the new cluster.
func (w restoreTxn) narrowPools(backup *View, old *entryTxn, order ageComparison) {
	for _, p := range collectRows(w.view().Pools()) {
		p = copyPool(w.withoutRejectedRecipient(p))
		states := []*View{backup, old.view()}
		discardedAge := order.of(topicPool + p.GetName())
		switch was := w.withoutRejectedRecipient(poolByName(old.txn, p.GetName())); {
		case was == nil:
			states = []*View{backup}
		case poolByName(backup.txn, p.GetName()).GetDeleted() && discardedAge != ageLater:
			w.deletePoolAgain(p, discardedAge)
		case backup.Pool(p.GetName()) == nil:
			p.Disputed = was.GetDisputed() // keepPools has copied the pool.
		case discardedAge != ageOlder:
			narrowPool(p, was, discardedAge == ageUnknown || was.GetDisputed().GetUnordered())
		}
		mustInsert(w.txn, tablePools, p)
		w.takeKeysFromBarredPods(p, states)
	}
}

// deletePoolAgain handles a pool that is deleted in the backup, and that keepPools has treated as a
// new pool with the same name.
func (w restoreTxn) deletePoolAgain(p *fsmpb.Pool, discardedAge relativeAge) {
	p.Deleted = discardedAge == ageOlder
	for k := range w.view().Keys(nil) {
		if PoolID(k) == p.GetId() && k.GetRetiredReason() == "" {
			p.Deleted = false
		}
	}
	if !p.GetDeleted() {
		p.Disputed = &fsmpb.DisputedPool{
			Backup: p.GetSettings(), Discarded: p.GetSettings(), Deleted: true, Unordered: true,
		}
		p.Settings = proto.CloneOf(p.GetSettings())
		p.Settings.Namespaces = nil
	}
}

func narrowPool(p, was *fsmpb.Pool, unordered bool) {
	// If the discarded pool was already disputed, an earlier restore has computed its settings. The
	// operator's last choice is then stored in the dispute.
	chosen := cmp.Or(was.GetDisputed().GetDiscarded(), was.GetSettings())
	deleted := was.GetDeleted() || was.GetDisputed().GetDeleted()
	saved := p.GetSettings()
	original := cmp.Or(p.GetDisputed().GetBackup(), saved)
	if was.GetDisputed().GetUnordered() {
		chosen = mergeRivalVersions(original, chosen, was.GetDisputed().GetBackup())
	}
	if unordered && p.GetDisputed() != nil {
		chosen = mergeRivalVersions(original, chosen, p.GetDisputed().GetDiscarded())
		deleted = deleted || p.GetDisputed().GetDeleted()
	}
	p.Settings = narrowSettings(saved, chosen)
	if deleted {
		p.Settings.Namespaces = nil
	}
	narrowed := differIn(fsmpb.Side_SIDE_COMMON, saved.ProtoReflect(), p.GetSettings().ProtoReflect())
	redirected := differIn(fsmpb.Side_SIDE_NEITHER, saved.ProtoReflect(), chosen.ProtoReflect())
	if deleted || narrowed || redirected || p.GetDisputed() != nil {
		p.Disputed = &fsmpb.DisputedPool{Backup: original, Discarded: chosen, Deleted: deleted, Unordered: unordered}
	}
}

// mergeRivalVersions merges two versions of a pool's settings (a and b), either of which may be the
// latest. The result differs from the backup's version (saved) wherever a or b does.
func mergeRivalVersions(saved, a, b *fsmpb.PoolSettings) *fsmpb.PoolSettings {
	if proto.Equal(b, saved) {
		return a
	}
	s := narrowSettings(a, b)
	s.Bidding = commonBidding(a.GetBidding(), b.GetBidding())
	if bytes.Equal(a.GetFeeRecipient(), saved.GetFeeRecipient()) {
		s.FeeRecipient = b.GetFeeRecipient()
	}
	if bytes.Equal(a.GetWithdrawalAddress(), saved.GetWithdrawalAddress()) {
		s.WithdrawalAddress = b.GetWithdrawalAddress()
	}
	return s
}

// narrowSettings returns the backup's settings with the safe side of each field.
func narrowSettings(saved, chosen *fsmpb.PoolSettings) *fsmpb.PoolSettings {
	s := proto.CloneOf(saved)
	safe := s.ProtoReflect()
	other := chosen.ProtoReflect()
	for i := range safe.Descriptor().Fields().Len() {
		switch f := safe.Descriptor().Fields().Get(i); {
		case f.Name() == "namespaces":
			s.Namespaces = wildcardIntersection(s.GetNamespaces(), chosen.GetNamespaces())
		case sideOf(f) == fsmpb.Side_SIDE_COMMON:
			keepCommon(safe.Mutable(f).List(), other.Get(f).List())
		case sideOf(f) == fsmpb.Side_SIDE_STRICTER && other.Has(f):
			safe.Set(f, other.Get(f))
		}
	}
	return s
}

// keepCommon deletes the entries of a list that the other one lacks.
func keepCommon(list, other protoreflect.List) {
	kept := 0
	for i := range list.Len() {
		for j := range other.Len() {
			if list.Get(i).Equal(other.Get(j)) {
				list.Set(kept, list.Get(i))
				kept++
				break
			}
		}
	}
	list.Truncate(kept)
}

// takeKeysFromBarredPods keeps the restore's confirmation from giving keys back to pods of the
// remote signer in a namespace that the pool no longer allows. A pod that none of the states had
// released keeps its keys, just as it kept them when its namespace was removed from the pool.
func (w restoreTxn) takeKeysFromBarredPods(p *fsmpb.Pool, states []*View) {
	allocations := rows(w.txn, tableAllocations, indexOfPool, poolKey(p.GetId())...)
	for _, a := range collectRows(allocations) {
		pod := a.GetPod()
		released := slices.ContainsFunc(states, func(v *View) bool {
			was := v.Allocation(pod.GetNamespace(), pod.GetName())
			return !proto.Equal(was.GetPod(), pod) || was.GetProof() != nil
		})
		if !a.GetRemote() || !released || AllowsNamespace(p, pod.GetNamespace()) {
			continue
		}
		all := make(map[string]bool)
		for _, pubkey := range a.GetKeys() {
			all[string(pubkey)] = true
		}
		w.keys().free(w.pools().takeKeysFromPod(a, all))
	}
}

// WithdrawalAddressReverted reports whether a disputed pool has a different withdrawal address than
// it had before the restore.
func WithdrawalAddressReverted(p *fsmpb.Pool) bool {
	earlier := p.GetDisputed().GetDiscarded().GetWithdrawalAddress()
	return p.GetDisputed() != nil && !bytes.Equal(earlier, p.GetSettings().GetWithdrawalAddress())
}

// markRevokedTokens marks the tokens that the discarded state of this cluster no longer accepted.
// If that state is older than the backup, it lacks tokens that nobody has revoked, so only the
// revocations in its audit records count.
func (w restoreTxn) markRevokedTokens(old *entryTxn, order ageComparison, later bool) {
	if old.meta.GetClusterId() != w.meta.GetClusterId() {
		return
	}
	recorded := make(map[string]bool)
	for a := range old.view().Audit(0) {
		if actionOf(a) == auditaction.TokenRevoke {
			recorded[a.GetObject()] = true
		}
	}
	for _, t := range collectRows(w.view().Tokens("")) {
		topic := topicToken + t.GetId()
		if order.of(topic) == ageOlder {
			continue
		}
		was := old.view().Token(t.GetId())
		changed := later || order.onlyDiscarded[topic]
		deleted := was == nil && (changed || recorded[t.GetId()])
		if deleted || was.GetRevoked() || (was != nil && allowsOtherwise(t, was, changed)) {
			t = proto.CloneOf(t)
			t.Revoked = true
			mustInsert(w.txn, tableTokens, t)
		}
	}
}

// allowsOtherwise reports whether a token was bound to a cloud's user since the backup, or created
// again with other rights or an earlier expiry.
func allowsOtherwise(t, was *fsmpb.Token, later bool) bool {
	end := was.GetExpiresWallMs()
	outlives := end != 0 && (t.GetExpiresWallMs() == 0 || t.GetExpiresWallMs() > end)
	createdAgain := t.GetCreatedWallMs() != was.GetCreatedWallMs()
	return differIn(fsmpb.Side_SIDE_ALIKE, t.ProtoReflect(), was.ProtoReflect()) || (later && createdAgain && outlives)
}

// mayHaveSeen reports whether this state continues the backup's history, or has replaced a state
// that may have continued it.
func (w restoreTxn) mayHaveSeen(backup *View) bool {
	return w.continuesBackup(backup) || w.meta.GetRestore().GetReplacedCluster() == w.meta.GetClusterId()
}

// RemovedKEKs returns the IDs of the key-encryption keys whose removal a restore has undone. Until
// they are removed again, their holders can derive the root key, and with it the keys of backups
// and of browser sessions.
func (v *View) RemovedKEKs() []string { return v.Meta().GetRestore().GetRemovedKeks() }

// settleRemovedKEK takes a key-encryption key off the list of [View.RemovedKEKs] when it is removed
// again, or when an operator adds it on purpose.
func (w restoreTxn) settleRemovedKEK(c *fsmpb.UpdateKeyring) {
	settles := c.GetChange() == fsmpb.UpdateKeyring_CHANGE_REMOVE || c.GetChange() == fsmpb.UpdateKeyring_CHANGE_ADD
	i := slices.Index(w.meta.GetRestore().GetRemovedKeks(), strings.TrimSuffix(c.GetKey(), ByForce))
	if settles && i >= 0 {
		r := w.mutableRestore()
		r.RemovedKeks = slices.Delete(r.GetRemovedKeks(), i, i+1)
	}
}

// ByForce is appended to the ID in the field Key of an UpdateKeyring if the removal was forced.
const ByForce = " by force"
