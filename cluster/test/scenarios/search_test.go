//go:build integration

package scenarios

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// This file searches for secrets in all encodings in which programs could write them.

// secret is a value that must not be found, in all its encodings.
type secret struct {
	name  string
	forms [][]byte
}

// halfSecret is the number of bytes that identify a secret.
const halfSecret = 16

// secretBytes returns a binary secret, which is found by its first or last 16 bytes.
func secretBytes(name string, value []byte) secret {
	half := min(halfSecret, len(value))
	return secret{name: name, forms: append(formsOf(value[:half]), formsOf(value[len(value)-half:])...)}
}

// formsOf returns the encodings of a value: raw, reversed (little-endian), hexadecimal, base64 at
// every offset, and Go's formats: decimals, Go syntax, quoted, and the words in stack traces.
func formsOf(value []byte) [][]byte {
	backwards := slices.Clone(value)
	slices.Reverse(backwards)
	digits := hex.EncodeToString(value)
	decimals := strings.Trim(fmt.Sprintf("%d", value), "[]")
	var syntax, quoted []string
	for _, b := range value {
		syntax = append(syntax, fmt.Sprintf("%#x", b))
		quoted = append(quoted, fmt.Sprintf(`\x%02x`, b))
	}
	forms := [][]byte{
		slices.Clone(value), backwards, []byte(digits), []byte(strings.ToUpper(digits)),
		[]byte(hex.EncodeToString(backwards)),
		[]byte(decimals), []byte(strings.ReplaceAll(decimals, " ", ",")),
		[]byte(strings.Join(syntax[:min(8, len(syntax))], ", ")), []byte(strings.Join(quoted, "")),
		[]byte(strings.Trim(strconv.Quote(string(value)), `"`)),
	}
	if len(value) >= 8 {
		word := value[:8]
		forms = append(forms, fmt.Appendf(nil, "%#x", binary.LittleEndian.Uint64(word)),
			fmt.Appendf(nil, "%#x", binary.BigEndian.Uint64(word)))
	}
	for shift := range 3 {
		for _, encoding := range []*base64.Encoding{base64.RawStdEncoding, base64.RawURLEncoding} {
			// Only complete groups of three bytes are independent of their neighbors.
			whole := value[(3-shift)%3:]
			forms = append(forms, []byte(encoding.EncodeToString(whole[:len(whole)/3*3])))
		}
	}
	return forms
}

func secretText(name, text string) secret {
	s := secretBytes(name, []byte(text))
	s.forms = append(s.forms, []byte(text))
	return s
}

// foundIn returns whether any form is in the content.
func (s secret) foundIn(content []byte) bool {
	return len(newSearcher([]secret{s}).search(content)) > 0
}

// searcher searches for thousands of forms in one pass. A bit set of their first four bytes
// excludes almost every position quickly.
type searcher struct {
	prefixes [1 << 20 / 64]uint64
	forms    map[uint32][]form
	overlap  int // bytes at the end of a chunk that can be the start of a form
}

type form struct {
	secret string
	bytes  []byte
}

func newSearcher(secrets []secret) *searcher {
	s := &searcher{forms: map[uint32][]form{}}
	for _, one := range secrets {
		for _, text := range one.forms {
			first := binary.BigEndian.Uint32(text) // no form is shorter
			s.forms[first] = append(s.forms[first], form{one.name, text})
			s.prefixes[prefixHash(first)/64] |= 1 << (prefixHash(first) % 64)
			s.overlap = max(s.overlap, len(text)-1)
		}
	}
	return s
}

func prefixHash(first uint32) uint32 { return first * 0x9e3779b1 >> 12 }

// search returns the names of the secrets in the content.
func (s *searcher) search(content []byte) map[string]bool {
	found := map[string]bool{}
	var last uint32
	for i, b := range content {
		last = last<<8 | uint32(b)
		if at := prefixHash(last); i < 3 || s.prefixes[at/64]&(1<<(at%64)) == 0 {
			continue
		}
		for _, f := range s.forms[last] {
			if rest := content[i-3:]; len(rest) >= len(f.bytes) && string(rest[:len(f.bytes)]) == string(f.bytes) {
				found[f.secret] = true
			}
		}
	}
	return found
}

// stream is an io.Writer that searches the written data, also across writes.
type stream struct {
	searcher *searcher
	found    map[string]bool
	size     int64
	window   []byte
}

func (s *searcher) stream() *stream { return &stream{searcher: s, found: map[string]bool{}} }

func (w *stream) Write(p []byte) (int, error) {
	w.size += int64(len(p))
	w.window = append(w.window, p...)
	for name := range w.searcher.search(w.window) {
		w.found[name] = true
	}
	w.window = append(w.window[:0], w.window[max(0, len(w.window)-w.searcher.overlap):]...)
	return len(p), nil
}

// places are the searched contents by name, such as a path or URL.
type places map[string]*stream

func (p places) add(s *searcher, place string, content []byte) {
	if p[place] == nil {
		p[place] = s.stream()
	}
	_, _ = p[place].Write(content) // never fails
}

// addFile searches a file piece by piece.
func (p places) addFile(s *searcher, path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	w := s.stream()
	p[path] = w
	_, err = io.CopyBuffer(struct{ io.Writer }{w}, struct{ io.Reader }{file}, make([]byte, 1<<20))
	return err
}

