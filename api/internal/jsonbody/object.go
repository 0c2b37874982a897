// Package jsonbody reads JSON bodies strictly: it rejects unknown and duplicate names. The standard
// decoder would ignore a misspelled name, and would use the last of two values.
package jsonbody

import (
	"bytes"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/keysteward/keysteward/api/internal/problem"
)

// Object is a JSON object in a request body under /v2. Reading a member removes it, so the members
// that remain at the end are the unknown ones. The first error is kept for [Object.Finish], so that
// callers need not check for an error after each member. A null value counts as absent, because
// some clients send null for absent members. Names match in any letter case, as in EMCO, the
// orchestrator whose API /v2 follows.
type Object struct {
	path     string // path precedes member names in errors. It is empty or ends with a dot.
	members  map[string]json.RawMessage
	firstErr *error
}

// Parse reads a text with one JSON object.
func Parse(data []byte) (*Object, error) {
	data = Unmarked(data)
	if err := checkWellFormed(data, problem.MalformedJSON); err != nil {
		return nil, err
	}
	if !utf8.Valid(data) {
		return nil, problem.New(problem.MalformedJSON, "invalid JSON: not UTF-8")
	}
	o := &Object{firstErr: new(error)}
	if !o.parse(data) {
		return nil, problem.New(problem.MalformedBody, "expected a JSON object")
	}
	return o, o.Finish(false)
}

// parse parses raw and stores its members in o. It returns false if raw is not a JSON object.
func (o *Object) parse(raw json.RawMessage) bool {
	o.members = make(map[string]json.RawMessage)
	d := json.NewDecoder(bytes.NewReader(raw))
	if first, err := d.Token(); err != nil || first != json.Delim('{') {
		return false
	}
	for d.More() {
		token, err := d.Token()
		name, isName := token.(string)
		var value json.RawMessage
		if err != nil || !isName || d.Decode(&value) != nil {
			return false // This cannot happen, because the text is valid JSON.
		}
		if _, isDuplicate := o.members[name]; isDuplicate {
			o.Fail(problem.QuoteName(name), "duplicate")
		}
		o.members[name] = value
	}
	return true
}

// Fail records an error for the named member. It does nothing if an error has already been
// recorded.
func (o *Object) Fail(name, format string, args ...any) {
	if *o.firstErr == nil {
		*o.firstErr = problem.BadField(o.path+name, format, args...)
	}
}

// Finish returns the first error. If strict is set, a member that was not read is an error too.
func (o *Object) Finish(strict bool) error {
	if strict && len(o.members) > 0 {
		o.Fail(problem.QuoteName(slices.Min(slices.Collect(maps.Keys(o.members)))), "unknown field")
	}
	return *o.firstErr
}

// Has reports whether there is a member of this name.
func (o *Object) Has(name string) bool { return len(o.spellings(name)) > 0 }

// HasText reports whether a member is present and not null. Its text can be empty.
func (o *Object) HasText(name string) bool {
	return slices.ContainsFunc(o.spellings(name), func(n string) bool { return string(o.members[n]) != "null" })
}

// spellings returns the member names that match one of the given names, ignoring letter case.
func (o *Object) spellings(names ...string) []string {
	var found []string
	for _, name := range names {
		first := len(found)
		for member := range o.members {
			if strings.EqualFold(member, name) {
				found = append(found, member)
			}
		}
		slices.Sort(found[first:])
	}
	return found
}

// Take removes and returns the member that has one of the given names, which are synonyms.
func (o *Object) Take(names ...string) (name string, raw json.RawMessage) {
	name = names[0]
	for _, n := range o.spellings(names...) {
		value := o.members[n]
		delete(o.members, n)
		if raw != nil {
			o.Fail(n, "means the same as %s: use only one of them", name)
		}
		if string(value) != "null" {
			name = n
			raw = value
		}
	}
	return name, raw
}

// Text reads a string member. It returns "" if the member is absent.
func (o *Object) Text(names ...string) string {
	name, raw := o.Take(names...)
	var text string
	if raw != nil && json.Unmarshal(raw, &text) != nil {
		o.Fail(name, "expected a string")
	}
	return text
}

