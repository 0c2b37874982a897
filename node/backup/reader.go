package backup

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"strconv"
	"strings"
)

// These errors explain why a backup cannot be read.
var (
	// ErrForeign says that none of the given key-encryption keys decrypts the backup's
	// keyring.
	ErrForeign = errors.New("no key-encryption key opens this backup")
	// ErrNotABackup says that a file does not begin like a backup.
	ErrNotABackup = errors.New("not a backup file")
	// ErrNewer says that reading the file requires a newer program.
	ErrNewer = errors.New("backup has a newer format")
	// ErrTruncated says that the end of the file is missing.
	ErrTruncated = errors.New("backup is truncated")
	// ErrDamaged says that the file was modified or damaged.
	ErrDamaged = errors.New("backup is damaged or was modified")
)

// Header is the beginning of a file.
type Header struct {
	Manifest
	raw []byte
	tag [tagBytes]byte
}

// Reader returns the stream of a backup and checks every chunk. The file is complete only
// once Read has returned io.EOF.
type Reader struct {
	in          io.Reader
	chain       *macChain // chain is nil if the reader has no key.
	sum         hash.Hash
	n           int64
	manifestSum [sha256.Size]byte
	chunk       []byte // chunk is the unread part of the current chunk.
	buffer      []byte
	trailer     Trailer
	err         error
}

// ReadHeader reads the manifest but does not authenticate it; [NewReader] does that. The error
// wraps [ErrNotABackup], [ErrNewer], [ErrTruncated], [ErrDamaged] or an I/O error.
func ReadHeader(in io.Reader) (*Header, error) {
	line := make([]byte, len(formatLine))
	n, err := io.ReadFull(in, line)
	if err != nil && !isEnd(err) {
		return nil, fmt.Errorf("read backup: %w", err)
	}
	if err := checkFormatLine(string(line[:n])); err != nil {
		return nil, err
	}
	head, err := readLengthPrefix(in)
	if err != nil {
		return nil, err
	}
	if head > maxManifest {
		return nil, fmt.Errorf("%w: manifest of %d bytes", ErrDamaged, head)
	}
	h := &Header{raw: make([]byte, head)}
	if err := readFull(in, h.raw, h.tag[:]); err != nil {
		return nil, err
	}
	h.Manifest, err = decodeManifest(h.raw)
	return h, err
}

func checkFormatLine(line string) error {
	switch rest, begins := strings.CutPrefix(line, magic); {
	case line == formatLine:
		return nil
	case strings.HasPrefix(formatLine, line) && line != "":
		return ErrTruncated
	case !begins:
		return ErrNotABackup
	default:
		number, _, _ := strings.Cut(rest, "\n")
		if n, err := strconv.Atoi(number); err != nil || n <= Format {
			return ErrNotABackup
		}
		return fmt.Errorf("%w: %s, this program supports %d", ErrNewer, number, Format)
	}
}

// NewReader returns a reader for the content of a backup. The caller must already have read h from
// in with [ReadHeader]. The error wraps [ErrDamaged] if the key does not authenticate the manifest.
// With a nil key, the reader skips the HMAC tags but makes all other checks, so it detects
// accidental damage but not tampering.
func NewReader(in io.Reader, h *Header, key *Key) (*Reader, error) {
	r := &Reader{in: in, sum: sha256.New(), manifestSum: sha256.Sum256(h.raw)}
	if key == nil {
		return r, nil
	}
	if key.inner == nil {
		return nil, errNoKey
	}
	r.chain = newChain(*key)
	//nolint:gosec // bounded by maxManifest
	if !hmac.Equal(h.tag[:], r.chain.next(formatLine, uint32(len(h.raw)), h.raw)) {
		return nil, fmt.Errorf("%w: manifest", ErrDamaged)
	}
	return r, nil
}

// Read implements io.Reader. Errors wrap [ErrTruncated], [ErrDamaged] or an I/O error. io.EOF means
// that the file is complete and intact.
func (r *Reader) Read(p []byte) (int, error) {
	for len(r.chunk) == 0 && r.err == nil {
		r.err = r.next()
	}
	if len(r.chunk) == 0 {
		return 0, r.err
	}
	n := copy(p, r.chunk)
	r.chunk = r.chunk[n:]
	return n, nil
}

// Trailer returns the end of the file, once Read has returned io.EOF.
func (r *Reader) Trailer() Trailer { return r.trailer }

// next reads one chunk or the trailer.
func (r *Reader) next() error {
	head, err := readLengthPrefix(r.in)
	if err != nil {
		return err
	}
	length := head &^ lastPartFlag
	last := head&lastPartFlag != 0
	trailerTooLong := last && length > maxTrailer
	if length == 0 || length > maxChunk || trailerTooLong {
		return fmt.Errorf("%w: invalid part length of %d bytes after byte %d", ErrDamaged, length, r.n)
	}
	if r.buffer == nil {
		r.buffer = make([]byte, maxChunk)
	}
	var tag [tagBytes]byte
	if err := readFull(r.in, r.buffer[:length], tag[:]); err != nil {
		return err
	}
	if r.chain != nil && !hmac.Equal(tag[:], r.chain.next("", head, r.buffer[:length])) {
		return fmt.Errorf("%w: after byte %d", ErrDamaged, r.n)
	}
	if last {
		return r.end(r.buffer[:length])
	}
	r.chunk = r.buffer[:length]
	_, _ = r.sum.Write(r.chunk)
	r.n += int64(length)
	return nil
}

// end compares the trailer with what was read. Nothing may follow the trailer.
func (r *Reader) end(trailer []byte) error {
	if err := json.Unmarshal(trailer, &r.trailer); err != nil {
		return fmt.Errorf("%w: trailer: %w", ErrDamaged, err)
	}
	sameContent := r.trailer.Bytes == r.n && bytes.Equal(r.trailer.SHA256, r.sum.Sum(nil))
	sameManifest := bytes.Equal(r.trailer.ManifestSHA256, r.manifestSum[:])
	if !sameContent || !sameManifest {
		return fmt.Errorf("%w: trailer does not match the content", ErrDamaged)
	}
	var more [1]byte
	switch n, err := io.ReadFull(r.in, more[:]); {
	case n > 0:
		return fmt.Errorf("%w: unexpected data after the end of the backup", ErrDamaged)
	case !errors.Is(err, io.EOF):
		return fmt.Errorf("read backup: %w", err)
	}
	return io.EOF
}

func readLengthPrefix(in io.Reader) (uint32, error) {
	var b [4]byte
	if err := readFull(in, b[:]); err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint32(b[:]), nil
}

func readFull(in io.Reader, parts ...[]byte) error {
	for _, p := range parts {
		if _, err := io.ReadFull(in, p); isEnd(err) {
			return ErrTruncated
		} else if err != nil {
			return fmt.Errorf("read backup: %w", err)
		}
	}
	return nil
}

func isEnd(err error) bool { return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) }

// Verify reads and checks a whole file. Without a key it detects accidental damage only.
func Verify(in io.Reader, key *Key) (Manifest, Trailer, error) {
	h, err := ReadHeader(in)
	if err != nil {
		return Manifest{}, Trailer{}, err
	}
	r, err := NewReader(in, h, key)
	if err != nil {
		return h.Manifest, Trailer{}, err
	}
	if _, err := io.Copy(io.Discard, r); err != nil {
		return h.Manifest, Trailer{}, err
	}
	return h.Manifest, r.Trailer(), nil
}
