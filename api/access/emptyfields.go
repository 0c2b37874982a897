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

// An empty value never grants access. In the files of tokens, certificates and OIDC roles, a field
// of an entry can be present but empty: a template variable was not set, or the last item of a list
// was deleted. If the field counted as absent, the entry would match more callers or give them more
// access. So such an entry is ignored. The rest of the file still applies, because earlier versions
// accepted such files, and a server must still start after an upgrade.

// IgnoredEntry is an entry of a server's file that is ignored, because one of its fields is empty.
type IgnoredEntry struct {
	// File is the path of the file.
	File string
	// Entry says which entry it is, such as "user 2 at line 5".
	Entry string
	Field string
}

// IgnoredEntries returns the ignored entries of this node's files of tokens, certificates and OIDC
// roles.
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

// findEmptyFields finds the entries with an empty field in a file that has been decoded without an
// error. list is the JSON key of the array of entries. narrowing names the fields that restrict an
// entry in this kind of file; the limits that all files share are always checked.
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

// describe names the ignored entries in file order. list is the JSON key of the array of entries,
// and noun is the word for one entry, such as "user".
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