// addFolder searches all files of a folder.
func (p places) addFolder(t *testing.T, s *searcher, dir string) {
	t.Helper()
	require.NoError(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		return p.addFile(s, path)
	}))
}

// addProcess searches the command line and the environment of a process.
func (p places) addProcess(t *testing.T, s *searcher, pid int) {
	t.Helper()
	for _, name := range []string{"cmdline", "environ"} {
		require.NoError(t, p.addFile(s, fmt.Sprintf("/proc/%d/%s", pid, name)))
	}
}

// requireNone requires that no secret was found, except for controls.
func (p places) requireNone(t *testing.T) {
	t.Helper()
	var finds []string
	for place, w := range p {
		for name := range w.found {
			if !strings.HasPrefix(name, "control") {
				finds = append(finds, name+" is in "+place)
			}
		}
	}
	slices.Sort(finds)
	require.Empty(t, finds, "secrets were found")
}

// requireFound requires that a control was found in a place, which proves that the search works.
func (p places) requireFound(t *testing.T, control, place string) {
	t.Helper()
	require.Contains(t, p, place, "it was not searched")
	require.True(t, p[place].found[control], "%s is not found in %s, of %d bytes", control, place, p[place].size)
}

// requireFoundIn is requireFound for any file of a folder.
func (p places) requireFoundIn(t *testing.T, control, folder string) {
	t.Helper()
	searched := 0
	for place, s := range p {
		if strings.HasPrefix(place, folder+string(filepath.Separator)) {
			searched++
			if s.found[control] {
				return
			}
		}
	}
	require.Fail(t, control+" is not found", "in the %d files of %s that were searched", searched, folder)
}

func exampleSecret() []byte {
	value := make([]byte, 48)
	for i := range value {
		value[i] = byte(0xd0 + i*7)
	}
	return value
}

// TestSecretSearchFindsEveryEncoding searches for a value in all encodings.
func TestSecretSearchFindsEveryEncoding(t *testing.T) {
	t.Parallel()
	value := exampleSecret()
	s := secretBytes("example", value)
	backwards := slices.Clone(value)
	slices.Reverse(backwards)
	for name, content := range map[string][]byte{
		"raw":            append([]byte("before"), value...),
		"little-endian":  backwards,
		"hexadecimal":    []byte("0x" + hex.EncodeToString(value)),
		"upper case":     []byte(strings.ToUpper(hex.EncodeToString(value))),
		"%v":             fmt.Append(nil, value),
		"%#v":            fmt.Appendf(nil, "%#v", value),
		"%q":             fmt.Appendf(nil, "%q", value),
		"JSON array":     bytes.ReplaceAll(fmt.Append(nil, value), []byte(" "), []byte(",")),
		"word of stacks": fmt.Appendf(nil, "f(0x2, %#x, 0x4)", binary.LittleEndian.Uint64(value)),
		"first half":     value[:20],
		"second half":    value[28:],
	} {
		require.True(t, s.foundIn(content), name)
	}
	for before := range 6 {
		content := append(make([]byte, before), value...)
		require.True(t, s.foundIn([]byte(base64.StdEncoding.EncodeToString(content))), "base64 after %d bytes", before)
		require.True(t, s.foundIn([]byte(base64.URLEncoding.EncodeToString(content))),
			"base64url after %d bytes", before)
	}
	require.False(t, s.foundIn(make([]byte, 1000)))
	require.True(t, secretText("words", "abandon ability able about").
		foundIn([]byte(`{"words":"abandon ability able about"}`)))
}

// A secret is found in a stream however its writes are split.
func TestSecretSearchSpansChunks(t *testing.T) {
	t.Parallel()
	value := exampleSecret()
	s := newSearcher([]secret{secretBytes("example", value), secretBytes("other", []byte("not there at all"))})
	content := append(append([]byte("before"), value...), "behind"...)
	for size := 1; size <= len(content); size++ {
		w := s.stream()
		for piece := range slices.Chunk(content, size) {
			_, _ = w.Write(piece)
		}
		require.Equal(t, map[string]bool{"example": true}, w.found, "pieces of %d", size)
	}
}

// A secret in a file, a log, a command line and an environment is found in these places only.
func TestSecretSearchCoversFilesAndProcesses(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	text := hex.EncodeToString(exampleSecret())
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "data", "snapshots"), 0o700))
	// the secret is split between two reads
	large := append(make([]byte, 1<<20-10), exampleSecret()...)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "data", "snapshots", "state.bin"), large, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "log"), []byte("level=DEBUG token="+text+"\n"), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "innocent"), []byte("nothing"), 0o600))

	log, err := os.Create(filepath.Join(dir, "output"))
	require.NoError(t, err)
	defer log.Close()
	child := exec.CommandContext(t.Context(), os.Args[0], "wait", text)
	child.Env = append(child.Environ(), "PASSWORD="+text)
	child.Stdout = log
	input, err := child.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, child.Start())
	defer func() {
		require.NoError(t, input.Close())
		require.NoError(t, child.Wait())
	}()
	require.Eventually(t, func() bool { return readText(t, log.Name()) == "ready" }, patience, pollTime)

	s := newSearcher([]secret{secretBytes("example", exampleSecret())})
	p := places{}
	p.addFolder(t, s, dir)
	p.addProcess(t, s, child.Process.Pid)
	for place, w := range p {
		require.Equal(t, !strings.HasSuffix(place, "innocent") && !strings.HasSuffix(place, "output"),
			w.found["example"], place)
	}
	require.Len(t, p, 6)
}
