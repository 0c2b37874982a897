package fsm

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Decoded rows are passed on in parts. Deposits are decoded while the keys' indexes are built.
const (
	rowsInPart = 1024
	partsAhead = 1024
)

type tableRow struct {
	table string
	row   any
}

// readRows sends the rows of a snapshot, until its trailer or until stop is closed.
func readRows(in io.Reader, parts chan<- []tableRow, stop <-chan struct{}) error {
	r := &recordReader{in: bufio.NewReaderSize(in, 1<<16), sum: sha256.New()}
	head, _, err := r.next()
	if err != nil {
		return err
	}
	if head.GetHeader().GetFormat() != SnapshotFormat {
		return fmt.Errorf("format %d, this version reads %d: %w", head.GetHeader().GetFormat(), SnapshotFormat, ErrDamaged)
	}
	for {
		part, err := r.nextPart()
		select {
		case <-stop:
			return nil
		case parts <- part:
		}
		if len(part) < rowsInPart {
			return err
		}
	}
}

// nextPart returns fewer rows than rowsInPart at the trailer or an error.
func (r *recordReader) nextPart() ([]tableRow, error) {
	part := make([]tableRow, 0, rowsInPart)
	for len(part) < rowsInPart {
		rec, row, err := r.next()
		if err != nil {
			return part, err
		}
		if t := rec.GetTrailer(); t != nil {
			if t.GetRecords() != r.records-1 || !bytes.Equal(t.GetSha256(), r.sum.Sum(nil)) {
				return part, fmt.Errorf("the trailer does not match the records: %w", ErrDamaged)
			}
			break
		}
		table := tableDeposits
		if row == nil {
			table, row = rowOfRecord(rec)
		} else if _, ok := row.(*fsmpb.Key); ok {
			table = tableKeys
		}
		part = append(part, tableRow{table, row})
	}
	return part, nil
}

// recordReader reads records and hashes all but the last one.
type recordReader struct {
	in      *bufio.Reader
	sum     hash.Hash
	last    []byte // the last record, after its length
	records uint64
}

// next returns a record; for keys and final deposits, of which there are many, just the row.
func (r *recordReader) next() (*fsmpb.Record, any, error) {
	encoded, err := r.read()
	if err != nil {
		return nil, nil, err
	}
	var rec *fsmpb.Record
	row, err := commonRow(encoded)
	if row == nil && err == nil {
		rec = &fsmpb.Record{}
		err = proto.Unmarshal(encoded, rec)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("record %d: %w: %w", r.records, ErrDamaged, err)
	}
	r.records++
	return rec, row, nil
}

// read returns an encoded record, which is valid until the next call.
func (r *recordReader) read() ([]byte, error) {
	_, _ = r.sum.Write(r.last)
	size, err := r.length()
	if err == nil && size > maxRecord {
		return nil, fmt.Errorf("record %d has %d bytes: %w", r.records, size, ErrDamaged)
	}
	if err == nil {
		at := len(r.last)
		r.last = slices.Grow(r.last, int(size))[:at+int(size)] //nolint:gosec // at most maxRecord
		if _, err = io.ReadFull(r.in, r.last[at:]); err == nil {
			return r.last[at:], nil
		}
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, fmt.Errorf("the stream ends early: %w", ErrDamaged)
	}
	return nil, fmt.Errorf("record %d: %w", r.records, err)
}

// length reads the length of a record, and keeps its encoding for the hash.
func (r *recordReader) length() (uint64, error) {
	for r.last = r.last[:0]; len(r.last) < binary.MaxVarintLen64; {
		b, err := r.in.ReadByte()
		if err != nil {
			return 0, err
		}
		if r.last = append(r.last, b); b < 1<<7 {
			break
		}
	}
	size, n := binary.Uvarint(r.last)
	if n <= 0 {
		return 0, fmt.Errorf("%w: no length", ErrDamaged)
	}
	return size, nil
}

// commonRow decodes the record of a key or a final deposit directly. It returns nil for other
// records, and for those that this program would have encoded differently.
func commonRow(record []byte) (any, error) {
	number, kind, n := protowire.ConsumeTag(record)
	if n < 0 || kind != protowire.BytesType || number != keyRecord && number != depositRecord {
		return nil, nil
	}
	encoded, m := protowire.ConsumeBytes(record[n:])
	if m < 0 || n+m != len(record) {
		return nil, nil
	}
	if number == depositRecord {
		if p := packedOf(encoded); p != nil {
			return p, nil
		}
		return nil, nil
	}
	k := &fsmpb.Key{}
	return k, proto.Unmarshal(encoded, k)
}
