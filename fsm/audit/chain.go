package audit

import (
	"bytes"
	"fmt"
	"slices"
)

// BrokenError identifies the first record that is missing or was changed.
type BrokenError struct {
	// Seq is the sequence number of the record that was expected.
	Seq uint64
	Why string
	// Err is [ErrVersion] if the record has an unknown version, else nil.
	Err error
}

// Error implements error.
func (e *BrokenError) Error() string {
	return fmt.Sprintf("the audit log is broken at record %d: %s", e.Seq, e.Why)
}

// Unwrap returns the reason.
func (e *BrokenError) Unwrap() error { return e.Err }

// Chain verifies a sequence of audit records. Each record's hash must match its fields and the
// previous record's hash.
type Chain struct {
	head Head
	// anchorUnknown is set while the hash of the previous record is unknown. The next record's hash
	// cannot be verified then.
	anchorUnknown bool
	// expected lists the saved record hashes from [Chain.Expect] that still have to be compared
	// with their records.
	expected []Head
}

// NewChain returns a chain that starts after anchor, which identifies the record before the first
// one to verify. If anchor has no hash, the first record cannot be verified.
func NewChain(anchor Head) *Chain {
	c := &Chain{}
	c.skip(anchor)
	return c
}

// Expect registers heads (sequence number and hash of a record) that the caller saved earlier. When
// the chain reaches the record with such a number, that record must have the saved hash.
func (c *Chain) Expect(heads ...Head) { c.expected = append(c.expected, heads...) }

// Unseen returns the saved record hashes from [Chain.Expect] that are still unchecked, because
// verification has not reached their records.
func (c *Chain) Unseen() []Head { return slices.Clone(c.expected) }

// Next verifies one record. The error is a [BrokenError].
func (c *Chain) Next(r Record) error {
	if want := c.head.Seq + 1; r.Seq != want {
		return &BrokenError{Seq: want, Why: fmt.Sprintf("found record %d instead", r.Seq)}
	}
	sum, err := r.Sum(c.head.Hash)
	if err != nil {
		return &BrokenError{Seq: r.Seq, Why: err.Error(), Err: err}
	}
	if !c.anchorUnknown && !bytes.Equal(sum, r.Hash) {
		return &BrokenError{Seq: r.Seq, Why: fmt.Sprintf("its hash is %s and its fields give %s", r.Hash, sum)}
	}
	c.anchorUnknown = false
	c.head = Head{Seq: r.Seq, Hash: r.Hash}
	return c.compare()
}

// compare checks the current record's hash against the hashes that the caller saved for this record
// earlier, if there are any (see [Chain.Expect]).
func (c *Chain) compare() error {
	if c.anchorUnknown {
		return nil
	}
	for _, h := range c.expected {
		if h.Seq == c.head.Seq && !bytes.Equal(h.Hash, c.head.Hash) {
			return &BrokenError{
				Seq: h.Seq,
				Why: fmt.Sprintf("its hash is %s and was noted as %s: history was rewritten", c.head.Hash, h.Hash),
			}
		}
	}
	c.expected = slices.DeleteFunc(c.expected, func(h Head) bool { return h.Seq == c.head.Seq })
	return nil
}

// Skip makes the chain continue after the record that anchor identifies, because the records in
// between were dropped. It returns a [BrokenError] if anchor lies before the chain's current
// position, or if its hash differs from an expected one.
func (c *Chain) Skip(anchor Head) error {
	if anchor.Seq < c.head.Seq {
		return &BrokenError{Seq: c.head.Seq, Why: fmt.Sprintf("record %d comes after it", anchor.Seq+1)}
	}
	c.skip(anchor)
	return c.compare()
}

func (c *Chain) skip(anchor Head) {
	c.head = anchor
	c.anchorUnknown = anchor.Seq > 0 && len(anchor.Hash) == 0
}

// Head returns the last verified record, or the anchor if there is none.
func (c *Chain) Head() Head { return c.head }
