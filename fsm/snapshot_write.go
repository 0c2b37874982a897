package fsm

import (
	"crypto/sha256"
	"fmt"
	"hash"
	"io"
	"iter"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// SnapshotFormat is the version of the stream that [View.WriteTo] writes.
const SnapshotFormat = 1

// These are the field numbers in [fsmpb.Record] of the two most numerous kinds of records.
const (
	keyRecord     = 5
	depositRecord = 8
)

var marshal = proto.MarshalOptions{Deterministic: true}

// WriteTo writes the whole state as length-delimited [fsmpb.Record]s, between a header and a
// trailer with the SHA-256 of everything before it. The bytes depend on the state alone.
func (v *View) WriteTo(out io.Writer) (int64, error) {
	s := &recordWriter{out: out, sum: sha256.New()}
	s.put(&fsmpb.Record{Record: &fsmpb.Record_Header{Header: &fsmpb.Header{Format: SnapshotFormat}}})
	for r := range v.recordsWith(s.putPacked) {
		s.put(r)
		if s.err != nil {
			break
		}
	}
	s.flush()
	s.put(&fsmpb.Record{Record: &fsmpb.Record_Trailer{
		Trailer: &fsmpb.Trailer{Records: s.records, Sha256: s.sum.Sum(nil)},
	}})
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

// recordsWith iterates over all records of the state. The callback packed is optional. If it is
// set, each [packedDeposit] goes to the callback instead of being yielded, and the callback can end
// the iteration by returning false.
func (v *View) recordsWith(packed func(*packedDeposit) bool) iter.Seq[*fsmpb.Record] {
	return func(yield func(*fsmpb.Record) bool) {
		_ = yield(&fsmpb.Record{Record: &fsmpb.Record_Meta{Meta: v.Meta()}}) &&
			yieldRows(v, tableMembers, yield, func(m *fsmpb.Member) *fsmpb.Record {
				return &fsmpb.Record{Record: &fsmpb.Record_Member{Member: m}}
			}) && yieldRows(v, tableSecrets, yield, func(s *fsmpb.Secret) *fsmpb.Record {
			return &fsmpb.Record{Record: &fsmpb.Record_Secret{Secret: s}}
		}) && yieldRows(v, tableKeys, yield, func(k *fsmpb.Key) *fsmpb.Record {
			return &fsmpb.Record{Record: &fsmpb.Record_Key{Key: k}}
		}) && yieldRows(v, tableRequests, yield, func(r *fsmpb.Request) *fsmpb.Record {
			return &fsmpb.Record{Record: &fsmpb.Record_Request{Request: r}}
		}) && yieldRows(v, tableAllocations, yield, func(a *fsmpb.Allocation) *fsmpb.Record {
			return &fsmpb.Record{Record: &fsmpb.Record_Allocation{Allocation: a}}
		}) && v.yieldDeposits(packed, func(d *fsmpb.Deposit) bool {
			return yield(&fsmpb.Record{Record: &fsmpb.Record_Deposit{Deposit: d}})
		}) && yieldRows(v, tableAccounts, yield, func(a *fsmpb.Account) *fsmpb.Record {
			return &fsmpb.Record{Record: &fsmpb.Record_Account{Account: a}}
		}) && yieldRows(v, tableStatus, yield, func(s *fsmpb.DepositStatus) *fsmpb.Record {
			return &fsmpb.Record{Record: &fsmpb.Record_DepositStatus{DepositStatus: s}}
		}) && yieldRows(v, tableTokens, yield, func(t *fsmpb.Token) *fsmpb.Record {
			return &fsmpb.Record{Record: &fsmpb.Record_Token{Token: t}}
		}) && yieldRows(v, tableObjects, yield, func(o *fsmpb.Object) *fsmpb.Record {
			return &fsmpb.Record{Record: &fsmpb.Record_Object{Object: o}}
		}) && yieldRows(v, tableCertificates, yield, func(c *fsmpb.Certificate) *fsmpb.Record {
			return &fsmpb.Record{Record: &fsmpb.Record_Certificate{Certificate: c}}
		}) && yieldRows(v, tableStaging, yield, func(s *fsmpb.Staged) *fsmpb.Record {
			return &fsmpb.Record{Record: &fsmpb.Record_Staged{Staged: s}}
		}) && v.yieldLaterTables(yield) && v.yieldAuditRecords(yield)
	}
}

// yieldRows yields one table's rows and reports whether to continue.
func yieldRows[T any](v *View, table string, yield func(*fsmpb.Record) bool, wrap func(T) *fsmpb.Record) bool {
	for row := range rowsFrom[T](v.txn, table, nil) {
		if !yield(wrap(row)) {
			return false
		}
	}
	return true
}

// yieldLaterTables yields the rows of the tables that exist from [SignerLevel] on, and reports
// whether to continue.
func (v *View) yieldLaterTables(yield func(*fsmpb.Record) bool) bool {
	return yieldRows(v, tableSigningHistory, yield, func(h *fsmpb.SigningHistory) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_SigningHistory{SigningHistory: h}}
	}) && yieldRows(v, tableSigningRefusals, yield, func(r *fsmpb.SigningRefusal) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_SigningRefusal{SigningRefusal: r}}
	}) && yieldRows(v, tablePauses, yield, func(p *fsmpb.Pause) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_Pause{Pause: p}}
	}) && yieldRows(v, tableRemotePods, yield, func(r *fsmpb.RemotePod) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_RemotePod{RemotePod: r}}
	}) && yieldRows(v, tablePools, yield, func(p *fsmpb.Pool) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_Pool{Pool: p}}
	}) && yieldRows(v, tableTerms, yield, func(t *fsmpb.DepositTerms) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_DepositTerms{DepositTerms: t}}
	}) && yieldRows(v, tableOffers, yield, func(o *fsmpb.Offer) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_Offer{Offer: o}}
	}) && yieldRows(v, tablePoolPods, yield, func(p *fsmpb.PoolPod) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_PoolPod{PoolPod: p}}
	}) && yieldRows(v, tableStakeChanges, yield, func(s *fsmpb.StakeChange) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_StakeChange{StakeChange: s}}
	}) && yieldRows(v, tableLastMoves, yield, func(m *fsmpb.LastMove) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_LastMove{LastMove: m}}
	}) && yieldRows(v, tableCountedExits, yield, func(e *fsmpb.CountedExit) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_CountedExit{CountedExit: e}}
	}) && yieldRows(v, tableSubmittedExits, yield, func(e *fsmpb.SubmittedExit) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_SubmittedExit{SubmittedExit: e}}
	}) && yieldRows(v, tableCredentials, yield, func(c *fsmpb.ObservedCredentials) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_ObservedCredentials{ObservedCredentials: c}}
	}) && yieldRows(v, tableUndoneImports, yield, func(u *fsmpb.UndoneImport) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_UndoneImport{UndoneImport: u}}
	}) && yieldRows(v, tableSuspensions, yield, func(s *fsmpb.Suspension) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_Suspension{Suspension: s}}
	}) && yieldRows(v, tablePersonMarks, yield, func(m *fsmpb.PersonMark) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_PersonMark{PersonMark: m}}
	}) && yieldRows(v, tableErasures, yield, func(e *fsmpb.Erasure) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_Erasure{Erasure: e}}
	}) && yieldRows(v, tableLostKeys, yield, func(l *fsmpb.LostKeys) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_LostKeys{LostKeys: l}}
	})
}

