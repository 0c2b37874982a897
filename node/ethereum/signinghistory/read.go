package signinghistory

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/textfile"
)

// maxValue is the maximum size in bytes of a JSON value that is read as a whole. That matters only
// for a history in a string. A year of one key's attestations has about 16 MB.
const maxValue = 256 << 20

// maxDepth limits how deeply a history may be nested in other JSON values.
const maxDepth = 4

// wrappers are the names of the JSON fields in which APIs return a history, as an object or as a
// string. The first two are spellings from the keymanager API, and the third is from Prysm's own
// API.
var wrappers = []string{"slashing_protection", "slashingprotection", "file"}

var errNoMetadata = displayableErrorf("metadata is missing")

// displayableError is an error that is safe to show to users. Errors from encoding/json are not
// safe, because they can quote a secret from the input.
type displayableError struct {
	error
	// value is the offending text as it appears in the file. It is used to find the line.
	value string
}

func displayableErrorf(format string, args ...any) error {
	return displayableError{error: fmt.Errorf(format, args...)}
}

// Decode parses a slashing protection file that is already in memory. See [Read] for the accepted
// formats.
func Decode(raw []byte) (*File, error) { return Read(bytes.NewReader(raw)) }

// Read reads a slashing protection file. It accepts numbers with or without quotes, and any
// encoding that package textfile reads. Several entries for one key are merged. The file can have
// any size, since only one record is in memory at a time.
//
// It also reads API responses of validator clients that contain a history. A file may have several
// histories of one chain, one after the other or in a list. Errors name the line.
func Read(in io.Reader) (*File, error) { return read(in, maxValue) }

func read(in io.Reader, limit int64) (*File, error) {
	keys := &blsKeys{positions: make(map[validator.PublicKey]int)}
	all := &merged{standard: "EIP-3076", version: version, keys: keys}
	if err := all.read(in, limit); err != nil {
		return nil, err
	}
	for i := range keys.keys {
		keys.keys[i].raiseTarget()
	}
	return &File{GenesisValidatorsRoot: [32]byte(all.root), Keys: keys.keys}, nil
}

func (m *merged) read(in io.Reader, limit int64) error {
	r := newReader(textfile.NewReader(in), limit, m)
	err := r.values(0)
	switch {
	case r.failure != nil:
		return r.failure
	case err == nil || errors.Is(err, textfile.ErrEmpty):
		return err
	}
	return fmt.Errorf("not a slashing protection file (%s): %w", m.standard, err)
}

// withoutContent returns err in a form that quotes no secret from the input.
func withoutContent(err error) error {
	if _, ours := errors.AsType[displayableError](err); ours || errors.Is(err, validator.ErrPublicKey) {
		return err
	}
	return textfile.JSONError(err, nil)
}

// merged is the combined content of all histories in a file.
type merged struct {
	standard string
	version  text
	root     root
	keys     collector
}

type reader struct {
	*merged
	text    io.Reader
	size    int64 // size is the number of bytes read from text.
	lines   int   // lines is the number of newlines in those bytes.
	limit   int64
	failure error // failure is the error with which reading text failed.
	decoder *json.Decoder
	// linesAhead is how many lines the decoder has read beyond the error. lineOf subtracts it.
	linesAhead int
}

func newReader(text io.Reader, limit int64, into *merged) *reader {
	r := &reader{merged: into, text: text, limit: limit}
	r.decoder = json.NewDecoder(r)
	return r
}

// Read supplies the input of the JSON decoder, and fails if the decoder would buffer more than
// r.limit bytes. It fills p as far as possible. The decoder rescans pending white space after each
// read, so many short reads would be slow.
func (r *reader) Read(p []byte) (n int, err error) {
	remaining := r.limit - (r.size - r.decoder.InputOffset())
	if remaining <= 0 {
		err = fmt.Errorf("a value has more than %d bytes: export a pruned or minimal history", r.limit)
	}
	for p = p[:min(int64(len(p)), remaining)]; n < len(p) && err == nil; {
		var more int
		more, err = r.text.Read(p[n:])
		n += more
	}
	r.size += int64(n)
	r.lines += lineEnds(p[:n])
	if err != nil && !errors.Is(err, io.EOF) {
		r.failure = err
	}
	return n, err
}

func lineEnds(text []byte) int { return bytes.Count(text, []byte("\n")) }

// values reads JSON values until the input ends, and merges the histories that they contain.
func (r *reader) values(depth int) error {
	for n := 0; ; n++ {
		start, err := r.decoder.Token()
		switch {
		case errors.Is(err, io.EOF) && n == 0:
			return textfile.ErrEmpty
		case errors.Is(err, io.EOF) && !r.decoder.More() && len(bytes.TrimSpace(r.unread())) == 0:
			return nil
		case err == nil:
			err = r.value(start, depth)
		}
		if err != nil {
			return displayableErrorf("line %d: %w", r.lineOf(err), withoutContent(err))
		}
	}
}

