// Package refusaltext turns the refusals of the state machine into messages for users. The state
// machine records only reasons with arguments, because its records are hashed. The messages in this
// package can change with any version.
package refusaltext

import (
	"fmt"
	"regexp"

	"github.com/keysteward/keysteward/fsm/audit"
)

// Of turns the detail field of a refusal, or of its audit record, into a message for users. It
// expects a reason followed by arguments, such as:
//
//	fence-outdated fence=3 pod=ns/a current=4
//
// A detail in any other form is returned unchanged. For example, a cluster whose feature level is
// below fsm.RefusalCodeLevel stores complete sentences.
func Of(detail string) string {
	refusal, ok := audit.ParseRefusal(detail)
	text, known := messages[refusal.Reason]
	if !known || !ok {
		return detail
	}
	text = placeholder.ReplaceAllStringFunc(text, func(name string) string {
		value, has := refusal.Arguments[name[1:len(name)-1]]
		ok = ok && has
		return value
	})
	if !ok {
		return detail
	}
	if refusal.LeftOut > 0 {
		return fmt.Sprintf(
			"earlier refusals not recorded in the audit log: %d; this refusal: %s",
			refusal.LeftOut,
			text,
		)
	}
	return text
}

var placeholder = regexp.MustCompile(`\{[a-z-]+\}`)
