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
	"github.com/keysteward/keysteward/fsm/memdb"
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
			if err := insertRow(txn, r.table, r.row, dedup, log); err != nil {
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
	meta := rowByID[*fsmpb.Meta](txn, tableMeta, []byte{0})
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

func insertRow(txn *memdb.Txn, table string, row any, dedup *deduplicator, log *auditLog) error {
	if row == nil {
		return fmt.Errorf("a record of an unknown kind: %w", ErrDamaged)
	}
	if !isWellFormed(row) {
		return fmt.Errorf("%s: a row without a name or in an unknown state: %w", table, ErrDamaged)
	}
	dedup.deduplicate(row)
	if a, ok := row.(*fsmpb.Audit); ok {
		return log.appendFromSnapshot(a)
	}
	if err := txn.Append(table, pack(row)); err != nil {
		return fmt.Errorf("%s: %w: %w", table, ErrDamaged, err)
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

func rowOfRecord(rec *fsmpb.Record) (string, any) {
	switch r := rec.GetRecord().(type) {
	case *fsmpb.Record_Meta:
		return tableMeta, r.Meta
	case *fsmpb.Record_Member:
		return tableMembers, r.Member
	case *fsmpb.Record_Secret:
		return tableSecrets, r.Secret
	case *fsmpb.Record_Key:
		return tableKeys, r.Key
	case *fsmpb.Record_Request:
		return tableRequests, r.Request
	case *fsmpb.Record_Allocation:
		return tableAllocations, r.Allocation
	case *fsmpb.Record_Deposit:
		return tableDeposits, r.Deposit
	case *fsmpb.Record_Account:
		return tableAccounts, r.Account
	case *fsmpb.Record_DepositStatus:
		return tableStatus, r.DepositStatus
	case *fsmpb.Record_Token:
		return tableTokens, r.Token
	case *fsmpb.Record_Object:
		return tableObjects, r.Object
	case *fsmpb.Record_Certificate:
		return tableCertificates, r.Certificate
	case *fsmpb.Record_Staged:
		return tableStaging, r.Staged
	case *fsmpb.Record_Audit:
		return tableAudit, r.Audit
	}
	return rowOfLaterRecord(rec)
}

// rowOfLaterRecord returns the table and the row for a snapshot record. It handles the tables that
// exist from [SignerLevel] on.
func rowOfLaterRecord(rec *fsmpb.Record) (string, any) {
	switch r := rec.GetRecord().(type) {
	case *fsmpb.Record_SigningHistory:
		return tableSigningHistory, r.SigningHistory
	case *fsmpb.Record_SigningRefusal:
		return tableSigningRefusals, r.SigningRefusal
	case *fsmpb.Record_Pause:
		return tablePauses, r.Pause
	case *fsmpb.Record_RemotePod:
		return tableRemotePods, r.RemotePod
	case *fsmpb.Record_Pool:
		return tablePools, r.Pool
	case *fsmpb.Record_DepositTerms:
		return tableTerms, r.DepositTerms
	case *fsmpb.Record_Offer:
		return tableOffers, r.Offer
	case *fsmpb.Record_PoolPod:
		return tablePoolPods, r.PoolPod
	case *fsmpb.Record_StakeChange:
		return tableStakeChanges, r.StakeChange
	case *fsmpb.Record_LastMove:
		return tableLastMoves, r.LastMove
	case *fsmpb.Record_CountedExit:
		return tableCountedExits, r.CountedExit
	case *fsmpb.Record_UndoneImport:
		return tableUndoneImports, r.UndoneImport
	case *fsmpb.Record_SubmittedExit:
		return tableSubmittedExits, r.SubmittedExit
	case *fsmpb.Record_ObservedCredentials:
		return tableCredentials, r.ObservedCredentials
	case *fsmpb.Record_Suspension:
		return tableSuspensions, r.Suspension
	case *fsmpb.Record_PersonMark:
		return tablePersonMarks, r.PersonMark
	case *fsmpb.Record_Erasure:
		return tableErasures, r.Erasure
	case *fsmpb.Record_LostKeys:
		return tableLostKeys, r.LostKeys
	}
	return "", nil
}

// The reading goroutine sends decoded rows in batches. It may run far ahead of the inserting
// goroutine, so that it can decode the deposits while the indexes of the keys are being built.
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
		return fmt.Errorf("format %d, this version reads %d: %w",
			head.GetHeader().GetFormat(), SnapshotFormat, ErrDamaged)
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

// recordReader reads snapshot records. Its hash covers every record except the one that was read
// last.
type recordReader struct {
	in  *bufio.Reader
	sum hash.Hash
	// last is the most recent record with its length prefix. It is not hashed yet.
	last    []byte
	records uint64
}

// next decodes the next record, and returns either the record or only the row inside it. It returns
// only the row for keys and finalized deposits, because they are numerous and that is faster.
func (r *recordReader) next() (*fsmpb.Record, any, error) {
	encoded, err := r.read()
	if err != nil {
		return nil, nil, err
	}
	var rec *fsmpb.Record
	row, err := decodeFrequentRow(encoded)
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

// decodeFrequentRow is the fast path for decoding the most common records: keys and finalized
// deposits. It returns the row inside the record. It returns nil for other records, and for any
// record that this program would have encoded differently.
func decodeFrequentRow(record []byte) (any, error) {
	number, kind, n := protowire.ConsumeTag(record)
	uncommon := number != keyRecord && number != depositRecord
	if n < 0 || kind != protowire.BytesType || uncommon {
		return nil, nil
	}
	encoded, m := protowire.ConsumeBytes(record[n:])
	if m < 0 || n+m != len(record) {
		return nil, nil
	}
	if number == depositRecord {
		if p := packEncodedDeposit(encoded); p != nil {
			return p, nil
		}
		return nil, nil
	}
	k := &fsmpb.Key{}
	return k, proto.Unmarshal(encoded, k)
}
