// Package mnemonic creates BIP-39 mnemonics, and reads them as people write them down.
//
// The seed is derived from the text of the words, so misreading a word would silently produce
// different keys. Therefore a text is accepted only if it is unambiguous, and typing errors are
// reported but never corrected.
package mnemonic

import (
	"crypto/sha256"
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
			// Accept a text that is a valid mnemonic exactly as typed, because BIP-39 defines its
			// seed. It does not matter whether its words could also be abbreviations in another
			// language.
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
	return "", fmt.Errorf(
		"ambiguous: the words are valid in %s, and each language gives different keys: "+
			"write the words in full, with their accents",
		strings.Join(languages, " and "))
}

// Encode returns the 24 English words for 256 bits of entropy, separated by single spaces.
func Encode(entropy [32]byte) string {
	defer clear(entropy[:])
	checksum := sha256.Sum256(entropy[:])
	var packed [maxWords * wordBits / 8]byte
	defer clear(packed[:])
	copy(packed[:], entropy[:])
	packed[len(entropy)] = checksum[0]
	indexes := make([]int, maxWords)
	defer clear(indexes)
	for bit := range maxWords * wordBits {
		if packed[bit/8]&(0x80>>(bit%8)) != 0 {
			indexes[bit/wordBits] |= 1 << (wordBits - 1 - bit%wordBits)
		}
	}
	return englishList().sentence(indexes)
}
