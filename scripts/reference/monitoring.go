package main

import (
	"fmt"
	"strings"

	"github.com/keysteward/keysteward/fsm/signerreason"
)

// withItemTables returns docs/reference/items.md with current tables.
func withItemTables(page string) (string, error) {
	return withSection(page, "api/attention", attentionTables())
}

// withReasonTable returns docs/operate/monitoring.md with a current table of the signer's reasons.
func withReasonTable(page string) (string, error) {
	return withSection(page, "fsm/signerreason", reasonTable())
}

// withSection replaces the text between the marker that names the source and the next end marker.
func withSection(page, source, section string) (string, error) {
	begin := "<!-- From here on, make generate writes the text from " + source + ". -->\n"
	const end = "<!-- End of the generated text. -->\n"
	before, rest, _ := strings.Cut(page, begin)
	_, after, found := strings.Cut(rest, end)
	if !found {
		return "", fmt.Errorf("the page lacks the line %q, or after it %q", begin, end)
	}
	return before + begin + section + "\n" + end + after, nil
}

func reasonTable() string {
	var table strings.Builder
	table.WriteString("\n| reason | final | meaning |\n| --- | --- | --- |\n")
	for _, r := range signerreason.All() {
		final := "no"
		if r.Class == signerreason.Final {
			final = "yes"
		}
		fmt.Fprintf(&table, "| `%s` | %s | %s |\n", r.Code, final, r.Meaning)
	}
	return table.String()
}
