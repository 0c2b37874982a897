package attention

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// leastRemedyWords is the length of the shortest sentence that says what to do.
const leastRemedyWords = 5

var (
	heading = regexp.MustCompile(`(?m)^##+ `)
	// linkToItems matches a link to the tables of items, from which the reader came.
	linkToItems = regexp.MustCompile(`monitoring\.md(\)|#what-needs-attention|#items-about)`)
	namesOrLink = regexp.MustCompile("`[^`]*`|\\[[^]]*\\]\\([^)]*\\)")
	word        = regexp.MustCompile(`\pL+`)
)

// runbookSections returns the text below each heading, by the heading's anchor.
func runbookSections(t *testing.T) map[string]string {
	t.Helper()
	sections := make(map[string]string)
	for _, section := range heading.Split(read(t, "docs/runbook.md"), -1)[1:] {
		title, text, _ := strings.Cut(section, "\n")
		sections[strings.ToLower(strings.ReplaceAll(title, " ", "-"))] = text
	}
	return sections
}

// remedyIn returns what a section says about a code: its row if a table names it, else the whole
// section. It returns "" if the section does not name the code.
func remedyIn(section, code string) string {
	for line := range strings.Lines(section) {
		if !strings.Contains(line, "`"+code+"`") {
			continue
		}
		if strings.HasPrefix(line, "|") {
			return line
		}
		return section
	}
	return ""
}

func TestEveryKindLinksToItsRemedy(t *testing.T) {
	t.Parallel()
	sections := runbookSections(t)
	for _, k := range All() {
		remedy := remedyIn(sections[k.Runbook()], k.Code())
		ownWords := word.FindAllString(namesOrLink.ReplaceAllString(remedy, ""), -1)
		assert.GreaterOrEqual(t, len(ownWords), leastRemedyWords,
			"docs/runbook.md#%s must name %s and say what to do", k.Runbook(), k.Code())
		assert.NotRegexp(t, linkToItems, remedy, "the remedy of %s leads back to the list of items", k.Code())
	}
}
