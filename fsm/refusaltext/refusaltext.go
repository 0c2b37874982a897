// Package refusaltext turns the refusals of the state machine into messages for users. The state machine records only
// reasons with arguments, because its records are hashed. The messages in this package can change with any version.
package refusaltext

import (
	"regexp"
	"strconv"
	"strings"
)

// Of turns the detail field of a refusal, or of its audit record, into a message for users. It expects a reason followed by
// arguments, such as:
//
//	fence-outdated fence=3 pod=ns/a current=4
//
// A detail in any other form is returned unchanged. For example, a cluster whose feature level is below fsm.RefusalCodeLevel
// stores complete sentences.
func Of(detail string) string {
	reason := detail
	earlier := ""
	if counted, ok := strings.CutPrefix(detail, "left-out="); ok {
		earlier, reason, _ = strings.Cut(counted, " ")
		earlier = "earlier refusals without a record: " + earlier + "; "
	}
	reason, list, _ := strings.Cut(reason, " ")
	text, known := words[reason]
	values, ok := arguments(list)
	if !known || !ok {
		return detail
	}
	text = placeholder.ReplaceAllStringFunc(text, func(name string) string {
		value, has := values[name[1:len(name)-1]]
		ok = ok && has
		return value
	})
	if !ok {
		return detail
	}
	return earlier + text
}

var placeholder = regexp.MustCompile(`\{[a-z-]+\}`)

// arguments parses a list of name=value pairs, in which a value with spaces is quoted. Long audit details are truncated, and
// parsing such a list can fail.
func arguments(list string) (values map[string]string, ok bool) {
	values = make(map[string]string)
	for list != "" {
		name, rest, ok := strings.Cut(list, "=")
		if !ok {
			return nil, false
		}
		value, after, _ := strings.Cut(rest, " ")
		if strings.HasPrefix(rest, `"`) {
			quoted, err := strconv.QuotedPrefix(rest)
			if err != nil {
				return nil, false
			}
			value, err = strconv.Unquote(quoted)
			if err != nil {
				return nil, false
			}
			after = strings.TrimPrefix(rest[len(quoted):], " ")
		}
		values[name] = value
		list = after
	}
	return values, true
}
