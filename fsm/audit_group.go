package fsm

import (
	"strings"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// The audit log keeps a fixed number of records, so a command that wrote one for each of its keys
// would let any operator push all others out. The records of pauses and exits, which a caller with
// limits can repeat for many keys, are therefore held back, and those with the same action and text
// are written as one. These invariants hold:
//
//   - Held records are written before any other record, and before their command ends.
//   - The records of each key or pod keep their order.
//   - A record that is alone in its group is written as it would have been at once.
//
// [View.Unfold] reverses the grouping.

// heldRecords are the records of the current command that are not written yet.
type heldRecords struct {
	groups []*recordGroup
	// newestOfKind and newestOfSubject have positions in groups, counted from 1.
	newestOfKind    map[groupKind]int
	newestOfSubject map[string]int
}

// groupKind is equal for records that can be written as one.
type groupKind struct {
	action auditaction.Action
	text   string
	ofPods bool
	// ofValidators is set for exits whose record names the validators.
	ofValidators bool
}

type recordGroup struct {
	groupKind

	// object and detail are those of the first record.
	object, detail string
	// A group has either the ordinals of keys, or the names of pods.
	ordinals []uint32
	pods     []string
	// validators has the validator index for each ordinal, if ofValidators is set.
	validators map[uint32]string
}

// join returns the group for a record about a subject, which is a key or a pod. It returns nil if
// the record only repeats the subject's last one.
func (h *heldRecords) join(kind groupKind, subject, object, detail string) *recordGroup {
	if h.groups == nil {
		h.newestOfKind = make(map[groupKind]int)
		h.newestOfSubject = make(map[string]int)
	}
	at := h.newestOfKind[kind]
	previous := h.newestOfSubject[subject]
	if at > 0 && at == previous {
		return nil
	}
	if at <= previous {
		h.groups = append(h.groups, &recordGroup{
			groupKind: kind, object: object, detail: detail, validators: make(map[uint32]string),
		})
		at = len(h.groups)
		h.newestOfKind[kind] = at
	}
	h.newestOfSubject[subject] = at
	return h.groups[at-1]
}

func (w *entryTxn) groupsRecords() bool { return w.follows(likeRecordsAreGrouped) && w.isAudited() }

// recordKey records a change of one key, which the state must have. Use it only for what a caller
// with limits can repeat for many keys, because a list is harder to read than a public key.
func (w *entryTxn) recordKey(action auditaction.Action, pubkey []byte, detail string) {
	object := objectForKey(action, pubkey)
	if !w.groupsRecords() {
		w.record(action, object, detail)
		return
	}
	kind := groupKind{action: action, text: detail}
	var validator string
	if action == auditaction.KeyExit {
		validator, kind.text = audit.CutValidator(detail)
		kind.ofValidators = validator != "" && w.follows(exitRecordsNameValidators)
	}
	g := w.held.join(kind, string(pubkey), object, detail)
	if g == nil {
		return
	}
	ordinal := w.key(pubkey).GetOrdinal()
	g.ordinals = append(g.ordinals, ordinal)
	if kind.ofValidators {
		g.validators[ordinal] = validator
	}
}

// recordPause records the beginning, change or end of a pause. A key that the state lacks has no
// ordinal, so it gets a record of its own.
func (w *entryTxn) recordPause(action auditaction.Action, t *fsmpb.PauseTarget, detail string) {
	object := TargetName(t)
	pod, isPod := strings.CutPrefix(object, podPrefix)
	switch k := w.view().PausedKey(t); {
	case k != nil:
		w.recordKey(action, k.GetPubkey(), detail)
	case isPod && !strings.Contains(pod, podSeparator) && w.groupsRecords():
		kind := groupKind{action: action, text: detail, ofPods: true}
		if g := w.held.join(kind, object, object, detail); g != nil {
			g.pods = append(g.pods, pod)
		}
	default:
		w.record(action, object, detail)
	}
}

// writeHeldRecords adds the held records to the audit log.
func (w *entryTxn) writeHeldRecords() {
	groups := w.held.groups
	w.held = heldRecords{}
	for _, g := range groups {
		switch {
		case len(g.ordinals)+len(g.pods) == 1:
			w.record(g.action, g.object, g.detail)
		case g.ofPods:
			w.recordPods(g)
		case g.ofValidators:
			for detail := range audit.ExitGroupDetails(truncate(g.text), g.validators) {
				w.recordWhole(g.action, "", detail)
			}
		default:
			for detail := range audit.GroupDetails(truncate(g.text), g.ordinals, maxStoredText) {
				w.recordWhole(g.action, "", detail)
			}
		}
	}
}

// recordPods writes as few records as have room for the group's pods.
func (w *entryTxn) recordPods(g *recordGroup) {
	object := podsPrefix + g.pods[0]
	for _, pod := range g.pods[1:] {
		if len(object)+len(podSeparator)+len(pod) <= maxStoredText {
			object += podSeparator + pod
			continue
		}
		w.record(g.action, object, g.detail)
		object = podsPrefix + pod
	}
	w.record(g.action, object, g.detail)
}
