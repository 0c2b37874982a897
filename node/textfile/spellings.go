package textfile

import (
	"bytes"
	"slices"

	"golang.org/x/text/unicode/norm"
)

// Spellings returns the distinct byte sequences that can represent this password. A program that
// does not normalize Unicode may have used any of them. They are the text as given, its composed
// form (NFC) and its decomposed form (NFD), followed by each of these with a byte-order mark in
// front. The results are new slices, which the caller clears.
func Spellings(text []byte) [][]byte {
	all := [][]byte{bytes.Clone(text)}
	for _, form := range []norm.Form{norm.NFC, norm.NFD} {
		other := form.Append(nil, text...)
		if slices.ContainsFunc(all, func(known []byte) bool { return bytes.Equal(known, other) }) {
			clear(other)
			continue
		}
		all = append(all, other)
	}
	for _, plain := range all {
		all = append(all, slices.Concat([]byte(Mark), plain))
	}
	return all
}

// Clear clears the result of Spellings.
func Clear(spellings [][]byte) {
	for _, s := range spellings {
		clear(s)
	}
}
