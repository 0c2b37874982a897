package keystore

import (
	"bytes"
	"slices"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// maxPasswordLines is the number of lines of a password file that are also tried one by one.
const maxPasswordLines = 8

// spellings returns the distinct bytes from which programs derive a key for this password, that of
// EIP-2335 first. A keystore does not show which was used. A plain ASCII password has only one.
// The caller clears them.
func (p Password) spellings() [][]byte {
	all := [][]byte{p.normalised()}
	add := func(spelling []byte) {
		if slices.ContainsFunc(all, func(known []byte) bool { return bytes.Equal(known, spelling) }) {
			clear(spelling)
		} else {
			all = append(all, spelling)
		}
	}
	if raw := p.raw.Reveal(); raw != nil {
		add(normalize(*raw))
	}
	whole := p.Reveal()
	defer clear(whole)
	lines := bytes.FieldsFunc(whole, func(r rune) bool { return r == '\n' || r == '\r' })
	for _, line := range lines[:min(len(lines), maxPasswordLines)] {
		for _, text := range [][]byte{line, bytes.TrimSpace(line)} {
			add(normalize(text))
			add(withoutMarks(text))
			add(bytes.Clone(text))
			add(norm.NFC.Append(nil, text...)) // as typed, if an editor changed the file's form
			add(norm.NFD.Append(nil, text...))
		}
	}
	return all
}

// withoutMarks keeps the first character of each NFKD segment, as older versions of Prysm and
// ethdo did.
func withoutMarks(text []byte) []byte {
	var segments norm.Iter
	kept := make([]byte, 0, len(text))
	for segments.Init(norm.NFKD, text); !segments.Done(); {
		if first, _ := utf8.DecodeRune(segments.Next()); first >= ' ' && first != 0x7f {
			kept = utf8.AppendRune(kept, first)
		}
	}
	return kept
}
