package textfile

import (
	"bytes"
	"fmt"
)

// PasteHint looks for signs that YAML was copied from a web page or a chat. It returns a hint to append to a parse error,
// such as "; line 3 is indented with a tab", or an empty string.
func PasteHint(text []byte) string {
	n := 0
	for line := range bytes.Lines(text) {
		n++
		switch content := bytes.TrimLeft(line, " "); {
		case bytes.HasPrefix(content, []byte("```")):
			return fmt.Sprintf("; line %d is a Markdown code fence", n)
		case bytes.HasPrefix(content, []byte("\t")):
			return fmt.Sprintf("; line %d is indented with a tab", n)
		case bytes.ContainsAny(content, "\u00a0\u202f\u200b\u3000"):
			return fmt.Sprintf("; line %d has a no-break or other special space", n)
		}
	}
	return ""
}
