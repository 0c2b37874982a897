package fsm

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// KeyRecords is what the audit log says about one key.
type KeyRecords struct {
	// Records are in the order of the log.
	Records []*fsmpb.Audit
	// Unlisted is the newest record that granted or freed keys without listing them, as records did
	// before [HistoryLevel]. It is nil if no such record can concern this key. Up to that record,
	// the history may lack some of the key's holders and their records.
	Unlisted *fsmpb.Audit
}

// RecordsOfKey returns the audit records that name or list the key, the records of each pod while
// that pod held the key, and the records of restores and of pauses that covered the key.
//
// It reads the log backward from the key's current holder and pool. It therefore also finds a pod
// whose grant record has been dropped from the log, or does not list its keys.
func (v *View) RecordsOfKey(k *fsmpb.Key) KeyRecords {
	s := keyHistorySearch{key: k, name: hexName(k.GetPubkey()), pool: v.PoolOf(k), log: auditLogOf(v.txn)}
	if h := k.GetHolder(); h != nil {
		s.holder = recordedPod{name: h.FullName(), uid: h.GetUid()}
	}
	for _, a := range slices.Backward(s.log.records) {
		if s.visit(UnfoldFor(a, k)) {
			s.Records = append(s.Records, a)
		}
	}
	slices.SortFunc(s.Records, func(a, b *fsmpb.Audit) int { return cmp.Compare(a.GetSeq(), b.GetSeq()) })
	s.Records = slices.Compact(s.Records)
	s.dropBeforeArrival()
	return s.KeyRecords
}

// recordedPod is a pod as records name it. The zero value stands for no pod.
type recordedPod struct{ name, uid string }

// isSubjectOf reports whether the record is about the pod's allocation.
func (p recordedPod) isSubjectOf(a *fsmpb.Audit) bool {
	if p.name == "" || a.GetObject() != p.name || wasRefused(a) {
		return false
	}
	h, ok := audit.ParseHolder(a.GetDetail())
	return ok && h.UID == p.uid
}

func wasRefused(a *fsmpb.Audit) bool {
	return a.GetOutcome() != "" && a.GetOutcome() != audit.OutcomeDone
}

// keyHistorySearch walks the audit log backwards, and collects the records that concern one key.
type keyHistorySearch struct {
	KeyRecords

	key  *fsmpb.Key
	name string
	log  auditLog
	// holder and pool are the key's holder and pool just after the record that is visited next.
	holder recordedPod
	pool   string
}

// visit steps back over a record, and reports whether the record concerns the key.
func (s *keyHistorySearch) visit(a *fsmpb.Audit) bool {
	// A record's object can be a list of keys. An object with a slash is a pod or a cloud. Users
	// choose those names, so they could contain a public key.
	namesKey := strings.Contains(a.GetObject(), s.name) && !strings.Contains(a.GetObject(), "/")
	if wasRefused(a) {
		return namesKey
	}
	action := actionOf(a)
	if action.Class() == auditaction.KeyList {
		return s.visitList(a)
	}
	switch action {
	case auditaction.RestoreFinish, auditaction.RestoreConfirm:
		return true
	case auditaction.KeysGenerate, auditaction.KeysOffer:
		return !s.key.GetImported() && audit.CoversIndex(a.GetDetail(), s.key.GetIndex())
	case auditaction.SigningPause, auditaction.SigningResume:
		return namesKey || slices.ContainsFunc(TargetsIn(a), s.isCoveredBy)
	case auditaction.StakePlan:
		plan, _ := audit.ParseStakePlan(a.GetDetail())
		return namesKey || bytes.Equal(plan.Target, s.key.GetPubkey())
	case auditaction.KeyMove:
		if move, ok := audit.ParseMove(a.GetDetail()); ok && namesKey {
			s.pool = move.From
		}
	}
	return namesKey || s.holder.isSubjectOf(a)
}

func (s *keyHistorySearch) visitList(a *fsmpb.Audit) bool {
	detail, list := audit.CutKeyList(a.GetAction(), a.GetDetail())
	if list == "" {
		return s.visitUnlisted(a)
	}
	if !list.Has(s.key.GetOrdinal()) {
		return false
	}
	switch actionOf(a) {
	case auditaction.AllocationGrant:
		s.holder = recordedPod{}
	case auditaction.AllocationFree, auditaction.AllocationDrop:
		h, _ := audit.ParseHolder(detail)
		s.holder = recordedPod{name: a.GetObject(), uid: h.UID}
		if actionOf(a) == auditaction.AllocationDrop && !h.Remote {
			s.addEndOfHolder(a)
		}
	}
	return true
}

// visitUnlisted handles a record from before [recordsListKeys]. Such a record does not say which
// keys it granted. The holder certainly had the key after the holder's last grant, but perhaps not
// before.
func (s *keyHistorySearch) visitUnlisted(a *fsmpb.Audit) bool {
	if actionOf(a) != auditaction.KeyHistory && s.Unlisted == nil {
		s.Unlisted = a
	}
	if actionOf(a) != auditaction.AllocationGrant || !s.holder.isSubjectOf(a) {
		return false
	}
	s.holder = recordedPod{}
	return true
}

// addEndOfHolder adds the records of a pod's quarantine that were written after the key was retired
// and removed from the pod's allocation. They matter because the pod had the keystore until it
// stopped.
func (s *keyHistorySearch) addEndOfHolder(drop *fsmpb.Audit) {
	for _, a := range s.log.recordsFrom(drop.GetSeq()) {
		if !s.holder.isSubjectOf(a) {
			continue
		}
		switch action := actionOf(a); {
		case action.Class() == auditaction.Quarantine:
			s.Records = append(s.Records, a)
		case action == auditaction.AllocationFree:
			return
		}
	}
}

// isCoveredBy reports whether the pause of a pod, a pool or all keys applies to the key.
func (s *keyHistorySearch) isCoveredBy(t *fsmpb.PauseTarget) bool {
	switch t.GetScope() {
	case fsmpb.PauseTarget_SCOPE_POD:
		return t.GetName() == s.holder.name && cmp.Or(t.GetPool(), s.pool) == s.pool
	case fsmpb.PauseTarget_SCOPE_POOL:
		return t.GetName() == s.pool
	default:
		return t.GetScope() == fsmpb.PauseTarget_SCOPE_ALL
	}
}

// dropBeforeArrival drops the records from before the cluster had the key. Unless the cluster has
// generated the key, it keeps two kinds of earlier records: restores, because one of them may have
// made the cluster forget the key, and the key's own pauses, which name the pods that had it.
func (s *keyHistorySearch) dropBeforeArrival() {
	isPause := func(a *fsmpb.Audit) bool { return strings.HasPrefix(a.GetAction(), "signing.") }
	at := slices.IndexFunc(s.Records, func(a *fsmpb.Audit) bool {
		return !isPause(a) && !strings.HasPrefix(a.GetAction(), "restore.")
	})
	if at < 0 {
		return
	}
	arrival := s.Records[at]
	switch action := actionOf(arrival); {
	case action == auditaction.KeysGenerate:
		s.Records = s.Records[at:]
		if s.Unlisted.GetSeq() < arrival.GetSeq() {
			s.Unlisted = nil
		}
	case action.Class() == auditaction.Arrival:
		isWiderPause := func(a *fsmpb.Audit) bool {
			return isPause(a) && !strings.Contains(UnfoldFor(a, s.key).GetObject(), s.name)
		}
		s.Records = slices.Concat(slices.DeleteFunc(s.Records[:at], isWiderPause), s.Records[at:])
	}
}
