// Package audit defines audit records and their hash chain. Three parties must agree on these byte
// for byte: the state machine creates the chain, the nodes write it to files, and the client
// verifies it. The package therefore imports no other package of this module.
//
// Each record has a SHA-256 over the previous record's hash and all of its own fields. Anyone who
// has noted the hash of a record can later detect whether that record or an earlier one was
// changed, removed or inserted. The chain is not a signature. An attacker who controls a quorum of
// nodes can create a different chain, and only a noted hash reveals that.
package audit

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A record's version determines how its hash is computed.
const (
	// VersionPlain is the original format. Its hash omits the term and the outcome, and covers only
	// three fields of the caller.
	VersionPlain = 0
	// Version is the version of new records.
	Version = 1
)

// OutcomeDone is the outcome of an operation that was not refused. All other outcomes come from
// [Refused].
const OutcomeDone = "done"

// Refused returns the Outcome to record for a command that was refused with the given code.
func Refused(code string) string { return "refused: " + code }

// ErrVersion means that a newer version of Keysteward made the record.
var ErrVersion = errors.New("the record is of a newer version: upgrade the program that verifies it")

// Hash is a SHA-256 value, or empty if there is none. In text and JSON it is written as 0x and hex
// digits.
type Hash []byte

// String returns 0x and hex digits, or nothing if there is no hash.
func (h Hash) String() string {
	if len(h) == 0 {
		return ""
	}
	return "0x" + hex.EncodeToString(h)
}

// ParseHash reads what [Hash.String] writes.
func ParseHash(text string) (Hash, error) {
	if text == "" {
		return nil, nil
	}
	digits, ok := strings.CutPrefix(text, "0x")
	h, err := hex.DecodeString(digits)
	if !ok || err != nil || len(h) != sha256.Size || strings.ToLower(digits) != digits {
		return nil, fmt.Errorf("a hash is 0x and %d lower-case hex digits", 2*sha256.Size)
	}
	return h, nil
}

