// Package auditaction declares every action of an audit record, with its class, its texts and who
// sees its events. list.go has one row for each. The package is not designed as a library.
//
// Three rules apply:
//
//  1. A name never changes, because it enters the hash that all members compare.
//  2. A class never changes either. The decisions of a restore depend on it, even when a member
//     replays its log. Nor does an audience change from or to [PodViewers] or [PauseViewers],
//     because their records store the pools of their pods.
//  3. A record can have an action that is not declared: another version wrote it, or it is the
//     name of a refused command in fsm.proto. Such an action is [Plain], has no title, and only
//     [AuditReaders] see it.
package auditaction

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Action is what an audit record says has happened. Actions with the same name are equal. It is
// a struct, so that the compiler accepts no string literal in its place.
type Action struct {
	name string
	// declared is nil if the action is not declared.
	declared *row
}

type row struct {
	class    Class
	area     Area
	audience Audience

	title, sentence            string
	rowSentence, groupSentence string
	stateSentences             map[string]string
}

// Area is the part of the product that an action concerns. Its values are those of the API.
type Area string

// These are the areas.
const (
	Cluster  Area = "cluster"
	Keys     Area = "keys"
	Deposits Area = "deposits"
	Clouds   Area = "clouds"
)

// Audience says which callers see the events of an action. Callers without limits see all but those
// of [AuditReaders].
type Audience int

const (
	// AuditReaders are the admins and auditors without limits.
	AuditReaders Audience = iota
	// UnlimitedCallers have access to the whole cluster.
	UnlimitedCallers
	// PodViewers have access to the pod that is the record's object, and to the pool that it was
	// in.
	PodViewers
	// KeyViewers see the key that is the record's object.
	KeyViewers
	// PoolViewers have access to the whole pool that is the record's object.
	PoolViewers
	// ProjectViewers see the project with which the record's object begins.
	ProjectViewers
	// PauseViewers see the pause of the target that is the record's object.
	PauseViewers
	// AllCallers includes every caller with limits.
	AllCallers
)

// In a sentence, these marks stand for parts of the record.
const (
	MarkObject = "{object}"
	MarkMember = "{member}" // The object is a member's ID, which is replaced by its name.
	MarkKeys   = "{keys}"   // The detail begins with a number of keys or deposits.
	MarkPool   = "{pool}"   // The detail begins with the name of a pool.
)

// These states end the detail of [PoolPod].
const (
	PodReady   = "ready"
	PodAttests = "ready and attesting"
)

// Class groups the actions that readers of the audit log treat alike.
type Class int

const (
	// Plain actions belong to no group.
	Plain Class = iota
	// Progress actions concern a pool, a cloud, a Kubernetes cluster or a token, but revoke
	// nothing. A restore counts every other action on these objects as an operator's choice.
	Progress
	// Disclosure actions give the caller a secret.
	Disclosure
	// Arrival actions add a key to the cluster, so the key's history begins with one.
	Arrival
	// Quarantine actions begin, shorten or cancel the quarantine of a pod's keys.
	Quarantine
	// KeyList actions have a detail that ends with a list of keys, which audit.CutKeyList reads.
	KeyList
)

const (
	// untitled is the title of an action that events show by its name.
	untitled = ""
	// titleAndObject is the sentence of an action that events describe by its title and object.
	titleAndObject = ""
)

// declared is written only while the package is initialized.
var declared = map[string]Action{}

func declare(name string, class Class, area Area, audience Audience, title, sentence string) Action {
	if _, exists := declared[name]; exists {
		panic("audit action " + name + " is declared twice")
	}
	declared[name] = Action{name, &row{
		class: class, area: area, audience: audience, title: title, sentence: sentence,
		stateSentences: map[string]string{},
	}}
	return declared[name]
}

func (a Action) forRow(sentence string) Action {
	a.declared.rowSentence = sentence
	return a
}

func (a Action) forGroup(sentence string) Action {
	a.declared.groupSentence = sentence
	return a
}

func (a Action) forState(state, sentence string) Action {
	a.declared.stateSentences[state] = sentence
	return a
}

var undeclared = &row{area: Cluster}

func (a Action) row() *row { return cmp.Or(a.declared, undeclared) }

// Names returns the names of all declared actions, sorted.
func Names() []string { return slices.Sorted(maps.Keys(declared)) }

// Named returns the action with this name, which need not be declared. Use it to read a record.
// To write one, use a declared action.
func Named(name string) Action {
	if action, exists := declared[name]; exists {
		return action
	}
	return Action{name: name}
}

// Name returns the text that records store, such as "pool.put".
func (a Action) Name() string { return a.name }

// Noun returns the name up to its first dot, such as "pool".
func (a Action) Noun() string {
	noun, _, _ := strings.Cut(a.name, ".")
	return noun
}

// Class returns the action's class.
func (a Action) Class() Class { return a.row().class }

// Title returns the heading of the action's events, or its name if it has no title.
func (a Action) Title() string { return cmp.Or(a.row().title, a.name) }

// Area returns the action's area.
func (a Action) Area() Area { return a.row().area }

// Audience returns who sees the action's events.
func (a Action) Audience() Audience { return a.row().audience }

// Sentence says what has happened, with marks such as [MarkObject]. It is empty if the title and
// the object say that.
func (a Action) Sentence() string { return a.row().sentence }

// StateSentence is [Action.Sentence] for a record whose detail ends with a state.
func (a Action) StateSentence(state string) string {
	return cmp.Or(a.row().stateSentences[state], a.Sentence())
}

// GroupSentence is [Action.Sentence] for a record that stands for several keys.
func (a Action) GroupSentence() string {
	return cmp.Or(a.row().groupSentence, a.Title()+": "+MarkKeys)
}

// RowSentence sums up the records of several objects, with %d for their number. It can be empty.
func (a Action) RowSentence() string { return a.row().rowSentence }

// IsDeclared reports whether this version declares the action.
func (a Action) IsDeclared() bool { return a.declared != nil }
