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
	s.put(&fsmpb.Record{Record: &fsmpb.Record_Trailer{Trailer: &fsmpb.Trailer{Records: s.records, Sha256: s.sum.Sum(nil)}}})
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

// recordsWith iterates over all records of the state. The callback packed is optional. If it is set, each [packedDeposit]
// goes to the callback instead of being yielded, and the callback can end the iteration by returning false.
func (v *View) recordsWith(packed func(*packedDeposit) bool) iter.Seq[*fsmpb.Record] {
	return func(yield func(*fsmpb.Record) bool) {
		_ = yield(&fsmpb.Record{Record: &fsmpb.Record_Meta{Meta: v.Meta()}}) &&
			each(v, tableMembers, yield, func(m *fsmpb.Member) *fsmpb.Record {
				return &fsmpb.Record{Record: &fsmpb.Record_Member{Member: m}}
			}) && each(v, tableSecrets, yield, func(s *fsmpb.Secret) *fsmpb.Record {
			return &fsmpb.Record{Record: &fsmpb.Record_Secret{Secret: s}}
		}) && each(v, tableKeys, yield, func(k *fsmpb.Key) *fsmpb.Record {
			return &fsmpb.Record{Record: &fsmpb.Record_Key{Key: k}}
		}) && each(v, tableRequests, yield, func(r *fsmpb.Request) *fsmpb.Record {
			return &fsmpb.Record{Record: &fsmpb.Record_Request{Request: r}}
		}) && each(v, tableAllocations, yield, func(a *fsmpb.Allocation) *fsmpb.Record {
			return &fsmpb.Record{Record: &fsmpb.Record_Allocation{Allocation: a}}
		}) && v.eachDeposit(packed, func(d *fsmpb.Deposit) bool {
			return yield(&fsmpb.Record{Record: &fsmpb.Record_Deposit{Deposit: d}})
		}) && each(v, tableAccounts, yield, func(a *fsmpb.Account) *fsmpb.Record {
			return &fsmpb.Record{Record: &fsmpb.Record_Account{Account: a}}
		}) && each(v, tableStatus, yield, func(s *fsmpb.DepositStatus) *fsmpb.Record {
			return &fsmpb.Record{Record: &fsmpb.Record_DepositStatus{DepositStatus: s}}
		}) && each(v, tableTokens, yield, func(t *fsmpb.Token) *fsmpb.Record {
			return &fsmpb.Record{Record: &fsmpb.Record_Token{Token: t}}
		}) && each(v, tableObjects, yield, func(o *fsmpb.Object) *fsmpb.Record {
			return &fsmpb.Record{Record: &fsmpb.Record_Object{Object: o}}
		}) && each(v, tableCertificates, yield, func(c *fsmpb.Certificate) *fsmpb.Record {
			return &fsmpb.Record{Record: &fsmpb.Record_Certificate{Certificate: c}}
		}) && each(v, tableStaging, yield, func(s *fsmpb.Staged) *fsmpb.Record {
			return &fsmpb.Record{Record: &fsmpb.Record_Staged{Staged: s}}
		}) && v.eachLater(yield) && v.eachAudit(yield)
	}
}

// each yields one table's rows and reports whether to continue.
func each[T any](v *View, table string, yield func(*fsmpb.Record) bool, wrap func(T) *fsmpb.Record) bool {
	for row := range lowerBound[T](v.txn, table, nil) {
		if !yield(wrap(row)) {
			return false
		}
	}
	return true
}

