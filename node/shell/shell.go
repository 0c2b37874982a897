// Package shell quotes words for the commands that people paste into a POSIX shell.
//
// The shell parses every result back into the original text, so it is safe to pass untrusted text,
// such as a name that a caller has chosen. The functions differ only in the punctuation that they
// leave without quotes.
package shell

import (
	"regexp"
	"strings"
)

var (
	plainName = regexp.MustCompile(`^[\w./:-][\w./:@-]*$`)
	plainWord = regexp.MustCompile(`^[\w./:@,+-]+$`)
	plainPath = regexp.MustCompile(`^[\w./:@,+%=-]+$`)
)

// Quote returns the text in single quotes, whatever it contains.
func Quote(text string) string {
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// Join makes a command line of words, and quotes them where necessary.
func Join(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = quoteUnless(plainName, word)
	}
	return strings.Join(quoted, " ")
}

// Word quotes one word where necessary. Unlike [Join], it needs no quotes for "," and "+", as in a
// list of servers or an email address, nor for a leading "@".
func Word(text string) string { return quoteUnless(plainWord, text) }

// Path is like [Word], and also needs no quotes for "%" and "=".
func Path(path string) string { return quoteUnless(plainPath, path) }

func quoteUnless(plain *regexp.Regexp, text string) string {
	if plain.MatchString(text) {
		return text
	}
	return Quote(text)
}
