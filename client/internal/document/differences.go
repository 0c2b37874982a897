package document

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
)

// Differences returns one line for each field in which two API objects differ. It ignores the
// status and the constant fields that servers add. If old is nil, it lists the fields of wanted.
func Differences(old, wanted any) []string {
	oldFields := fieldsOf(old)
	wantedFields := fieldsOf(wanted)
	all := maps.Clone(oldFields)
	maps.Copy(all, wantedFields)
	var lines []string
	for _, field := range slices.Sorted(maps.Keys(all)) {
		if old == nil {
			lines = append(lines, field+": "+wantedFields[field])
		} else if oldFields[field] != wantedFields[field] {
			lines = append(lines,
				field+": "+cmp.Or(oldFields[field], "(none)")+" -> "+cmp.Or(wantedFields[field], "(none)"))
		}
	}
	return lines
}

func fieldsOf(object any) map[string]string {
	var sections struct{ Metadata, Spec map[string]any }
	decoder := json.NewDecoder(strings.NewReader(jsonText(object)))
	decoder.UseNumber()
	_ = decoder.Decode(&sections) // The text was just encoded, so it is valid.
	delete(sections.Metadata, "name")
	maps.DeleteFunc(sections.Metadata, func(_ string, value any) bool { return value == "" })
	fields := map[string]string{}
	flatten(fields, "", sections.Metadata)
	flatten(fields, "", sections.Spec)
	if fields["namespace"] == `""` {
		fields["namespace"] = "(cluster-wide)"
	}
	maps.DeleteFunc(fields, func(field, value string) bool {
		defaultLevel := field == "level" && value == `"1"`
		defaultType := field == "user.type" && value == `"certificate"`
		return defaultLevel || defaultType || field == "labels."+wire.PodSecurityDefault
	})
	return fields
}

func flatten(fields map[string]string, prefix string, object map[string]any) {
	for name, value := range object {
		if inner, ok := value.(map[string]any); ok {
			flatten(fields, prefix+name+".", inner)
		} else {
			fields[prefix+name] = jsonText(value)
		}
	}
}

func jsonText(value any) string {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return err.Error()
	}
	return strings.TrimSpace(text.String())
}

// These are the values of Change.Operation.
const (
	Add    = "add"
	Modify = "change"
	Remove = "remove"
	// Keep marks something that the document no longer lists, but that stays because the caller did
	// not ask to prune.
	Keep = "keep"
)

// Change is one difference between a document and the cluster.
type Change struct {
	Operation string   `json:"operation"`
	Kind      string   `json:"kind"`
	Name      string   `json:"name"`
	Details   []string `json:"details,omitempty"`

	// Send applies the change. It is nil if there is nothing to send.
	Send func(context.Context) error `json:"-"`
	// Body is the object that Send sends for a cloud, if any.
	Body any `json:"-"`
}

// EndsDispute is added to the details of a change that applies a disputed cloud or pool again. An
// object is disputed if a restored backup has a different version of it than the state that the
// restore replaced.
const EndsDispute = "ends the dispute shown by keysteward restore status"
