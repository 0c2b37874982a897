// Package shell quotes words for the commands that people paste from the API's answers and pages into a terminal.
package shell

import (
	"regexp"
	"strings"
)

var plainWord = regexp.MustCompile(`^[A-Za-z0-9._/:-][A-Za-z0-9._/:@-]*$`)

// Join makes a command line of words, and quotes them where necessary. They can contain names that callers have chosen.
func Join(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = word
		if !plainWord.MatchString(word) {
			quoted[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(quoted, " ")
}