func (r *reader) unread() []byte {
	rest, _ := io.ReadAll(r.decoder.Buffered()) // Reading from memory cannot fail.
	return rest
}

// lineOf returns the line of the error with which reading ended.
func (r *reader) lineOf(err error) int {
	rest := r.unread()
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return r.lines + 1 - lineEnds(rest[len(bytes.TrimRight(rest, " \t\n")):])
	}
	if _, syntax := errors.AsType[*json.SyntaxError](err); syntax {
		// The offset in err is unusable, because it does not count the bytes that were read with
		// Decoder.Token. The value that failed is still at the start of the unread input, so parse
		// it with a new decoder to get a correct offset. If that succeeds, the error was a missing
		// comma or colon, and the start of the value is the right position.
		rest = bytes.TrimLeft(rest, " \t\n,:")
		retryErr := json.NewDecoder(bytes.NewReader(rest)).Decode(new(json.RawMessage))
		if again, ok := errors.AsType[*json.SyntaxError](retryErr); ok {
			rest = rest[min(max(0, again.Offset-1), int64(len(rest))):]
		}
	}
	return r.lines + 1 - lineEnds(rest) - r.linesAhead
}

// value reads a history, a list of histories, or a string that contains a history. start is the
// value's first token.
func (r *reader) value(start json.Token, depth int) error {
	text, isText := start.(string)
	switch {
	case depth > maxDepth:
	case start == json.Delim('{'):
		return r.object(depth)
	case start == json.Delim('[') && r.decoder.More():
		for r.decoder.More() {
			if err := r.next(depth + 1); err != nil {
				return err
			}
		}
		_, err := r.decoder.Token()
		return err
	case isText && strings.HasPrefix(strings.TrimSpace(text), "{"):
		if err := newReader(strings.NewReader(text), r.limit, r.merged).values(depth + 1); err != nil {
			return displayableErrorf("in the string: %w", err)
		}
		return nil
	}
	return displayableErrorf("expected a JSON object with a signing history")
}

func (r *reader) next(depth int) error {
	start, err := r.decoder.Token()
	if err != nil {
		return err
	}
	return r.value(start, depth)
}

// object reads a history, or an API response that contains one.
func (r *reader) object(depth int) error {
	var hasMetadata, hasKeys, wraps bool
	for r.decoder.More() {
		token, err := r.decoder.Token()
		name, _ := token.(string)
		name = strings.ToLower(name)
		switch {
		case err != nil:
		case name == "metadata":
			hasMetadata = true
			err = r.metadata()
		case name == "data":
			err = r.entries(&hasKeys)
		case slices.Contains(wrappers, name) && !hasMetadata:
			wraps = true
			err = r.next(depth + 1)
		default:
			err = r.skip()
		}
		if err != nil {
			return err
		}
	}
	if _, err := r.decoder.Token(); err != nil {
		return err
	}
	if !hasMetadata && (hasKeys || !wraps) {
		return errNoMetadata
	}
	return nil
}

func (r *reader) skip() error { return r.decoder.Decode(new(json.RawMessage)) }

// decode reads the next value into a struct, and then calls check.
func (r *reader) decode(into any, check func(raw []byte) error) error {
	var raw json.RawMessage
	if err := r.decoder.Decode(&raw); err != nil {
		return err
	}
	err := json.Unmarshal(raw, into)
	if err == nil {
		err = check(raw)
	}
	if err == nil {
		return nil
	}
	at := 0
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		at = min(int(wrong.Offset), len(raw))
	} else if ours, ok := errors.AsType[displayableError](err); ok {
		at = bytes.Index(raw, []byte(ours.value))
	}
	r.linesAhead = lineEnds(raw[max(0, at):])
	return displayableError{error: withoutContent(err)}
}

func (r *reader) metadata() error {
	var m metadataJSON
	return r.decode(&m, func([]byte) error {
		switch {
		case m.Version == "" || len(m.Root) == 0:
			return errNoMetadata
		case m.Version != r.version:
			err := fmt.Errorf("interchange_format_version is %s: only %s is supported",
				textfile.Quote(string(m.Version)), r.version)
			return displayableError{err, "interchange_format_version"}
		case r.root != nil && !bytes.Equal(r.root, m.Root):
			return displayableError{errors.New("the file has histories of two chains"), "genesis_validators_root"}
		}
		r.root = m.Root
		return nil
	})
}
