package fsm

import (
	"iter"
	"slices"
	"strings"
	"sync"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// The pause of several pods has an object such as "pods ns/a, ns/b in pool c".
const (
	podPrefix    = "pod "
	podsPrefix   = "pods "
	podSeparator = ", "
)

// GroupOf returns the group of keys that a record stands for, if it stands for one. Its text is
// what holds for each of the keys.
func GroupOf(a *fsmpb.Audit) (_ audit.Group, ok bool) {
	group, ok := audit.ParseGroup(a.GetObject(), a.GetDetail())
	if a.GetAction() == ExitAction {
		group.Text = audit.WithoutValidators(group.Text)
	}
	return group, ok && !wasRefused(a) && actionOf(a).Class() != auditaction.KeyList
}

// TargetsIn returns the targets that the object of a pause or resume record names. Those of a
// group of keys are not among them.
func TargetsIn(a *fsmpb.Audit) (targets []*fsmpb.PauseTarget) {
	pods, isList := strings.CutPrefix(a.GetObject(), podsPrefix)
	if !isList {
		return []*fsmpb.PauseTarget{ParseTarget(a.GetObject())}
	}
	for pod := range strings.SplitSeq(pods, podSeparator) {
		targets = append(targets, ParseTarget(podPrefix+pod))
	}
	return targets
}

func isAboutPause(action auditaction.Action) bool {
	return action == auditaction.SigningPause || action == auditaction.SigningResume
}

// objectForKey returns the object of a record about one key.
func objectForKey(action auditaction.Action, pubkey []byte) string {
	if isAboutPause(action) {
		return TargetName(KeyTarget(pubkey))
	}
	return hexName(pubkey)
}

// Unfold iterates over one record for each key or pod that a record lists, as if each had been
// changed alone. These records share the sequence number, and have no hash. Any other record is
// yielded itself. Code that reads the object of a key's or a pause's record must use Unfold.
func (v *View) Unfold(a *fsmpb.Audit) iter.Seq[*fsmpb.Audit] {
	return func(yield func(*fsmpb.Audit) bool) {
		group, isGroup := GroupOf(a)
		switch {
		case isGroup:
			action := actionOf(a)
			for k := range v.KeysIn(group.Keys) {
				if !yield(withSubject(a, objectForKey(action, k.GetPubkey()), group.Text)) {
					return
				}
			}
		case isAboutPods(a):
			for i, t := range TargetsIn(a) {
				one := withSubject(a, TargetName(t), a.GetDetail())
				if pools := a.GetPodPools(); i < len(pools) {
					one.PodPools = pools[i : i+1]
				}
				if !yield(one) {
					return
				}
			}
		default:
			yield(a)
		}
	}
}

// FoldPods joins some of the records that [View.Unfold] has yielded for the pause of several pods.
func FoldPods(parts []*fsmpb.Audit) *fsmpb.Audit {
	if len(parts) == 1 {
		return parts[0]
	}
	var pods, pools []string
	for _, one := range parts {
		pods = append(pods, strings.TrimPrefix(one.GetObject(), podPrefix))
		pools = append(pools, one.GetPodPools()...)
	}
	a := withSubject(parts[0], podsPrefix+strings.Join(pods, podSeparator), parts[0].GetDetail())
	a.PodPools = pools
	return a
}

// HasObject returns a test for whether a record has this object, or lists it.
func (v *View) HasObject(object string) func(*fsmpb.Audit) bool {
	name := strings.TrimPrefix(object, "key ")
	k := v.PausedKey(&fsmpb.PauseTarget{Scope: fsmpb.PauseTarget_SCOPE_KEY, Name: name})
	isObject := func(t *fsmpb.PauseTarget) bool { return TargetName(t) == object }
	return func(a *fsmpb.Audit) bool {
		switch {
		case a.GetObject() == object:
			return true
		case k != nil:
			return UnfoldFor(a, k).GetObject() == object
		default:
			return isAboutPods(a) && slices.ContainsFunc(TargetsIn(a), isObject)
		}
	}
}

func isAboutPods(a *fsmpb.Audit) bool {
	return strings.HasPrefix(a.GetObject(), podsPrefix) && isAboutPause(actionOf(a))
}

// UnfoldFor is [View.Unfold] for one key. It returns the record itself unless that is a group with
// the key.
func UnfoldFor(a *fsmpb.Audit, k *fsmpb.Key) *fsmpb.Audit {
	if group, ok := GroupOf(a); ok && group.Keys.Has(k.GetOrdinal()) {
		return withSubject(a, objectForKey(actionOf(a), k.GetPubkey()), group.Text)
	}
	return a
}

func withSubject(a *fsmpb.Audit, object, detail string) *fsmpb.Audit {
	return &fsmpb.Audit{
		Seq: a.GetSeq(), Index: a.GetIndex(), Term: a.GetTerm(), Version: a.GetVersion(), WallMs: a.GetWallMs(),
		Caller: a.GetCaller(), RequestId: a.GetRequestId(), Action: a.GetAction(), Outcome: a.GetOutcome(),
		Object: object, Detail: detail,
	}
}

// KeysIn iterates over the keys of a list. It skips those that were deleted, which happens only to
// keys that were never paid for.
func (v *View) KeysIn(list audit.KeyList) iter.Seq[*fsmpb.Key] {
	return func(yield func(*fsmpb.Key) bool) {
		pubkeys := v.from.ordinals.covering(v)
		for ordinal := range list.Ordinals(count32(pubkeys) - 1) {
			k := v.Key(pubkeys[ordinal])
			if k != nil && k.GetOrdinal() == ordinal && !yield(k) {
				return
			}
		}
	}
}

// ordinalTable has the public key of each ordinal. It is filled only when a reader meets a list, so
// that storing a key needs no further index. Within one store, an ordinal never changes its key.
type ordinalTable struct {
	mu sync.Mutex
	// pubkeys is replaced, and never modified.
	pubkeys [][]byte
}

// covering returns a table with all keys of the view.
func (t *ordinalTable) covering(v *View) [][]byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	size := int(v.Meta().GetNextKey()) + 1 //nolint:gosec // ordinals have 32 bits
	if len(t.pubkeys) >= size {
		return t.pubkeys
	}
	t.pubkeys = slices.Concat(t.pubkeys, make([][]byte, size-len(t.pubkeys)))
	for k := range v.Keys(nil) {
		if ordinal := int(k.GetOrdinal()); ordinal < size {
			t.pubkeys[ordinal] = k.GetPubkey()
		}
	}
	return t.pubkeys
}
