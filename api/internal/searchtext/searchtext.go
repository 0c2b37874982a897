// Package searchtext says what the text of a search matches, so that all searches of the API and
// the web page understand the same forms:
//
//   - a text matches wherever it occurs, but a number in a name only as a whole, so v-1 does not
//     find v-15;
//   - a text in double quotes matches only a whole name, so "v-1" does not find dev-1;
//   - digits around an ellipsis match the key, hash or address that the page shortens to them.
//
// All texts are in lower case.
package searchtext

import (
	"bytes"
	"encoding/hex"
	"iter"
	"regexp"
	"strings"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// ShownDigits is the number of digits that the web page shows at each end of a long value.
const ShownDigits = 6

// Search is a parsed search. The zero value matches every text and no key.
type Search struct {
	text   string
	quoted bool
	// start and end are the digits with which a value must begin and end.
	start, end string
	// shortened is set if the search has an ellipsis. bare is set if it has neither that nor 0x, so
	// that its digits can come from either end of a value.
	shortened, bare bool
}

var digitsPattern = regexp.MustCompile(`^(0x)?([0-9a-f]{0,96})(?:(…|\.\.\.)([0-9a-f]{0,96}))?$`)

// Parse reads what a person has typed.
func Parse(typed string) Search {
	s := Search{text: strings.ToLower(strings.TrimSpace(typed))}
	if len(s.text) > len(`""`) && strings.HasPrefix(s.text, `"`) && strings.HasSuffix(s.text, `"`) {
		return Search{text: s.text[1 : len(s.text)-1], quoted: true}
	}
	if m := digitsPattern.FindStringSubmatch(s.text); m != nil && m[2]+m[4] != "" {
		s.start = m[2]
		s.end = m[4]
		s.shortened = m[3] != ""
		s.bare = m[1] == "" && !s.shortened
	}
	return s
}

// Text returns the search without its quotes.
func (s Search) Text() string { return s.text }

// Digits counts the digits by which the search selects keys.
func (s Search) Digits() int { return len(s.start) + len(s.end) }

// HasFewDigits reports whether the search has fewer digits than the page shows, so that it is more
// likely a part of a name, or a mistake. After a plain 0x, any number of digits is enough.
func (s Search) HasFewDigits() bool { return (s.bare || s.shortened) && s.Digits() < ShownDigits }

// In reports whether the search matches a part of the text.
func (s Search) In(text string) bool {
	switch {
	case s.quoted:
		return occursAs(text, s.text, isName)
	case s.shortened:
		return s.inShortened(text)
	case s.Digits() > 0 && !s.HasFewDigits():
		return strings.Contains(text, s.text) // It is a part of a key, a hash or an ID.
	default:
		return occursAs(text, s.text, hasWholeNumbers)
	}
}

// occursAs reports whether the text has the part in a place that fits.
func occursAs(text, part string, fits func(text string, from, to int) bool) bool {
	for from := 0; from <= len(text); from++ {
		i := strings.Index(text[from:], part)
		if i < 0 {
			break
		}
		from += i
		if fits(text, from, from+len(part)) {
			return true
		}
	}
	return false
}

func isName(text string, from, to int) bool {
	// A dot belongs to a name, unless it ends a sentence.
	before := strings.TrimSuffix(text[:from], ".")
	after := strings.TrimPrefix(text[to:], ".")
	return (before == "" || !isInName(before[len(before)-1])) && (after == "" || !isInName(after[0]))
}

func hasWholeNumbers(text string, from, to int) bool {
	splitsNumber := func(at int) bool {
		if at == 0 || at == len(text) || !isDigit(text[at-1]) || !isDigit(text[at]) {
			return false
		}
		// Digits before a letter belong to a hash, as in the name of a Deployment's pod.
		rest := strings.TrimLeft(text[at:], "0123456789")
		return rest == "" || !isLetter(rest[0])
	}
	inKey := strings.HasSuffix(strings.TrimRight(text[:from], hexDigits), "0x")
	return inKey || (!splitsNumber(from) && !splitsNumber(to))
}

const hexDigits = "0123456789abcdef"

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func isLetter(c byte) bool { return 'a' <= c && c <= 'z' }

func isInName(c byte) bool { return c == '-' || c == '_' || isLetter(c) || isDigit(c) }

func (s Search) inShortened(text string) bool {
	for {
		_, rest, found := strings.Cut(text, "0x")
		if !found {
			return false
		}
		text = strings.TrimLeft(rest, hexDigits)
		if s.matchesDigits(rest[:len(rest)-len(text)]) {
			return true
		}
	}
}

func (s Search) matchesDigits(digits string) bool {
	if s.bare && strings.HasSuffix(digits, s.start) {
		return true
	}
	return strings.HasPrefix(digits, s.start) && strings.HasSuffix(digits, s.end)
}

// MatchesKey reports whether the search has the first or last digits of a public key.
func (s Search) MatchesKey(pubkey []byte) bool {
	var digits [2 * fsm.PubkeyLength]byte
	return s.Digits() > 0 && s.matchesDigits(string(hex.AppendEncode(digits[:0], pubkey)))
}

// Keys iterates over the keys that match. It reads all keys only if the search does not say how
// they begin.
func (s Search) Keys(view *fsm.View) iter.Seq[*fsmpb.Key] {
	start := s.start
	if s.bare {
		start = ""
	}
	from, _ := hex.DecodeString(start + strings.Repeat("0", len(start)%2))
	last, _ := hex.DecodeString(start + strings.Repeat("f", 2*fsm.PubkeyLength-len(start)))
	return func(yield func(*fsmpb.Key) bool) {
		for k := range view.Keys(from) {
			isPast := s.Digits() == 0 || bytes.Compare(k.GetPubkey(), last) > 0
			if isPast || (s.MatchesKey(k.GetPubkey()) && !yield(k)) {
				return
			}
		}
	}
}
