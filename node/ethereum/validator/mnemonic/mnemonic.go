// Package mnemonic creates BIP-39 mnemonics, and reads them as people write them down.
//
// The seed is derived from the text of the words, so misreading a word would silently produce different keys. Therefore a
// text is accepted only if it is unambiguous, and typing errors are reported but never corrected.
package mnemonic

import (
	"fmt"
	"slices"
	"strings"
)

const (
	minWords = 12
	maxWords = 24
)

// Parse returns the sentence from which the seed is derived: whole words in NFKD, separated by
// single spaces. An error contains nothing of the text, except at most one suggested word.
func Parse(text string) (string, error) {
	typed, err := wordsOf(text)
	if err != nil {
		return "", err
	}
	var readings, languages []string
	for _, l := range lists() {
		indexes := l.indexes(typed)
		if !valid(indexes) {
			continue
		}
		sentence := l.sentence(indexes)
		if sentence == strings.Join(typed, " ") {
			// Accept a text that is a valid mnemonic exactly as typed, because BIP-39 defines its seed. It does not matter
			// whether its words could also be abbreviations in another language.
			return sentence, nil
		}
		if !slices.Contains(readings, sentence) {
			readings = append(readings, sentence)
			languages = append(languages, l.language)
		}
	}
	switch len(readings) {
	case 0:
		return "", diagnose(typed)
	case 1:
		return readings[0], nil
	}
	return "", fmt.Errorf("ambiguous: it is valid in %s, with different keys: write the words in full, with their accents",
		strings.Join(languages, " and "))
}
