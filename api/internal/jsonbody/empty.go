package jsonbody

import (
	"regexp"
	"slices"
)

var emptyValue = regexp.MustCompile(`^(null|""|\[\s*\]|\{\s*\})$`)

// HasValue reports whether there is an unread member of this name that is not null, "", [] or {}.
func (o *Object) HasValue(name string) bool {
	return slices.ContainsFunc(o.spellings(name), func(member string) bool {
		return !emptyValue.Match(o.members[member])
	})
}

// RefuseEmpty fails if a member is present but empty, as when a script's variable was not set. Call
// it before reading a member whose absence grants or deletes more than a value would. The argument
// effect tells the user what the absence would mean.
func (o *Object) RefuseEmpty(name, effect string) {
	if o.Has(name) && !o.HasValue(name) {
		o.Fail(name, "empty, so %s: give it a value, or omit the field", effect)
	}
}
