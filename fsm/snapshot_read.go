package fsm

import (
	"bufio"
	"bytes"
	"cmp"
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
	"github.com/keysteward/keysteward/fsm/internal/memdb"
)

// maxRecord is the maximum length of a snapshot record, in bytes. It is enough for an allocation of
// MaxKeysPerPod keys, and for any row that a command of maxCommand bytes creates.
const maxRecord = 8 << 20

// Restore replaces the state with a stream that [View.WriteTo] wrote. After an error the state is
// unchanged. The error wraps [ErrDamaged] if the stream is malformed.
func (m *StateMachine) Restore(in io.Reader) error {
	s := newStore()
	txn := s.db.Txn(true)
	defer txn.Abort()
	if err := readSnapshot(txn, in); err != nil {
		return fmt.Errorf("restore snapshot: %w", err)
	}
	txn.Commit()
	m.replaceStore(s)
	return nil
}

// readSnapshot reads a snapshot into the transaction. One goroutine decodes records while the
// calling one inserts rows. The result and any error are the same as if both steps ran in sequence.
func readSnapshot(txn *memdb.Txn, in io.Reader) error {
	var readErr error
	parts := make(chan []tableRow, partsAhead)
	stop := make(chan struct{})
	go func() {
		defer close(parts)
		readErr = readRows(in, parts, stop)
	}()
	insertErr := insertRows(txn, parts)
	close(stop)
	// Draining the channel waits for the reading goroutine to end.
	for range parts {
	}
	if err := cmp.Or(insertErr, readErr, checkMeta(txn)); err != nil {
		return err
	}
	countAllCiphertexts(txn)
	return nil
}

func insertRows(txn *memdb.Txn, parts <-chan []tableRow) error {
	dedup := &deduplicator{txn: txn, pods: make(map[podIdentity]*fsmpb.Pod)}
	log := new(auditLog)
	for part := range parts {
		for _, r := range part {
			if err := insertRow(txn, r, dedup, log); err != nil {
				return err
			}
		}
	}
	mustInsert(txn, tableAudit, log)
	return nil
}

// checkMeta validates the Meta row of a snapshot. The row must exist, and its lists of key and
// deposit counts must have the lengths that other code relies on. This program must also support
// the row's feature level.
func checkMeta(txn *memdb.Txn) error {
	meta := rowByID(txn, tableMeta, []byte{0})
	if meta == nil {
		return fmt.Errorf("no counters: %w", ErrDamaged)
	}
	if n := len(meta.GetKeyCounts()); n < len(emptyMeta().GetKeyCounts()) || n > len(fsmpb.KeyState_name) ||
		len(meta.GetDepositCounts()) != len(fsmpb.DepositState_name) {
		return fmt.Errorf("counters of %d key and %d deposit states: %w",
			len(meta.GetKeyCounts()), len(meta.GetDepositCounts()), ErrDamaged)
	}
	return checkFeatureLevel(meta.GetFeatureLevel())
}

func insertRow(txn *memdb.Txn, r tableRow, dedup *deduplicator, log *auditLog) error {
	if r.table == nil {
		return fmt.Errorf("a record of an unknown kind: %w", ErrDamaged)
	}
	if !isWellFormed(r.row) {
		return fmt.Errorf("%s: a row without a name or in an unknown state: %w", r.table.name, ErrDamaged)
	}
	dedup.deduplicate(r.row)
	if a, ok := r.row.(*fsmpb.Audit); ok {
		return log.appendFromSnapshot(a)
	}
	if err := txn.Append(r.table.name, pack(r.row)); err != nil {
		return fmt.Errorf("%s: %w: %w", r.table.name, ErrDamaged, err)
	}
	return nil
}

// isWellFormed checks the properties of a single row that other code relies on. [View.Check] checks
// whether the rows are consistent with each other.
func isWellFormed(row any) bool {
	switch r := row.(type) {
	case *fsmpb.Key:
		return len(r.GetPubkey()) == PubkeyLength && isKnownState(fsmpb.KeyState_name, int32(r.GetState()))
	case *fsmpb.Deposit:
		return len(r.GetPubkey()) == PubkeyLength && isKnownState(fsmpb.DepositState_name, int32(r.GetState()))
	case *fsmpb.Allocation:
		return checkPod(r.GetPod()) == nil && isKnownState(fsmpb.AllocationState_name, int32(r.GetState()))
	case *fsmpb.Request:
		return checkPod(r.GetPod()) == nil && count32(r.GetReserved()) <= r.GetWant()
	case *fsmpb.Member:
		return r.GetNodeId() != ""
	case *fsmpb.Secret:
		return r.GetName() != ""
	case *fsmpb.Staged:
		return len(r.GetData()) > 0 && len(r.GetData()) <= MaxStagePart
	case *fsmpb.Token:
		return checkToken(r) == nil && r.GetId() == tokenID(r)
	}
	return isWellFormedOther(row)
}