// MarshalText implements encoding.TextMarshaler.
func (h Hash) MarshalText() ([]byte, error) { return []byte(h.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (h *Hash) UnmarshalText(text []byte) (err error) {
	*h, err = ParseHash(string(text))
	return err
}

// Record is an audit record. The API and audit files use its JSON form.
type Record struct {
	Seq     uint64 `json:"seq"`
	Index   uint64 `json:"index"`
	Term    uint64 `json:"term"`
	Version uint32 `json:"version"`
	// WallMs is the proposer's wall clock, in milliseconds since 1970. The order of records does
	// not depend on it.
	WallMs int64 `json:"wallMs"`
	// Caller describes who made the request, under keys such as [CallerName] and [CallerRole].
	// Empty values are omitted.
	Caller    map[string]string `json:"caller"`
	RequestID string            `json:"requestId"`
	Action    string            `json:"action"`
	Object    string            `json:"object"`
	Outcome   string            `json:"outcome"`
	Detail    string            `json:"detail"`
	// Hash chains the record to the one before it.
	Hash Hash `json:"hash"`
}

// These keys of Record.Caller are the only ones that the hash of a [VersionPlain] record includes.
const (
	CallerName   = "name"
	CallerRole   = "role"
	CallerRemote = "remote"
)

// These keys of Record.Caller say how the caller authenticated, and with which credential.
const (
	CallerMethod     = "method"
	CallerCredential = "credential"
)

// Sum computes the record's hash from its fields and the hash of the record before it. It returns
// [ErrVersion] for an unknown version. It also fails if the record sets a field that its version
// does not hash.
func (r Record) Sum(before Hash) (Hash, error) {
	switch r.Version {
	case VersionPlain:
		return r.plainSum(before)
	case Version:
		return r.sum(before), nil
	}
	return nil, fmt.Errorf("version %d: %w", r.Version, ErrVersion)
}

// sum computes the hash as [Version] defines it. The input is a fixed text that names the version,
// the previous hash, and the record's fields, each with a length prefix. The caller comes last, as
// the number of its fields and then each name and value, sorted by name.
func (r Record) sum(before Hash) Hash {
	var buffer [256]byte
	return EncodedCaller(hashInput(buffer[:0]).caller(r.Caller)).Sum(r, before)
}

// EncodedCaller is a caller's fields, encoded as input for the hash of a [Version] record. Reusing
// it speeds up hashing many records that have the same caller.
type EncodedCaller []byte

// EncodeCaller encodes the fields of a caller.
func EncodeCaller(fields map[string]string) EncodedCaller {
	return EncodedCaller(make(hashInput, 0, 256).caller(fields))
}

// Sum computes the hash of a record in the current format, from its fields and the previous
// record's hash. It uses the encoded caller c in place of r.Caller.
func (c EncodedCaller) Sum(r Record, before Hash) Hash {
	var buffer recordBuffer
	s := hashInput(buffer[:0]).text("keysteward audit record, version 1").bytes(before)
	s = s.numbers(r.Seq, r.Index, r.Term, uint64(r.WallMs)) //nolint:gosec // the bit pattern is hashed, not the value
	s = s.text(r.RequestID, r.Action, r.Object, r.Outcome, r.Detail)
	return append(s, c...).end()
}

func (s hashInput) caller(fields map[string]string) hashInput {
	var names [8]string
	s = s.numbers(uint64(len(fields)))
	for _, name := range appendFieldNames(fields, names[:0]) {
		s = s.text(name, fields[name])
	}
	return s
}

// appendFieldNames appends a caller's field names, in sorted order, to the given slice. It needs no
// sort if the caller has only the predefined fields.
func appendFieldNames(caller map[string]string, to []string) []string {
	for _, name := range [...]string{CallerCredential, CallerMethod, CallerName, CallerRemote, CallerRole} {
		if _, has := caller[name]; has {
			to = append(to, name)
		}
	}
	if len(to) == len(caller) {
		return to
	}
	to = slices.AppendSeq(to[:0], maps.Keys(caller))
	slices.Sort(to)
	return to
}

var errNotCovered = errors.New(
	"a record of version 0 has no term, no outcome, and a caller with name, role and remote only")

func (r Record) plainSum(before Hash) (Hash, error) {
	if r.Term != 0 || r.Outcome != "" {
		return nil, errNotCovered
	}
	for name, value := range r.Caller {
		if value == "" || !slices.Contains([]string{CallerName, CallerRole, CallerRemote}, name) {
			return nil, errNotCovered
		}
	}
	var buffer recordBuffer
	s := hashInput(buffer[:0]).bytes(before)
	s = s.numbers(r.Seq, r.Index, uint64(r.WallMs)) //nolint:gosec // the bit pattern is hashed, not the value
	s = s.text(r.Caller[CallerName], r.Caller[CallerRole], r.Caller[CallerRemote], r.RequestID,
		r.Action, r.Object, r.Detail)
	return s.end(), nil
}

// hashInput collects the fields to hash, each with a length prefix.
type hashInput []byte

// recordBuffer is large enough for most records, so that hashing them needs no buffer on the heap.
type recordBuffer [768]byte

//nolint:gosec // a length
func (s hashInput) length(n int) hashInput { return binary.BigEndian.AppendUint64(s, uint64(n)) }

func (s hashInput) bytes(b []byte) hashInput { return append(s.length(len(b)), b...) }

func (s hashInput) text(list ...string) hashInput {
	for _, t := range list {
		s = append(s.length(len(t)), t...)
	}
	return s
}

func (s hashInput) numbers(list ...uint64) hashInput {
	for _, n := range list {
		s = binary.BigEndian.AppendUint64(s.length(8), n)
	}
	return s
}

func (s hashInput) end() Hash {
	sum := sha256.Sum256(s)
	return sum[:]
}

// Head identifies a record by its sequence number and hash. Anyone who saves a Head outside the
// cluster can later detect whether the log was rewritten up to that record. The zero Head stands
// for the position before the first record.
type Head struct {
	Seq  uint64 `json:"seq"`
	Hash Hash   `json:"hash"`
}

// String returns SEQ:HASH.
func (h Head) String() string { return fmt.Sprintf("%d:%s", h.Seq, h.Hash) }

// ParseHead parses the form SEQ:HASH that [Head.String] writes. HASH must be empty if SEQ is 0, and
// is required otherwise.
func ParseHead(text string) (Head, error) {
	h, err := ParseMark(text)
	if err == nil && h.Seq == 0 != (len(h.Hash) == 0) {
		err = badHead(text)
	}
	return h, err
}

// ParseMark parses a record's position in the form SEQ:HASH. Unlike [ParseHead], it accepts an
// empty hash for any sequence number.
func ParseMark(text string) (Head, error) {
	var h Head
	seq, hash, ok := strings.Cut(text, ":")
	if ok {
		if err := json.Unmarshal([]byte(seq), &h.Seq); err != nil {
			ok = false
		}
	}
	parsed, err := ParseHash(hash)
	if !ok || err != nil {
		return Head{}, badHead(text)
	}
	h.Hash = parsed
	return h, nil
}

func badHead(text string) error {
	return fmt.Errorf("%q is no head: want SEQ:HASH, such as 12:0x and %d hex digits", text, 2*sha256.Size)
}