// eachLater yields the rows of the tables that exist from [SignerLevel] on, and reports whether to continue.
func (v *View) eachLater(yield func(*fsmpb.Record) bool) bool {
	return each(v, tableSigningHistory, yield, func(h *fsmpb.SigningHistory) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_SigningHistory{SigningHistory: h}}
	}) && each(v, tableSigningRefusals, yield, func(r *fsmpb.SigningRefusal) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_SigningRefusal{SigningRefusal: r}}
	}) && each(v, tablePauses, yield, func(p *fsmpb.Pause) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_Pause{Pause: p}}
	}) && each(v, tableRemotePods, yield, func(r *fsmpb.RemotePod) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_RemotePod{RemotePod: r}}
	}) && each(v, tablePools, yield, func(p *fsmpb.Pool) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_Pool{Pool: p}}
	}) && each(v, tableTerms, yield, func(t *fsmpb.DepositTerms) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_DepositTerms{DepositTerms: t}}
	}) && each(v, tableOffers, yield, func(o *fsmpb.Offer) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_Offer{Offer: o}}
	}) && each(v, tablePoolPods, yield, func(p *fsmpb.PoolPod) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_PoolPod{PoolPod: p}}
	}) && each(v, tableStakeChanges, yield, func(s *fsmpb.StakeChange) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_StakeChange{StakeChange: s}}
	}) && each(v, tableLastMoves, yield, func(m *fsmpb.LastMove) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_LastMove{LastMove: m}}
	}) && each(v, tableCountedExits, yield, func(e *fsmpb.CountedExit) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_CountedExit{CountedExit: e}}
	}) && each(v, tableSubmittedExits, yield, func(e *fsmpb.SubmittedExit) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_SubmittedExit{SubmittedExit: e}}
	}) && each(v, tableCredentials, yield, func(c *fsmpb.ObservedCredentials) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_ObservedCredentials{ObservedCredentials: c}}
	}) && each(v, tableSuspensions, yield, func(s *fsmpb.Suspension) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_Suspension{Suspension: s}}
	}) && each(v, tablePersonMarks, yield, func(m *fsmpb.PersonMark) *fsmpb.Record {
		return &fsmpb.Record{Record: &fsmpb.Record_PersonMark{PersonMark: m}}
	})
}

func (v *View) eachAudit(yield func(*fsmpb.Record) bool) bool {
	for a := range v.Audit(0) {
		if !yield(&fsmpb.Record{Record: &fsmpb.Record_Audit{Audit: a}}) {
			return false
		}
	}
	return true
}

func (v *View) eachDeposit(packed func(*packedDeposit) bool, yield func(*fsmpb.Deposit) bool) bool {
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
	// waiting has the bytes that are not yet written and hashed.
	waiting []byte
	n       int64
	records uint64
	err     error
}

// writeAtOnce is how many bytes are buffered before they are written.
const writeAtOnce = 64 << 10

func (s *recordWriter) put(r *fsmpb.Record) {
	if s.err != nil {
		return
	}
	s.waiting = protowire.AppendVarint(s.waiting, uint64(marshal.Size(r))) //nolint:gosec // a length
	s.waiting, s.err = proto.MarshalOptions{Deterministic: true, UseCachedSize: true}.MarshalAppend(s.waiting, r)
	s.written()
}

// putPacked writes an encoded deposit and reports whether to continue.
func (s *recordWriter) putPacked(d *packedDeposit) bool {
	if s.err == nil {
		//nolint:gosec // a length
		s.waiting = protowire.AppendVarint(s.waiting, uint64(protowire.SizeTag(depositRecord)+protowire.SizeBytes(d.size())))
		s.waiting = protowire.AppendTag(s.waiting, depositRecord, protowire.BytesType)
		s.waiting = d.appendTo(protowire.AppendVarint(s.waiting, uint64(d.size()))) //nolint:gosec // a length
		s.written()
	}
	return s.err == nil
}

func (s *recordWriter) written() {
	s.records++
	if len(s.waiting) >= writeAtOnce {
		s.flush()
	}
}

func (s *recordWriter) flush() {
	if s.err != nil {
		return
	}
	_, _ = s.sum.Write(s.waiting)
	var n int
	n, s.err = s.out.Write(s.waiting)
	s.n += int64(n)
	s.waiting = s.waiting[:0]
}
