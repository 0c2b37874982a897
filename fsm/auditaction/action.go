// Package auditaction declares every action of an audit record, with its class and its title.
// list.go has the declarations. The package is not designed as a library.
//
// Three rules apply:
//
//  1. A name never changes, because it enters the hash that all members compare.
//  2. A class never changes either. The decisions of a restore depend on it, even when a member
//     replays its log.
//  3. A record can have an action that is not declared: another version wrote it, or it is the
//     name of a refused command in fsm.proto. Such an action is [Plain] and has no title.
package auditaction

import (
	"cmp"
	"strings"
)

// Action is what an audit record says has happened. Actions with the same name are equal. It is
// a struct, so that the compiler accepts no string literal in its place.
type Action struct {
	name  string
	class Class
	title string
}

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

// untitled is the title of an action that events show by its name.
const untitled = ""

// declared is written only while the package is initialized.
var declared = map[string]Action{}

func declare(name string, class Class, title string) Action {
	if _, exists := declared[name]; exists {
		panic("audit action " + name + " is declared twice")
	}
	declared[name] = Action{name: name, class: class, title: title}
	return declared[name]
}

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
func (a Action) Class() Class { return a.class }

// Title returns the heading of the action's events, or its name if it has no title.
func (a Action) Title() string { return cmp.Or(a.title, a.name) }

// IsDeclared reports whether this version declares the action.
func (a Action) IsDeclared() bool {
	_, exists := declared[a.name]
	return exists
}