// Texts reads an array of strings. It returns nil if the member is absent.
func (o *Object) Texts(name string) []string {
	_, raw := o.Take(name)
	var values []*string
	if raw != nil && json.Unmarshal(raw, &values) != nil {
		o.Fail(name, "expected an array of strings")
	}
	var texts []string
	for _, v := range values {
		if v == nil {
			o.Fail(name, "expected an array of strings")
			break
		}
		texts = append(texts, *v)
	}
	return texts
}

// Number reads an integer member. It returns 0 if the member is absent.
func (o *Object) Number(name string) int64 {
	_, raw := o.Take(name)
	var n int64
	if raw != nil && json.Unmarshal(raw, &n) != nil {
		o.Fail(name, "expected an integer")
	}
	return n
}

// Flag reads a boolean member. It returns false if the member is absent.
func (o *Object) Flag(name string) bool { return o.FlagOr(name, false) }

// FlagOr is like [Object.Flag], but returns fallback if the member is absent or null.
func (o *Object) FlagOr(name string, fallback bool) bool {
	_, raw := o.Take(name)
	set := fallback
	if raw != nil && json.Unmarshal(raw, &set) != nil {
		o.Fail(name, "expected true or false")
	}
	return set
}

// Object reads a nested object. It returns an empty object if the member is absent.
func (o *Object) Object(name string) *Object {
	_, raw := o.Take(name)
	inner := &Object{path: o.path + name + ".", firstErr: o.firstErr}
	if raw != nil && !inner.parse(raw) {
		o.Fail(name, "expected an object")
	}
	return inner
}

// List reads an array of objects, and fails if the array is longer than the limit.
func (o *Object) List(name string, limit int) []*Object {
	texts := o.Objects(name)
	if len(texts) > limit {
		o.Fail(name, "%d entries: expected at most %d", len(texts), limit)
		return nil
	}
	list := make([]*Object, len(texts))
	for i, text := range texts {
		list[i] = &Object{path: fmt.Sprintf("%s%s[%d].", o.path, name, i), firstErr: o.firstErr}
		list[i].parse(json.RawMessage(text))
	}
	return list
}

// Objects reads an array of objects, and returns each as compact JSON.
func (o *Object) Objects(name string) []string {
	_, raw := o.Take(name)
	var values []json.RawMessage
	if raw != nil && json.Unmarshal(raw, &values) != nil {
		o.Fail(name, "expected an array of objects")
	}
	var texts []string
	for i, v := range values {
		inner := &Object{path: fmt.Sprintf("%s%s[%d].", o.path, name, i), firstErr: o.firstErr}
		var text bytes.Buffer
		if !inner.parse(v) || json.Compact(&text, v) != nil {
			o.Fail(fmt.Sprintf("%s[%d]", name, i), "expected an object")
		}
		texts = append(texts, text.String())
	}
	return texts
}

// ObjectMap reads all members as objects, in the order of their names. It returns nil if o itself
// is absent.
func (o *Object) ObjectMap() iter.Seq2[string, *Object] {
	if o.members == nil {
		return nil
	}
	return func(yield func(string, *Object) bool) {
		for _, name := range slices.Sorted(maps.Keys(o.members)) {
			inner := &Object{path: o.path + problem.QuoteName(name) + ".", firstErr: o.firstErr}
			if !inner.parse(o.members[name]) {
				o.Fail(problem.QuoteName(name), "expected an object")
			}
			delete(o.members, name)
			if !yield(name, inner) {
				return
			}
		}
	}
}

// TextMap reads all members as strings.
func (o *Object) TextMap() map[string]string {
	texts := make(map[string]string, len(o.members))
	for _, name := range slices.Sorted(maps.Keys(o.members)) {
		var text *string
		if json.Unmarshal(o.members[name], &text) != nil || text == nil {
			o.Fail(problem.QuoteName(name), "expected a string")
			continue
		}
		texts[name] = *text
	}
	clear(o.members)
	return texts
}
