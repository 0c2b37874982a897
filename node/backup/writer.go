package backup

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
)

const (
	magic = "keysteward backup "
	// formatLine is the first line of a file of this format.
	formatLine = magic + "1\n"

	// maxChunk is the maximum size of a chunk in bytes. The snapshot is written in chunks, each
	// followed by an HMAC tag.
	maxChunk = 256 << 10
	// maxManifest is the maximum size of the manifest in bytes. The keyring takes up most of a
	// manifest.
	maxManifest = 1 << 20
	maxTrailer  = 1 << 10
	// lastPartFlag is a flag in the length prefix that each part of the file has. It is set for the
	// final part, the trailer.
	lastPartFlag = 1 << 31
	tagBytes     = sha256.Size
)

var errNoKey = errors.New("the backup key is empty")

// Writer writes a backup. The caller passes the snapshot stream to Write, and calls Close to end
// the file. Without Close, readers reject the file as truncated.
type Writer struct {
	out         io.Writer
	chain       *macChain
	sum         hash.Hash
	n           int64
	manifestSum [sha256.Size]byte
	chunk       []byte
	err         error
}

// NewWriter writes the manifest. The writer buffers one chunk.
func NewWriter(out io.Writer, key Key, m *Manifest) (*Writer, error) {
	if key.inner == nil {
		return nil, errNoKey
	}
	if err := m.check(); err != nil {
		return nil, fmt.Errorf("manifest of a backup: %w", err)
	}
	encoded, err := json.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("manifest of a backup: %w", err)
	}
	if len(encoded) > maxManifest {
		return nil, fmt.Errorf("backup manifest is too large: %d bytes, expected at most %d", len(encoded), maxManifest)
	}
	w := &Writer{
		out:         out,
		chain:       newChain(key),
		sum:         sha256.New(),
		manifestSum: sha256.Sum256(encoded),
		chunk:       make([]byte, 0, maxChunk),
	}
	w.err = writeAll(out, []byte(formatLine))
	if w.err == nil {
		w.part(formatLine, 0, encoded)
	}
	return w, w.err
}

// Write implements io.Writer.
func (w *Writer) Write(p []byte) (int, error) {
	written := 0
	for len(p) > 0 && w.err == nil {
		n := min(len(p), maxChunk-len(w.chunk))
		w.chunk = append(w.chunk, p[:n]...)
		p = p[n:]
		written += n
		if len(w.chunk) == maxChunk {
			w.flush()
		}
	}
	return written, w.err
}

// Close writes the remaining data and the trailer. It does not close the underlying writer.
func (w *Writer) Close() error {
	w.flush()
	if w.err != nil {
		return w.err
	}
	trailer, err := json.Marshal(Trailer{Bytes: w.n, SHA256: w.sum.Sum(nil), ManifestSHA256: w.manifestSum[:]})
	if err != nil {
		return fmt.Errorf("end of a backup: %w", err)
	}
	w.part("", lastPartFlag, trailer)
	if w.err != nil {
		return w.err
	}
	w.err = io.ErrClosedPipe
	return nil
}

func (w *Writer) flush() {
	if w.err != nil || len(w.chunk) == 0 {
		return
	}
	_, _ = w.sum.Write(w.chunk)
	w.n += int64(len(w.chunk))
	w.part("", 0, w.chunk)
	w.chunk = w.chunk[:0]
}

func (w *Writer) part(before string, flag uint32, content []byte) {
	head := flag | uint32(len(content)) //nolint:gosec // bounded by the callers
	w.err = writeAll(w.out, binary.BigEndian.AppendUint32(nil, head), content, w.chain.next(before, head, content))
}

func writeAll(out io.Writer, parts ...[]byte) error {
	for _, p := range parts {
		if _, err := out.Write(p); err != nil {
			return fmt.Errorf("write backup: %w", err)
		}
	}
	return nil
}
