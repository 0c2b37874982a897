package fsm

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A restore replaces the running state, which is then called discarded, with a backup. Where the
// two differ about a pool, a logical cloud or a token, the restore must know whether the operator
// changed her mind after the backup. If she did not, the backup's version is in force. If she did,
// the object is disputed: both versions are kept, and until she chooses again, each field has the
// value that is safe (Side in fsm.proto). This file tells the two cases apart.
//
// A value dates from when the operator chose it, and not from when a restore brought it back. No
// clock or counter orders two states, because a new cluster repeats the counters that follow its
// backup. But every choice of the operator has an audit record, even in the backups of older
// releases, and each record is about one topic, such as one pool. A restore drops the records that
// the backup lacks, and notes their hashes; backups and later restores carry these notes on. A
// state has seen a choice if it has either the choice's record or its note.
//
// For each topic, the first line that applies gives the age of the discarded state's version:
//
//	if                                                          that version is
//	----------------------------------------------------------  -------------------------------
//	the same cluster took the backup, and had no restore since  later: a difference is disputed
//	the backup has seen all choices of the discarded state      older, or the same: no dispute
//	the backup lacks a choice made since the last restore       later
//	the discarded state has seen all choices of the backup      later
//	each has seen a choice that the other has not               unknown: disputed, and the
//	                                                            operator is told so
//
// Choices that are no longer known individually, as in a trimmed audit log, count as a choice about
// every topic.
//
// # A timeline with two restores
//
// The pools a, b and c pay their fees to the address X. TestRestoreTimelineOfTwoBackups runs this
// example.
//
//	day        event                                    the running state has seen
//	---------  ---------------------------------------  ---------------------------------
//	Monday     Backup M is taken.
//	Tuesday    Choice 1: a pays Y. Backup T is taken.   1 (record)
//	Wednesday  Choice 2: b pays Y.                      1 and 2 (records)
//	Thursday   M is restored by mistake, unconfirmed.   1 and 2 (notes)
//	Friday     Choice 3: c pays Y.                      1 and 2 (notes), 3 (record)
//	Saturday   T is restored.                           1 (record), 2 and 3 (notes)
//
// On Thursday the first line applies, so the discarded state is later in every topic. The pools a
// and b are disputed between X and Y. The pool c does not differ.
//
// On Saturday the discarded state descends from M, so it is older than T in one topic and later in
// two. T has seen only choice 1.
//
//   - The discarded pool a is older, because T has seen the only choice about it. The pool pays Y,
//     and its dispute ends.
//   - The discarded pool b is later, because the note proves choice 2. The dispute between T's
//     value and Y continues. Without the note, the pool would look older, and Y would be lost
//     silently.
//   - The discarded pool c is later, because choice 3 was made since the last restore. It is now
//     disputed.
//
// For an example of an unknown age, suppose that the cluster is lost on Wednesday. A new cluster
// restores M, changes pool a to pay Z, and takes backup N. If a third cluster restores T and then
// N, each of the two states has seen a choice about pool a that the other has not, and neither
// choice was made since the last restore.

// relativeAge says how the discarded state's version of something relates to the backup's.
type relativeAge int

const (
	ageUnknown relativeAge = iota
	// ageOlder includes the same age.
	ageOlder
	ageLater
)

// These topics of a [fsmpb.Choice] are stored, so they never change.
const (
	// These three are prefixes, and are followed by the object's name.
	topicPool  = "pool "
	topicCloud = "cloud "
	topicToken = "token "
	// topicClusters covers the registrations of Kubernetes clusters, which can concern any cloud.
	topicClusters = "clusters"
	// topicLoss covers the restores that had no state of this cluster to compare with.
	topicLoss = "loss"
	// topicAny stands for records that are no longer known individually.
	topicAny = ""
)

// maxDroppedChoices limits how many dropped choices the record of a restore lists. A longer list is
// replaced by one choice of [topicAny].
const maxDroppedChoices = 1000

// topicOf reports whether an audit record is an operator's choice, and returns its topic. Every
// action on a pool, a cloud or a token counts as a choice, even an unknown action, unless its class
// is [auditaction.Progress].
func topicOf(a *fsmpb.Audit) (topic string, isChoice bool) {
	refused := a.GetOutcome() != "" && a.GetOutcome() != audit.OutcomeDone
	if refused || actionOf(a).Class() == auditaction.Progress {
		return "", false
	}
	switch actionOf(a).Noun() {
	case "pool":
		return topicPool + a.GetObject(), true
	case "cloud":
		return topicCloud + a.GetObject(), true
	case "token":
		return topicToken + a.GetObject(), true
	case "cluster":
		return topicClusters, true
	case "restore":
		detail, finishes := audit.ParseRestore(a.GetDetail())
		return topicLoss, finishes && detail.ReplacedCluster != a.GetObject()
	}
	return "", false
}

// lastRestoreRecord returns the audit record of the last restore, or nil if the audit log has none.
func lastRestoreRecord(v *View) *fsmpb.Audit {
	for _, a := range slices.Backward(auditLogOf(v.txn).records) {
		if actionOf(a) == auditaction.RestoreFinish && a.GetOutcome() == audit.OutcomeDone {
			return a
		}
	}
	return nil
}

func choiceOf(topic string, a *fsmpb.Audit) *fsmpb.Choice {
	return &fsmpb.Choice{Topic: topic, Seq: a.GetSeq(), Hash: a.GetHash()}
}

