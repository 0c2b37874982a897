package action

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// confirmations has the message for each outcome, and the text that replaces the object if its name
// cannot be shown.
var confirmations = map[string]struct{ text, unnamed string }{
	"release":    {"The keys were released from %s.", "the pod"},
	"quarantine": {"The keys of %s were released into quarantine.", "the pod"},
	"withdraw":   {"The request of %s was withdrawn.", "the pod"},
	"retire":     {"The key %s was retired.", "that you chose"},
	"resume":     {"Deposits were resumed from %s.", "the funding account"},
	"pause":      {"Signing was paused for %s.", "the chosen keys"},
	"unpause":    {"The pause was lifted for %s.", "the chosen keys"},
	"update":     {"The logical cloud %s is being updated.", "that you chose"},
	"transfer":   {"Leadership was transferred to %s.", "another member"},
	"restore":    {"The restore %s was confirmed.", "of the backup"},
}

// objectNamePattern matches the objects that a message repeats. The object arrives in the URL, so
// without this check a crafted link could make the page show any sentence.
var objectNamePattern = regexp.MustCompile(`^(all|((key|pod|pool|number) )?[\w./-]{1,320}( in pool [\w.-]{1,64})?)$`)

// Outcome returns what the submitted dialog has done, as the argument for [Done].
func (d *Dialog) Outcome() string { return d.outcome + ":" + d.object }

// Done returns the message that is shown after an action, or "" for an unknown outcome.
func Done(outcome string) string {
	name, object, _ := strings.Cut(outcome, ":")
	c, known := confirmations[name]
	switch target := fsm.ParseTarget(object); {
	case !known:
		return ""
	case !objectNamePattern.MatchString(object):
		object = c.unnamed
	case (name == "pause" || name == "unpause") && target.GetScope() != fsmpb.PauseTarget_SCOPE_UNSPECIFIED:
		object = targetTitle(target)
	case name == "retire":
		object = fmt.Sprintf("%.10s…", object)
	}
	return fmt.Sprintf(c.text, object)
}
