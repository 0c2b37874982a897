package mnemonic

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/unicode/norm"
)

const (
	// maxEdits is the maximum edit distance between a mistyped word and the suggested word.
	maxEdits = 2
	// maxLetters is the length above which a word gets no suggestion. No mistyped word is that
	// long.
	maxLetters = 16
)

// diagnose returns an error that says why the words are not a mnemonic.
func diagnose(typed []string) error {
	l, wrong := closestList(typed)
	// Suggest a correction only if few words are unknown. Otherwise the text may be some other
	// secret, and a suggestion would reveal part of it.
	mistyped := len(wrong) > 0 && 3*len(wrong) <= len(typed)
	count := fmt.Sprintf("%d words, expected 12, 15, 18, 21 or 24", len(typed))
	switch {
	case !validCount(len(typed)) && mistyped:
		return fmt.Errorf("%s; word %d is not in the %s word list of BIP-39", count, wrong[0]+1, l.language)
	case !validCount(len(typed)):
		return errors.New(count)
	case len(wrong) == 0:
		return errors.New(
			"wrong checksum: a word is wrong or in the wrong place; if the words are in columns, number them")
	case !mistyped:
		return fmt.Errorf(
			"%d of %d words are not in the closest word list of BIP-39: check that this is the right file",
			len(wrong), len(typed))
	}
	text := fmt.Sprintf("word %d is not in the %s word list of BIP-39", wrong[0]+1, l.language)
	if likely := l.suggest(typed, wrong[0]); likely != "" {
		text += fmt.Sprintf(", perhaps it is %q", norm.NFC.String(likely))
	}
	var others []string
	for _, place := range wrong[1:] {
		others = append(others, strconv.Itoa(place+1))
	}
	if len(others) > 0 {
		text += " (also unknown: word " + strings.Join(others, ", ") + ")"
	}
	return errors.New(text + "; compare it with your written copy")
}

// closestList returns the word list that contains most of the typed words, and the positions of the
// words that it lacks.
func closestList(typed []string) (closest *wordlist, wrong []int) {
	for _, l := range lists() {
		var places []int
		for place, index := range l.indexes(typed) {
			if index == unknown {
				places = append(places, place)
			}
		}
		if closest == nil || len(places) < len(wrong) {
			closest = l
			wrong = places
		}
	}
	return closest, wrong
}

// suggest returns the word that was most likely meant at this position, or "" if no single word
// stands out. The checksum is used only to choose among similarly spelled words. It cannot identify
// the word alone, because up to one word in 16 gives a valid checksum.
func (l *wordlist) suggest(typed []string, place int) string {
	abbreviated := !slices.ContainsFunc(typed, func(word string) bool {
		return word != typed[place] && abbreviate(fold(word)) != fold(word)
	})
	candidates := l.nearest(fold(typed[place]), abbreviated)
	if len(candidates) > 1 {
		indexes := l.indexes(typed)
		candidates = slices.DeleteFunc(candidates, func(index int) bool {
			indexes[place] = index
			return !valid(indexes)
		})
	}
	if len(candidates) != 1 {
		return ""
	}
	return l.words[candidates[0]]
}

// nearest returns the indexes of the words that have the smallest edit distance from the given
// word.
func (l *wordlist) nearest(folded string, abbreviated bool) (indexes []int) {
	letters := []rune(folded)
	if len(letters) > maxLetters {
		return nil
	}
	fewest := min(maxEdits, len(letters)/2)
	for index, word := range l.folded {
		count := editDistance(letters, []rune(word))
		if abbreviated {
			count = min(count, editDistance(letters, []rune(abbreviate(word))))
		}
		if count < fewest {
			fewest = count
			indexes = nil
		}
		if count == fewest {
			indexes = append(indexes, index)
		}
	}
	if index, found := l.byStart[abbreviate(folded)]; found && indexes == nil {
		return []int{index}
	}
	return indexes
}

// editDistance counts added, missing, wrong and swapped letters (optimal string alignment).
// Package smetrics counts bytes and no swaps, so it would suggest other words.
//
//nolint:gosec // nearest bounds the lengths
func editDistance(a, b []rune) int {
	var d [maxLetters + 1][maxLetters + 1]int
	for i := range len(a) + 1 {
		for j := range len(b) + 1 {
			switch {
			case i == 0 || j == 0:
				d[i][j] = i + j
			case a[i-1] == b[j-1]:
				d[i][j] = d[i-1][j-1]
			case i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1]:
				d[i][j] = 1 + min(d[i-1][j], d[i][j-1], d[i-2][j-2])
			default:
				d[i][j] = 1 + min(d[i-1][j], d[i][j-1], d[i-1][j-1])
			}
		}
	}
	return d[len(a)][len(b)]
}
