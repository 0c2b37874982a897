package events

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// record is an audit record as one caller may read it.
type record struct {
	*fsmpb.Audit

	// detailHidden is the result of [hidesDetail].
	detailHidden bool
	// keyNames and keyCount describe the keys of a group that the caller sees. keyCount is only set
	// if the detail is hidden.
	keyNames, keyCount string
}

func (r record) action() auditaction.Action { return actionOf(r.Audit) }

// detail returns the record's detail, or "" if it is hidden. Sentences read the detail only through
// this method, so they cannot reveal a hidden detail.
func (r record) detail() string {
	if r.detailHidden {
		return ""
	}
	return r.GetDetail()
}

// sentence returns what happened, with marks in place of the record's parts.
func (r record) sentence() string {
	action := r.action()
	if refusalOf(r.Audit) != "" {
		if action == auditaction.KeySign {
			return r.withObject("A signature was refused", " for ")
		}
		return r.withObject("The request "+action.Name()+" was rejected", " for ")
	}
	if _, isGroup := fsm.GroupOf(r.Audit); isGroup {
		return action.GroupSentence()
	}
	if action == auditaction.PoolPod {
		// A UID can have any text, so the state is what follows the last colon.
		state := r.detail()[strings.LastIndexByte(r.detail(), ':')+1:]
		return action.StateSentence(strings.TrimSpace(state))
	}
	return cmp.Or(action.Sentence(), r.withObject(action.Title(), ": "))
}

func (r record) withObject(text, separator string) string {
	if r.GetObject() == "" {
		return text
	}
	return text + separator + auditaction.MarkObject
}

// summary returns the sentence with its marks replaced by the record's parts. A mark that occurs
// inside such a part is not replaced.
func (r record) summary(view *fsm.View) string {
	var text strings.Builder
	for remainder := r.sentence(); ; {
		start := strings.IndexByte(remainder, '{')
		end := strings.IndexByte(remainder, '}') + 1
		if start < 0 || end < start {
			return text.String() + remainder
		}
		text.WriteString(remainder[:start])
		text.WriteString(r.valueOfMark(view, remainder[start:end]))
		remainder = remainder[end:]
	}
}

func (r record) valueOfMark(view *fsm.View, mark string) string {
	switch mark {
	case auditaction.MarkObject:
		if r.GetObject() == "all" && r.action().Noun() == "signing" {
			return "all keys"
		}
		return r.GetObject()
	case auditaction.MarkMember:
		return cmp.Or(view.Member(r.GetObject()).GetName(), r.GetObject())
	case auditaction.MarkKeys:
		return cmp.Or(leadingCount.FindString(r.detail()), r.keyCount, "some keys")
	case auditaction.MarkPool:
		return r.pool()
	default:
		return mark
	}
}

func (r record) pool() string {
	if name, _, found := strings.Cut(r.detail(), ", UID "); found {
		return "pool " + name
	}
	return "a shared pool"
}

var (
	leadingCount = regexp.MustCompile(`^\d+ (key|deposit)s?`)
	holderIDs    = regexp.MustCompile(`, (UID [^,]*|fence \d+)`)
)

// extraDetail returns what the readable detail adds to the summary, without identifiers of pods.
func (r record) extraDetail(detail string) string {
	if detail == "" || refusalOf(r.Audit) != "" {
		return detail
	}
	switch r.action() {
	case auditaction.PoolPod, auditaction.PoolLeave, auditaction.SessionBegin, auditaction.SeedSearch:
		return ""
	case auditaction.MemberSet:
		address, _, _ := strings.Cut(detail, " ")
		if _, former, changed := strings.Cut(detail, audit.FormerWithdrawal); changed {
			return address + "; withdrawal " + audit.WithdrawalOf(detail) + ", was " + former
		}
		return address
	case auditaction.SeedInstall:
		return "fingerprint " + detail
	case auditaction.DepositSign, auditaction.DepositReplace, auditaction.DepositFinal:
		return "transaction " + detail
	}
	if r.action().Audience() == auditaction.PodViewers || r.action() == auditaction.AllocationDrop {
		detail = holderIDs.ReplaceAllString(detail, "")
	}
	return r.withoutCount(detail)
}

// withoutCount removes the number of keys from a detail if the summary already shows that number.
func (r record) withoutCount(detail string) string {
	if !strings.Contains(r.sentence(), auditaction.MarkKeys) {
		return detail
	}
	return strings.TrimLeft(leadingCount.ReplaceAllString(detail, ""), ",: ")
}
