package signinghistory

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/textfile"
)

// maxEntry is the maximum size of one entry in bytes. A year of attestations has about 16 MB.
const maxEntry = 256 << 20

// fault is an error that contains no secret, unlike those of package json.
type fault struct{ error }

func faultf(format string, args ...any) error { return fault{fmt.Errorf(format, args...)} }

// Decode is Read for a file in memory.
func Decode(raw []byte) (*File, error) { return Read(bytes.NewReader(raw)) }

// Read reads a file as people save it: with numbers as strings or not, in any encoding of package
// textfile. Several entries of a key become one. The file can have any size, since only one entry
// is in memory at a time.
func Read(in io.Reader) (*File, error) { return read(in, maxEntry) }

func read(in io.Reader, limit int64) (*File, error) {
	r := &reader{text: textfile.NewReader(in), limit: limit, places: make(map[validator.PublicKey]int)}
	r.decoder = json.NewDecoder(r)
	err := r.file()
	switch {
	case r.failure != nil:
		return nil, r.failure
	case errors.Is(err, io.EOF) && !r.begun:
		return nil, textfile.ErrEmpty
	case err != nil:
		return nil, fmt.Errorf("not a slashing protection file (EIP-3076): %w", withoutContent(err))
	case r.metadata.Version == "" || len(r.metadata.Root) == 0:
		return nil, errors.New("not a slashing protection file (EIP-3076): metadata is missing")
	case r.metadata.Version != version:
		return nil, fmt.Errorf("interchange_format_version is %s: only %s is supported", textfile.Quote(string(r.metadata.Version)), version)
	}
	for i := range r.keys {
		r.keys[i].raiseTarget()
	}
	return &File{GenesisValidatorsRoot: [32]byte(r.metadata.Root), Keys: r.keys}, nil
}

func withoutContent(err error) error {
	if _, ours := errors.AsType[fault](err); ours || errors.Is(err, validator.ErrPublicKey) {
		return err
	}
	return textfile.JSONError(err, nil)
}

type reader struct {
	text    io.Reader
	size    int64 // bytes read from text
	limit   int64
	failure error // of text
	decoder *json.Decoder
	begun   bool

	metadata metadataJSON
	keys     []Key
	places   map[validator.PublicKey]int
}

// Read bounds the decoder's buffer. It fills p, because the decoder scans white space again after
// each read.
func (r *reader) Read(p []byte) (n int, err error) {
	room := r.limit - (r.size - r.decoder.InputOffset())
	if room <= 0 {
		err = fmt.Errorf("an entry has more than %d bytes: export a pruned or minimal history", r.limit)
	}
	for p = p[:min(int64(len(p)), room)]; n < len(p) && err == nil; {
		var more int
		more, err = r.text.Read(p[n:])
		n += more
	}
	r.size += int64(n)
	if err != nil && !errors.Is(err, io.EOF) {
		r.failure = err
	}
	return n, err
}

func (r *reader) file() error {
	start, err := r.decoder.Token()
	if err != nil {
		return err
	}
	if r.begun = true; start != json.Delim('{') {
		return faultf("expected a JSON object")
	}
	for r.decoder.More() {
		if err := r.member(); err != nil {
			return err
		}
	}
	if _, err := r.decoder.Token(); err != nil {
		return err
	}
	if _, err := r.decoder.Token(); !errors.Is(err, io.EOF) {
		return faultf("unexpected data after top-level value")
	}
	return nil
}

func (r *reader) member() error {
	token, err := r.decoder.Token()
	switch name, _ := token.(string); {
	case err != nil:
		return err
	case strings.EqualFold(name, "metadata"):
		return r.decoder.Decode(&r.metadata)
	case strings.EqualFold(name, "data"):
		return r.entries()
	}
	return r.decoder.Decode(new(json.RawMessage))
}

func (r *reader) entries() error {
	start, err := r.decoder.Token()
	if err != nil || start == nil {
		return err
	}
	if start != json.Delim('[') {
		return faultf("data is not a list")
	}
	for n := 1; r.decoder.More(); n++ {
		var entry keyJSON
		if err := r.decoder.Decode(&entry); err != nil {
			return faultf("entry %d: %w", n, withoutContent(err))
		}
		if entry.PublicKey == nil {
			return faultf("entry %d has no pubkey", n)
		}
		place, again := r.places[*entry.PublicKey]
		if !again {
			place = len(r.keys)
			r.places[*entry.PublicKey] = place
			r.keys = append(r.keys, Key{PublicKey: *entry.PublicKey})
		}
		if err := r.keys[place].add(entry); err != nil {
			return faultf("key %s: %w", entry.PublicKey, err)
		}
	}
	_, err = r.decoder.Token()
	return err
}
