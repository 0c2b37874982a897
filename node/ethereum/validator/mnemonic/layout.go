package mnemonic

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/unicode/norm"
)

var (
	invisible = regexp.MustCompile(`\p{Cf}`)
	// heading matches the usual titles above a mnemonic, and the title that keysteward init writes.
	// Other text is not skipped, because it could be a passphrase.
	heading = regexp.MustCompile(
		`^[^\pL\d]*(this mnemonic restores[^\r\n\d]*|` +
			`(mnemonic|(mnemonic|seed|(secret )?recovery) (phrase|words)|words)"? *[:=])`)
	// token matches a number, a Chinese word, a word with a mistyped digit in it, or another word.
	token = regexp.MustCompile(`(\d+)(?:(?:st|nd|rd|th)(?:[^\pL\pM\d]|$))?|\p{Han}|[a-z]+\d[a-z]+|[\pL\pM]+`)
	// unnumberedToken matches the words and numbers of a text that has too few numbers to be a
	// numbered list. In such a text, a digit next to a letter is a typing error and belongs to the
	// word.
	unnumberedToken = regexp.MustCompile(`\d*[a-z][\pL\pM\d]*|` + token.String())
	digits          = regexp.MustCompile(`\d+`)
)

// label is a number that gives a word's position in the mnemonic, such as the 3 in "3. cable".
type label struct {
	number int
	next   int // next is the index of the word that follows the number.
}

// wordsOf returns the words in lower case and NFKD, in the order of their numbers if they have any.
func wordsOf(text string) ([]string, error) {
	text = strings.ToLower(norm.NFKD.String(text))
	text = heading.ReplaceAllString(invisible.ReplaceAllString(text, ""), "")
	var words []string
	var labels []label
	tokens := token
	if len(digits.FindAllString(text, 3)) < 3 {
		tokens = unnumberedToken
	}
	for _, match := range tokens.FindAllStringSubmatch(text, -1) {
		if match[1] == "" {
			words = append(words, match[0])
			continue
		}
		number, err := strconv.Atoi(match[1])
		if err != nil || number > 2*maxWords {
			return nil, errors.New(
				"the file has a number that is not the position of a word: keep only the words and their numbers")
		}
		labels = append(labels, label{number, len(words)})
	}
	if len(labels) > 0 {
		return orderByNumbers(withoutCaptions(words, labels), labels)
	}
	if len(words) < minWords {
		if split := splitUnspaced(strings.Join(words, "")); len(split) > len(words) {
			return split, nil
		}
	}
	return words, nil
}

// withoutCaptions removes the caption "word" from text such as "Word 1: cable". But "word" can also
// be part of a mnemonic, because it is in the English BIP-39 list. So it is removed only if every
// entry has the form "word NUMBER WORD".
func withoutCaptions(words []string, labels []label) []string {
	if len(words) != 2*len(labels) {
		return words
	}
	var kept []string
	for i, l := range labels {
		if l.next != 2*i+1 || words[2*i] != "word" {
			return words
		}
		kept = append(kept, words[l.next])
	}
	return kept
}

// orderByNumbers puts the words of a numbered mnemonic in the order of their numbers, which can
// start at 1 or 0. If there are as many numbers as words, the nth number belongs to the nth word,
// whether it is written before, after or above it. Otherwise each number belongs to the next word,
// and the words after that continue the count, as in "1. cable fence 3. ocean".
func orderByNumbers(words []string, labels []label) ([]string, error) {
	first := 1
	if slices.ContainsFunc(labels, func(l label) bool { return l.number == 0 }) {
		first = 0
	}
	numbers := make(map[int]int, len(labels))
	for i, l := range labels {
		if len(labels) == len(words) {
			l.next = i
		}
		if _, taken := numbers[l.next]; taken || l.next == len(words) {
			return nil, fmt.Errorf(
				"a number without a word follows the first %d words: add the word or remove the number",
				l.next,
			)
		}
		numbers[l.next] = l.number - first
	}
	sorted := make([]string, len(words))
	place := 0
	for i, word := range words {
		if number, has := numbers[i]; has {
			place = number
		}
		if place < len(sorted) {
			sorted[place] = word
		}
		place++
	}
	if missing := slices.Index(sorted, ""); missing >= 0 {
		return nil, fmt.Errorf(
			"found %d words, but no word with number %d: number each word once, and remove other text",
			len(words),
			missing+first,
		)
	}
	return sorted, nil
}
