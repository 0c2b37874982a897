package mnemonic

import (
	"crypto/sha256"
	"embed"
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

//go:embed wordlists/*.txt
var listFiles embed.FS

const (
	wordBits = 11
	// abbreviation is how many leading letters are enough to identify a word within its list.
	abbreviation = 4
	// unknown is the index of a word that is not in a list.
	unknown = -1
)

type wordlist struct {
	language string
	words    []string       // words are in NFKD.
	folded   []string       // folded has the same words after fold.
	byStart  map[string]int // byStart maps the abbreviation of a folded word to its index.
}

var englishList = sync.OnceValue(func() *wordlist { return newWordlist("English", "english.txt") })

var lists = sync.OnceValue(func() []*wordlist {
	return []*wordlist{
		englishList(),
		newWordlist("Spanish", "spanish.txt"),
		newWordlist("French", "french.txt"),
		newWordlist("Italian", "italian.txt"),
		newWordlist("Portuguese", "portuguese.txt"),
		newWordlist("Czech", "czech.txt"),
		newWordlist("Japanese", "japanese.txt"),
		newWordlist("Korean", "korean.txt"),
		newWordlist("simplified Chinese", "chinese_simplified.txt"),
		newWordlist("traditional Chinese", "chinese_traditional.txt"),
	}
})

func newWordlist(language, file string) *wordlist {
	text, err := listFiles.ReadFile("wordlists/" + file)
	if err != nil {
		panic(err) // The files are part of the program.
	}
	words := strings.Fields(string(text))
	l := &wordlist{
		language: language,
		words:    words,
		folded:   make([]string, len(words)),
		byStart:  make(map[string]int, len(words)),
	}
	for i, word := range words {
		l.folded[i] = fold(word)
		l.byStart[abbreviate(l.folded[i])] = i
	}
	return l
}

// fold removes Latin accents from a word in NFKD, and composes kana and Hangul so that a syllable
// is one letter.
func fold(word string) string {
	return norm.NFC.String(strings.Map(func(r rune) rune {
		if r >= '\u0300' && r <= '\u036f' {
			return -1
		}
		return r
	}, word))
}

func abbreviate(folded string) string {
	letters := []rune(folded)
	return string(letters[:min(abbreviation, len(letters))])
}

// indexes looks up words, which can be abbreviated and lack their accents.
func (l *wordlist) indexes(typed []string) []int {
	indexes := make([]int, len(typed))
	for i, word := range typed {
		word = fold(word)
		index, found := l.byStart[abbreviate(word)]
		if !found || !strings.HasPrefix(l.folded[index], word) {
			index = unknown
		}
		indexes[i] = index
	}
	return indexes
}

func (l *wordlist) sentence(indexes []int) string {
	words := make([]string, len(indexes))
	for i, index := range indexes {
		words[i] = l.words[index]
	}
	return strings.Join(words, " ")
}

// splitUnspaced splits Japanese or Korean text without spaces into words. The split is unambiguous,
// because no word in these lists is a prefix of another. Any remainder that matches no word becomes
// the last word. It returns nil for other text.
func splitUnspaced(text string) (words []string) {
	if first, _ := utf8.DecodeRuneInString(text); !unicode.In(first, unicode.Hiragana, unicode.Hangul) {
		return nil
	}
	rest := fold(text)
	for _, l := range lists() {
		for len(words) < maxWords {
			index := slices.IndexFunc(l.folded, func(word string) bool { return strings.HasPrefix(rest, word) })
			if index == unknown {
				break
			}
			words = append(words, l.words[index])
			rest = rest[len(l.folded[index]):]
		}
	}
	if rest != "" {
		words = append(words, rest)
	}
	return words
}

func validCount(words int) bool { return words >= minWords && words <= maxWords && words%3 == 0 }

// valid reports whether the indexes are a mnemonic with the right checksum.
func valid(indexes []int) bool {
	if !validCount(len(indexes)) || slices.Contains(indexes, unknown) {
		return false
	}
	var packed [maxWords * wordBits / 8]byte
	defer clear(packed[:])
	for bit := range len(indexes) * wordBits {
		if indexes[bit/wordBits]>>(wordBits-1-bit%wordBits)&1 == 1 {
			packed[bit/8] |= 0x80 >> (bit % 8)
		}
	}
	checksumBits := len(indexes) / 3
	entropy := packed[:4*checksumBits]
	return (sha256.Sum256(entropy)[0]^packed[len(entropy)])>>(8-checksumBits) == 0
}