func (v *View) yieldAuditRecords(yield func(*fsmpb.Record) bool) bool {
	for a := range v.Audit(0) {
		if !yield(&fsmpb.Record{Record: &fsmpb.Record_Audit{Audit: a}}) {
			return false
		}
	}
	return true
}

func (v *View) yieldDeposits(packed func(*packedDeposit) bool, yield func(*fsmpb.Deposit) bool) bool {
	ok := true
	must(v.txn.Ascend(tableDeposits, indexID, nil, func(row any) bool {
		if p, is := row.(*packedDeposit); is && packed != nil {
			ok = packed(p)
		} else {
			ok = yield(rowOf[*fsmpb.Deposit](row, nil))
		}
		return ok
	}))
	return ok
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

func (s *recordWriter) put(r *fsmpb.Record) {
	if s.err != nil {
		return
	}
	s.buffered = protowire.AppendVarint(s.buffered, uint64(marshal.Size(r))) //nolint:gosec // a length
	s.buffered, s.err = proto.MarshalOptions{Deterministic: true, UseCachedSize: true}.MarshalAppend(s.buffered, r)
	s.finishRecord()
}

// putPacked writes an encoded deposit and reports whether to continue.
func (s *recordWriter) putPacked(d *packedDeposit) bool {
	if s.err == nil {
		//nolint:gosec // a length
		s.buffered = protowire.AppendVarint(s.buffered,
			uint64(protowire.SizeTag(depositRecord)+protowire.SizeBytes(d.size())))
		s.buffered = protowire.AppendTag(s.buffered, depositRecord, protowire.BytesType)
		s.buffered = d.appendTo(protowire.AppendVarint(s.buffered, uint64(d.size()))) //nolint:gosec // a length
		s.finishRecord()
	}
	return s.err == nil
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