func isKnownState(states map[int32]string, state int32) bool {
	return states[state] != "" && state != 0
}

// isWellFormedOther checks that a signing history, an object or a certificate row has the fields
// that other code relies on. It accepts all other rows.
func isWellFormedOther(row any) bool {
	switch r := row.(type) {
	case *fsmpb.SigningHistory:
		return len(r.GetPubkey()) == PubkeyLength
	case *fsmpb.Object:
		cloud := r.GetCloud()
		validState := cloud == nil || isKnownState(fsmpb.CloudState_name, int32(cloud.GetState()))
		return checkObject(r) == nil && validState
	case *fsmpb.Certificate:
		named := r.GetProject() != "" && r.GetCloud() != "" && r.GetReference() != ""
		return named && isKnownState(fsmpb.CertificateState_name, int32(r.GetState()))
	}
	return true
}

// The reading goroutine sends decoded rows in batches. It may run far ahead of the inserting
// goroutine, so that it can decode the deposits while the indexes of the keys are being built.
const (
	rowsInPart = 1024
	partsAhead = 1024
)

// tableRow is the content of a record. Its table is nil for the header, the trailer, and a record
// of an unknown kind.
type tableRow struct {
	table *tableInfo
	row   any
}

// readRows sends the rows of a snapshot, until its trailer or until stop is closed.
func readRows(in io.Reader, parts chan<- []tableRow, stop <-chan struct{}) error {
	r := &recordReader{in: bufio.NewReaderSize(in, 1<<16), sum: sha256.New()}
	first, err := r.next()
	if err != nil {
		return err
	}
	if header, _ := first.row.(*fsmpb.Header); header.GetFormat() != SnapshotFormat {
		return fmt.Errorf("format %d, this version reads %d: %w", header.GetFormat(), SnapshotFormat, ErrDamaged)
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

// nextPart returns the next rowsInPart rows. It returns fewer at the trailer or after an error.
func (r *recordReader) nextPart() ([]tableRow, error) {
	part := make([]tableRow, 0, rowsInPart)
	for len(part) < rowsInPart {
		next, err := r.next()
		if err != nil {
			return part, err
		}
		if t, ok := next.row.(*fsmpb.Trailer); ok {
			if t.GetRecords() != r.records-1 || !bytes.Equal(t.GetSha256(), r.sum.Sum(nil)) {
				return part, fmt.Errorf("the trailer does not match the records: %w", ErrDamaged)
			}
			break
		}
		part = append(part, next)
	}
	return part, nil
}

// recordReader reads snapshot records. Its hash covers every record except the one that was read
// last.
type recordReader struct {
	in  *bufio.Reader
	sum hash.Hash
	// last is the most recent record with its length prefix. It is not hashed yet.
	last    []byte
	records uint64
}

// next decodes the next record.
func (r *recordReader) next() (tableRow, error) {
	encoded, err := r.read()
	if err != nil {
		return tableRow{}, err
	}
	row, err := decodeRecord(encoded)
	if err != nil {
		return tableRow{}, fmt.Errorf("record %d: %w: %w", r.records, ErrDamaged, err)
	}
	r.records++
	return row, nil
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
		_, err = io.ReadFull(r.in, r.last[at:])
		if err == nil {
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
		r.last = append(r.last, b)
		if b < 1<<7 {
			break
		}
	}
	size, n := binary.Uvarint(r.last)
	if n <= 0 {
		return 0, fmt.Errorf("%w: no length", ErrDamaged)
	}
	return size, nil
}

// decodeRecord returns the content of an encoded [fsmpb.Record]. If the record has one row and
// nothing else, as this program writes it, only the row is decoded, which is faster.
func decodeRecord(record []byte) (tableRow, error) {
	field, kind, n := protowire.ConsumeTag(record)
	t := tablesByRecord[field]
	if t == nil || kind != protowire.BytesType {
		return decodeWholeRecord(record)
	}
	encoded, m := protowire.ConsumeBytes(record[n:])
	if m < 0 || n+m != len(record) {
		return decodeWholeRecord(record)
	}
	if t == tableDeposits.tableInfo {
		if p := packEncodedDeposit(encoded); p != nil {
			return tableRow{t, p}, nil
		}
	}
	row := t.message.New().Interface()
	return tableRow{t, row}, proto.Unmarshal(encoded, row)
}

func decodeWholeRecord(encoded []byte) (tableRow, error) {
	record := (&fsmpb.Record{}).ProtoReflect()
	if err := proto.Unmarshal(encoded, record.Interface()); err != nil {
		return tableRow{}, err
	}
	field := record.WhichOneof(record.Descriptor().Oneofs().Get(0))
	if field == nil {
		return tableRow{}, nil
	}
	return tableRow{tablesByRecord[field.Number()], record.Get(field).Message().Interface()}, nil
}
