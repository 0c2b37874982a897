package fsm

import (
	"crypto/sha256"
	"fmt"
	"hash"
	"io"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// SnapshotFormat is the version of the stream that [View.WriteTo] writes.
const SnapshotFormat = 1

var (
	headerRecord  = recordField(&fsmpb.Header{})
	trailerRecord = recordField(&fsmpb.Trailer{})
)

var marshal = proto.MarshalOptions{Deterministic: true}

// WriteTo writes the whole state as length-delimited [fsmpb.Record]s, between a header and a
// trailer with the SHA-256 of everything before it. The bytes depend on the state alone.
func (v *View) WriteTo(out io.Writer) (int64, error) {
	s := &recordWriter{out: out, sum: sha256.New()}
	s.put(headerRecord, &fsmpb.Header{Format: SnapshotFormat})
	for _, t := range tables {
		s.putTable(v, t)
	}
	s.flush()
	s.put(trailerRecord, &fsmpb.Trailer{Records: s.records, Sha256: s.sum.Sum(nil)})
	s.flush()
	if s.err != nil {
		return s.n, fmt.Errorf("write snapshot: %w", s.err)
	}
	return s.n, nil
}

// Hash returns the SHA-256 of the state. It is equal on all nodes that have applied the same log.
func (v *View) Hash() [sha256.Size]byte {
	h := sha256.New()
	if _, err := v.WriteTo(h); err != nil {
		// Writing to a hash never fails.
		panic(fmt.Sprintf("hash the state: %v", err))
	}
	return [sha256.Size]byte(h.Sum(nil))
}

// recordWriter writes records until the first error.
type recordWriter struct {
	out io.Writer
	sum hash.Hash
	// buffered has the bytes that are not yet written and hashed.
	buffered []byte
	n        int64
	records  uint64
	err      error
}

// writeBufferBytes is how many bytes are buffered before they are written.
const writeBufferBytes = 64 << 10

// putTable writes a record for each row of a table.
func (s *recordWriter) putTable(v *View, t *tableInfo) {
	must(v.txn.Ascend(t.name, indexID, nil, func(stored any) bool {
		switch row := stored.(type) {
		case *packedDeposit:
			s.beginRecord(t.record, row.size())
			s.buffered = row.appendTo(s.buffered)
			s.finishRecord()
		case *auditLog:
			for a := range v.Audit(0) {
				s.put(t.record, a)
			}
		default:
			s.put(t.record, rowOf[proto.Message](row, nil))
		}
		return s.err == nil
	}))
}

// put writes the record that has m in the given field.
func (s *recordWriter) put(field protowire.Number, m proto.Message) {
	if s.err != nil {
		return
	}
	s.beginRecord(field, marshal.Size(m))
	s.buffered, s.err = proto.MarshalOptions{Deterministic: true, UseCachedSize: true}.MarshalAppend(s.buffered, m)
	s.finishRecord()
}

// beginRecord writes all of a record that precedes its message, which has size bytes.
func (s *recordWriter) beginRecord(field protowire.Number, size int) {
	total := protowire.SizeTag(field) + protowire.SizeBytes(size)
	s.buffered = protowire.AppendVarint(s.buffered, uint64(total)) //nolint:gosec // a length
	s.buffered = protowire.AppendTag(s.buffered, field, protowire.BytesType)
	s.buffered = protowire.AppendVarint(s.buffered, uint64(size)) //nolint:gosec // a length
}

func (s *recordWriter) finishRecord() {
	s.records++
	if len(s.buffered) >= writeBufferBytes {
		s.flush()
	}
}

func (s *recordWriter) flush() {
	if s.err != nil {
		return
	}
	_, _ = s.sum.Write(s.buffered)
	var n int
	n, s.err = s.out.Write(s.buffered)
	s.n += int64(n)
	s.buffered = s.buffered[:0]
}
