package access

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/textfile"
)

// An empty value never grants. A field of an entry can be present but empty because a template's
// variable was not set, or because its last name was deleted. If it counted as absent, the entry
// would match more callers or give them more. So such an entry is ignored. The rest of the file
// still applies, because earlier versions have accepted it and a server must survive its upgrade.

// IgnoredEntry is an entry of a server's file that is ignored, because one of its fields is empty.
type IgnoredEntry struct {
	// File is the path of the file.
	File string
	// Entry says which entry it is, such as "user 2 at line 5".
	Entry string
	Field string
}

// IgnoredEntries returns such entries of this node's files of tokens, certificates and OIDC roles.
func (g *Gate) IgnoredEntries() (all []IgnoredEntry) {
	if f := g.cfg.Tokens; f != nil {
		all = append(all, f.file.ignored()...)
	}
	if f := g.cfg.Certificates; f != nil {
		all = append(all, f.file.ignored()...)
	}
	if f := g.cfg.Users; f != nil {
		all = append(all, f.file.ignored()...)
	}
	return all
}

// emptyFields maps the position of each entry that must be ignored to its empty field.
type emptyFields map[int]string

// findEmptyFields reads the entries of the member list in a file that has been decoded without an
// error. The fields in narrowing restrict an entry, in addition to the limits that all files have.
func findEmptyFields(data []byte, list string, narrowing ...string) emptyFields {
	var file map[string][]map[string]any
	_ = json.Unmarshal(data, &file) // decodeFile has reported all faults.
	found := make(emptyFields)
	for name, entries := range file {
		for i, entry := range entries {
			if field := emptyField(entry, narrowing); field != "" && strings.EqualFold(name, list) {
				found[i] = field
			}
		}
	}
	return found
}

func emptyField(entry map[string]any, narrowing []string) string {
	// Like package json, this ignores the case of names.
	has := func(field string, wantEmpty bool) bool {
		for name, value := range entry {
			list, isList := value.([]any)
			empty := value == nil || value == "" || (isList && len(list) == 0)
			if strings.EqualFold(name, field) && empty == wantEmpty {
				return true
			}
		}
		return false
	}
	limits := wire.UnsafeLimits(func(limit string) bool { return has(limit, false) })
	if entry["role"] == string(RoleUser) {
		limits = nil // That role has no limits to lose.
	}
	for _, field := range slices.Concat(narrowing, limits) {
		if has(field, true) {
			return field
		}
	}
	return ""
}

// describe names the entries in the order of the file. The noun is that of one entry of the member
// list.
func (e emptyFields) describe(data []byte, list, noun string) (ignored []IgnoredEntry) {
	const limit = 100 // Finding a line reads the file again.
	for _, i := range slices.Sorted(maps.Keys(e))[:min(len(e), limit)] {
		ignored = append(ignored, IgnoredEntry{
			Entry: fmt.Sprintf("%s %d%s", noun, i+1, textfile.ItemLine(data, list, i)),
			Field: e[i],
		})
	}
	return ignored
}

// withoutIgnoredEntries returns the entries that are not ignored.
func withoutIgnoredEntries[T any](entries []T, ignored emptyFields) (kept []T) {
	for i, entry := range entries {
		if ignored[i] == "" {
			kept = append(kept, entry)
		}
	}
	return kept
}
