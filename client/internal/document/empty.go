package document

import (
	"fmt"

	"go.yaml.in/yaml/v3"
)

// An empty value never grants or deletes. A field can be present but empty because a template's variable was not set, or because
// its last entry was deleted. It would then count as absent, so it is refused where that is the wider or the destructive choice.

// checkEmpty refuses an empty field that is unsafe, and warns of any other that has no value at all.
func (d *decoder) checkEmpty(parent, name string, node *yaml.Node) error {
	empty := isNull(node) || (node.Value == "" && len(node.Content) == 0)
	switch effect := d.syntax.UnsafeIfEmpty[parent+"."+name]; {
	case empty && effect != "":
		return fmt.Errorf("line %d: %s is empty, so %s: give it a value, or remove the field", node.Line, name, effect)
	case isNull(node) && name != "status":
		d.warnings = append(d.warnings,
			fmt.Sprintf("line %d: %s has no value, and counts as absent: give it one, or remove the field", node.Line, name))
	}
	return nil
}
