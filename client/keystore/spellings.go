package keystore

import (
	"bytes"
	"slices"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// maxPasswordLines bounds how many lines of a password file are tried as separate passwords.
const maxPasswordLines = 8

// spellings returns the distinct byte strings that different programs pass to the key derivation for this password. The form
// that EIP-2335 specifies comes first. All have to be tried, because a keystore does not record which form was used. A plain
// ASCII password has only one spelling. The caller must clear the result.
func (p Password) spellings() [][]byte {
	all := [][]byte{p.normalized()}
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
			// An editor may have changed the Unicode normalization form of what the user typed, so NFC and NFD are both tried.
			add(norm.NFC.Append(nil, text...))
			add(norm.NFD.Append(nil, text...))
		}
	}
	return all
}

// withoutMarks strips accents and other combining marks from a password, as older versions of Prysm and ethdo did. It keeps
// only the first character of each NFKD segment.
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
