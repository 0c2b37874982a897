package kit

import (
	"strings"

	"github.com/rivo/uniseg"
)

// Wrap splits a text at spaces into lines of at most width columns; 0 is no limit. Longer words stay
// whole.
func Wrap(text string, width int) []string {
	if width <= 0 || uniseg.StringWidth(text) <= width {
		return []string{text}
	}
	lines := []string{""}
	for word := range strings.FieldsSeq(text) {
		switch line := &lines[len(lines)-1]; {
		case *line == "":
			*line = word
		case uniseg.StringWidth(*line+" "+word) <= width:
			*line += " " + word
		default:
			lines = append(lines, word)
		}
	}
	return lines
}

// wrapAnywhere splits a text into lines of at most width columns. Unlike Wrap, it also splits words that are too long,
// preferably after punctuation.
func wrapAnywhere(text string, width int) (lines []string) {
	for _, line := range Wrap(text, width) {
		for line != "" {
			part := firstColumns(line, width)
			if i := strings.LastIndexAny(part, "/,.=-"); part != line && i >= len(part)/3 {
				part = part[:i+1]
			}
			lines = append(lines, part)
			line = line[len(part):]
		}
	}
	return lines
}

// firstColumns returns the longest prefix of text that fits into width columns. The prefix has at least one character.
func firstColumns(text string, width int) string {
	if len(text) <= width {
		return text
	}
	for characters := uniseg.NewGraphemes(text); characters.Next(); {
		width -= characters.Width()
		if from, _ := characters.Positions(); width < 0 && from > 0 {
			return text[:from]
		}
	}
	return text
}

func Padded(text string, width int) string {
	return text + strings.Repeat(" ", max(0, width-uniseg.StringWidth(text)))
}
