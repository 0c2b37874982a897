package keystore

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/textfile"
)

// ErrEmptyPassword is returned for a password that is empty after normalization.
var ErrEmptyPassword = errors.New("the password is empty")

// Password encrypts keystores. It prints as "[redacted]".
type Password struct {
	validator.Redacted
	text validator.Hidden[[]byte]
	// raw is the password file's content before decoding. Decryption tries it in addition to text,
	// because other programs and older releases of Keysteward treat a byte-order mark or a blank
	// line as part of the password.
	raw validator.Hidden[[]byte]
}

// NewPassword copies a password in UTF-8, and removes trailing line breaks.
func NewPassword(text []byte) (Password, error) {
	if !utf8.Valid(text) {
		return Password{}, errors.New("the password is not UTF-8")
	}
	kept := bytes.Clone(bytes.TrimRight(text, "\r\n"))
	password := Password{text: validator.Hide(&kept)}
	if password.empty() {
		return Password{}, ErrEmptyPassword
	}
	return password, nil
}

// ReadPassword reads a password file. It accepts the text encodings that editors commonly use.
func ReadPassword(name string) (Password, error) {
	password, err := ReadExistingPassword(name)
	if err == nil && password.empty() {
		return Password{}, fmt.Errorf("%s: %w", name, ErrEmptyPassword)
	}
	return password, err
}

// ReadExistingPassword reads the password file of an existing keystore. It accepts an empty
// password, because such a keystore can have one. Encrypting with an empty password fails with
// ErrEmptyPassword.
func ReadExistingPassword(name string) (Password, error) {
	raw, err := textfile.Read(name)
	if err != nil {
		return Password{}, err
	}
	defer clear(raw)
	password, err := decodePassword(raw)
	if err != nil {
		return Password{}, fmt.Errorf("%s: %w", name, err)
	}
	return password, nil
}

func decodePassword(raw []byte) (Password, error) {
	text, err := textfile.Decode(raw)
	switch {
	case errors.Is(err, textfile.ErrEncoding) && utf8.Valid(raw):
		// Decode rejects valid UTF-8 if it contains NUL bytes. Accept such a password anyway,
		// because EIP-2335 removes control characters before the password is used.
		text = bytes.Clone(bytes.TrimRight(raw, "\r\n"))
	case err != nil && !errors.Is(err, textfile.ErrEmpty):
		return Password{}, err
	}
	password := Password{text: validator.Hide(&text)}
	if exact, err := NewPassword(raw); err == nil {
		password.raw = exact.text
	}
	return password, nil
}

// RandomPassword returns 32 random bytes as 64 hexadecimal digits.
func RandomPassword(random io.Reader) (Password, error) {
	var raw [32]byte
	defer clear(raw[:])
	if _, err := io.ReadFull(random, raw[:]); err != nil {
		return Password{}, fmt.Errorf("generate password: %w", err)
	}
	text := hex.AppendEncode(nil, raw[:])
	return Password{text: validator.Hide(&text)}, nil
}

// Reveal returns a copy of the password, as in a password file.
func (p Password) Reveal() []byte {
	if text := p.text.Reveal(); text != nil {
		return bytes.Clone(*text)
	}
	return nil
}

// Zero clears the password from memory.
func (p Password) Zero() {
	for _, secret := range []*[]byte{p.text.Reveal(), p.raw.Reveal()} {
		if secret != nil {
			clear(*secret)
		}
	}
}

func (p Password) isSet() bool { return p.text.Reveal() != nil }

func (p Password) empty() bool {
	text := p.normalized()
	defer clear(text)
	return len(text) == 0
}

func (p Password) normalized() []byte {
	text := p.Reveal()
	defer clear(text)
	return normalize(text)
}

// normalize prepares a password for key derivation as EIP-2335 specifies: it converts the text to
// NFKD and removes control characters.
func normalize(text []byte) []byte {
	decomposed := norm.NFKD.Append(nil, text...)
	defer clear(decomposed)
	return bytes.Map(func(r rune) rune {
		if r < 0x20 || (r >= 0x7f && r <= 0x9f) {
			return -1
		}
		return r
	}, decomposed)
}

// maxPasswordLines bounds how many lines of a password file are tried as separate passwords.
const maxPasswordLines = 8

// encodings returns the distinct byte strings that different programs pass to the key derivation
// for this password. The form that EIP-2335 specifies comes first. All have to be tried, because a
// keystore does not record which form was used. A plain ASCII password has only one encoding. The
// caller must clear the result.
func (p Password) encodings() [][]byte {
	all := [][]byte{p.normalized()}
	add := func(encoding []byte) {
		if slices.ContainsFunc(all, func(known []byte) bool { return bytes.Equal(known, encoding) }) {
			clear(encoding)
		} else {
			all = append(all, encoding)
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
			// An editor may have changed the Unicode normalization form of what the user typed, so
			// NFC and NFD are both tried.
			add(norm.NFC.Append(nil, text...))
			add(norm.NFD.Append(nil, text...))
		}
	}
	return all
}

// withoutMarks strips accents and other combining marks from a password, as older versions of Prysm
// and ethdo did. It keeps only the first character of each NFKD segment.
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