// droppedChoices returns the choices that restores have dropped. A restore at an earlier feature
// level did not note them, so it may have dropped any choice.
func droppedChoices(v *View) []*fsmpb.Choice {
	if r := v.Meta().GetRestore(); r == nil || r.GetDated() {
		return r.GetDroppedChoices()
	}
	if a := lastRestoreRecord(v); a != nil {
		return []*fsmpb.Choice{choiceOf(topicAny, a)}
	}
	// The restore's record has left the audit log. unseenChoices uses the oldest kept record
	// instead.
	return nil
}

// lastSharedRecord returns the number of the last audit record that both states keep, or 0 if there
// is none.
func lastSharedRecord(v, other *View) uint64 {
	log := auditLogOf(other.txn)
	for _, a := range slices.Backward(auditLogOf(v.txn).records) {
		if bytes.Equal(log.recordAt(a.GetSeq()).GetHash(), a.GetHash()) {
			return a.GetSeq()
		}
	}
	return 0
}

// unseenChoices returns the choices of the state v that the other state is not known to have seen.
func unseenChoices(v, other *View) []*fsmpb.Choice {
	choices := slices.Clone(droppedChoices(v))
	shared := lastSharedRecord(v, other)
	if kept := auditLogOf(v.txn).records; len(kept) > 0 && kept[0].GetSeq() > shared+1 {
		choices = append(choices, choiceOf(topicAny, kept[0]))
	}
	for a := range v.Audit(shared + 1) {
		if topic, isChoice := topicOf(a); isChoice {
			choices = append(choices, choiceOf(topic, a))
		}
	}
	noted := make(map[string]bool)
	for _, c := range droppedChoices(other) {
		noted[string(c.GetHash())] = true
	}
	return slices.DeleteFunc(choices, func(c *fsmpb.Choice) bool {
		return noted[string(c.GetHash())] || hasRecordOf(other, c)
	})
}

func hasRecordOf(v *View, c *fsmpb.Choice) bool {
	a := v.AuditBy(c.GetSeq())
	return a != nil && bytes.Equal(a.GetHash(), c.GetHash())
}

// continuesBackup reports whether this state has the backup's last audit record, or is so far ahead
// that its audit log would already have dropped that record.
func (w restoreTxn) continuesBackup(backup *View) bool {
	head := backup.AuditHead()
	return head.Seq < w.meta.GetFirstAudit() || bytes.Equal(w.view().AuditBy(head.Seq).GetHash(), head.Hash)
}

// ageComparison compares the discarded state with the backup. Its maps are sets of topics.
type ageComparison struct {
	// allLater is set if the discarded state simply continues the backup.
	allLater bool
	// onlyDiscarded and onlyBackup have the choices that only one state has seen.
	onlyDiscarded, onlyBackup map[string]bool
	// fresh has the choices that were made in the running cluster since its last restore. A backup
	// that lacks them cannot be later than the discarded state.
	fresh map[string]bool
}

// compareAges compares the discarded state (old) with the backup. It also notes in the restore's
// record what the next restore needs for its own comparison.
func (w restoreTxn) compareAges(backup *View, old *entryTxn) ageComparison {
	if !w.follows(valuesKeepTheirAge) {
		return ageComparison{allLater: true}
	}
	discarded := old.view()
	sameCluster := old.meta.GetClusterId() == w.meta.GetClusterId()
	noRestoreSince := old.meta.GetRestore().GetId() == backup.Meta().GetRestore().GetId()
	a := ageComparison{
		allLater:      sameCluster && noRestoreSince && old.restores().continuesBackup(backup),
		onlyDiscarded: map[string]bool{}, onlyBackup: map[string]bool{}, fresh: map[string]bool{},
	}
	dropped := unseenChoices(discarded, backup)
	restoredAt := lastRestoreRecord(discarded).GetSeq()
	for _, c := range dropped {
		a.onlyDiscarded[c.GetTopic()] = true
		if c.GetTopic() != topicAny && c.GetSeq() > restoredAt && hasRecordOf(discarded, c) {
			a.fresh[c.GetTopic()] = true
		}
	}
	for _, c := range unseenChoices(backup, discarded) {
		a.onlyBackup[c.GetTopic()] = true
	}
	r := w.mutableRestore()
	r.Dated = true
	hasGap := a.onlyDiscarded[topicLoss] || len(a.onlyBackup) > 0
	r.Uncompared = !sameCluster || (hasGap && !a.allLater)
	r.DroppedChoices = slices.Concat(droppedChoices(backup), dropped)
	if len(r.GetDroppedChoices()) > maxDroppedChoices {
		r.DroppedChoices = []*fsmpb.Choice{choiceOf(topicAny, lastRestoreRecord(w.view()))}
	}
	return a
}

// of returns the age of something that depends on these topics.
func (a ageComparison) of(topics ...string) relativeAge {
	in := func(set map[string]bool) bool {
		return set[topicAny] || slices.ContainsFunc(topics, func(topic string) bool { return set[topic] })
	}
	switch {
	case a.allLater:
		return ageLater
	case !in(a.onlyDiscarded):
		return ageOlder
	case in(a.fresh) || !in(a.onlyBackup):
		return ageLater
	}
	return ageUnknown
}

// markDisputeAgesUnknown marks the age of disputes from an earlier feature level as unknown. Those
// levels assumed that the discarded state is always later than the backup, which is certain only
// for a cluster's first restore.
func (w restoreTxn) markDisputeAgesUnknown(r *fsmpb.Restore) {
	if !w.follows(valuesKeepTheirAge) || r.GetDated() || r.GetNumber() < 2 {
		return
	}
	for _, p := range collectRows(w.view().Pools()) {
		if p.GetDisputed() != nil {
			p = proto.CloneOf(p)
			p.Disputed.Unordered = true
			mustInsert(w.txn, tablePools, p)
		}
	}
}
