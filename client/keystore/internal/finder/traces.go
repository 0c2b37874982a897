package finder

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
)

// The parsers know only some formats, so a file can contain keys that they do not find. Each file
// is therefore also scanned for traces of keys, without regard to its syntax. A file is harmless
// only if the parsers have accounted for all its traces.

const (
	reasonUnread    = "contains a key or an archive in an unreadable form: save it as a separate file, without base64"
	reasonEncrypted = "encrypted or external values, which may contain keys: " +
		"decrypt or fetch them, or move the file away"

	// minEncoded is the length of the shortest base64 text that is examined. A secret key alone is
	// longer.
	minEncoded = 40
	// scanOverlap is larger than an encoded keystore, so that every keystore lies entirely within
	// one window of a scan.
	scanOverlap = 8 << 10
)

var (
	// keystoreMessage matches a keystore's checksum, and the start of its ciphertext, in any
	// quotes. Both identify the keystore.
	keystoreMessage = regexp.MustCompile(`message\W{1,16}([0-9a-f]{64})`)
	// encodedArchives are the beginnings of zip and gzip files in base64.
	encodedArchives = []string{"UEsDB", "H4sI"}
	// encryptedValues are what SOPS, Ansible Vault, age and OpenPGP put into a document, in lower
	// case.
	encryptedValues = []string{"enc[aes256_gcm,", "$ansible_vault;", "-----begin age ", "-----begin pgp message"}
)

// keyTraces are the indications that a text contains keys.
type keyTraces struct {
	// messages identify keystores; see keystoreMessage.
	messages []string
	// opaque is the reason to expect keys that cannot be identified, or empty.
	opaque string
	// marked says that the text is worth parsing; see markers.
	marked bool
}

// scanRest scans what follows the head of a file, with little memory. It fails if the rest has more
// than limit bytes.
func (t *keyTraces) scanRest(head []byte, rest io.Reader, limit int64) error {
	window := make([]byte, scanOverlap+headSize)
	defer clear(window)
	copy(window, head[len(head)-scanOverlap:])
	for range limit / headSize {
		n, err := io.ReadFull(rest, window[scanOverlap:])
		t.scan(window[:scanOverlap+n])
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil
		}
		if err != nil {
			return err
		}
		copy(window, window[headSize:])
	}
	return fmt.Errorf("more than %d MiB of text, which may contain keys: move the file away", limit>>20)
}

func (t *keyTraces) scan(raw []byte) {
	folded := foldASCII(raw)
	defer clear(folded)
	t.marked = t.marked || hasMarker(folded)
	t.addMessages(folded)
	if isBinary(folded) {
		return
	}
	if containsAny(folded, encryptedValues...) {
		t.opaque = reasonEncrypted
	}
	joined := joinLines(raw)
	defer clear(joined)
	for run := range bytes.FieldsFuncSeq(joined, isNotBase64) {
		isHex := len(bytes.TrimLeft(run, "0123456789abcdefx")) == 0
		if len(run) >= minEncoded && !isHex {
			t.scanEncoded(run)
		}
	}
}

// scanEncoded scans a run of base64 characters. Other words can precede the encoded text, so it
// tries each alignment.
func (t *keyTraces) scanEncoded(run []byte) {
	if startsWith(run, encodedArchives...) {
		t.opaque = reasonUnread
	}
	decoded := make([]byte, len(run))
	defer clear(decoded)
	for offset := range 4 {
		// Ignore the error, because it can only concern a single leftover character at the end.
		n, _ := base64.RawStdEncoding.Decode(decoded, run[offset:])
		folded := foldASCII(decoded[:n])
		identified := t.addMessages(folded)
		if !identified && hasMarker(folded) && keyFragments.Match(folded) {
			t.opaque = reasonUnread
		}
		clear(folded)
	}
}

func (t *keyTraces) addMessages(folded []byte) (found bool) {
	if !containsAny(folded, "checksum", "aes-128-ctr") {
		return false
	}
	matches := keystoreMessage.FindAllSubmatch(folded, -1)
	for _, match := range matches {
		t.messages = append(t.messages, string(match[1]))
	}
	return len(matches) > 0
}

// joinLines removes what can interrupt base64: line ends, also escaped ones, indentation, comment
// signs, and the zero bytes of UTF-16.
func joinLines(raw []byte) []byte {
	joined := make([]byte, 0, len(raw))
	for _, b := range raw {
		isEscapedLineEnd := (b == 'n' || b == 'r') && bytes.HasSuffix(joined, []byte(`\`))
		switch {
		case isEscapedLineEnd:
			joined = joined[:len(joined)-1]
		case b > ' ' && b != '#':
			joined = append(joined, b)
		}
	}
	return joined
}

func isNotBase64(r rune) bool {
	switch {
	case 'a' <= r && r <= 'z', 'A' <= r && r <= 'Z', '0' <= r && r <= '9', r == '+', r == '/':
		return false
	}
	return true
}

func containsAny(text []byte, parts ...string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return bytes.Contains(text, []byte(part)) })
}

// markRead records that a keystore is accounted for in the result.
func (f *finder) markRead(keystore object) {
	for _, module := range []string{"checksum", "cipher"} {
		message := keystore.object("crypto").object(module).text("message")
		start := message[:min(len(message), secretDigits)]
		f.readMessages[strings.ToLower(start)] = true
	}
}

func (f *finder) isUnread(message string) bool { return !f.readMessages[message] }

// expect records the keystores whose traces a file contains. They may still be read from another
// file.
func (f *finder) expect(name string, messages []string) {
	if slices.ContainsFunc(messages, f.isUnread) {
		f.expected[name] = append(f.expected[name], messages...)
	}
}

// refuseUnread reports a file as Damaged if it contains traces of a keystore that was not read from
// any file. It skips files of which a part is already reported as Damaged or Unavailable.
func (f *finder) refuseUnread() {
	for _, other := range f.Others {
		if other.Kind == Harmless {
			continue
		}
		for end := len(other.Name); end > 0; end = strings.LastIndexAny(other.Name[:end], "/#") {
			delete(f.expected, other.Name[:end])
		}
	}
	isRefused := func(name string) bool { return slices.ContainsFunc(f.expected[name], f.isUnread) }
	f.Others = slices.DeleteFunc(f.Others, func(other Other) bool { return isRefused(other.Name) })
	for name := range f.expected {
		if isRefused(name) {
			f.addOther(name, Damaged, reasonUnread)
		}
	}
}
