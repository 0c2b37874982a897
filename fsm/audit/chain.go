package audit

import (
	"bytes"
	"fmt"
	"slices"
)

// BrokenError names the first record that is missing or was changed.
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

// Chain verifies that each record follows from the one before.
type Chain struct {
	head Head
	// anchorUnknown is set while the hash before the next record is unknown, so that this record cannot be verified.
	anchorUnknown bool
	// waiting has the expected heads that the chain has not reached yet.
	waiting []Head
}

// NewChain returns a chain that begins with the record after the anchor. If the anchor has no hash, the first record cannot
// be verified.
func NewChain(anchor Head) *Chain {
	c := &Chain{}
	c.skip(anchor)
	return c
}

// Expect adds heads that were noted earlier. The record with the number of such a head must have the same hash.
func (c *Chain) Expect(heads ...Head) { c.waiting = append(c.waiting, heads...) }

// Unseen lists the expected heads that lie after the last record or anchor.
func (c *Chain) Unseen() []Head { return slices.Clone(c.waiting) }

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

// compare compares the head with the expected ones.
func (c *Chain) compare() error {
	if c.anchorUnknown {
		return nil
	}
	for _, h := range c.waiting {
		if h.Seq == c.head.Seq && !bytes.Equal(h.Hash, c.head.Hash) {
			return &BrokenError{Seq: h.Seq, Why: fmt.Sprintf("its hash is %s and was noted as %s: history was rewritten", c.head.Hash, h.Hash)}
		}
	}
	c.waiting = slices.DeleteFunc(c.waiting, func(h Head) bool { return h.Seq == c.head.Seq })
	return nil
}

// Skip continues after another anchor, because the records in between were dropped. The error
// is a [BrokenError] if the anchor goes back, or has another hash than expected.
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
