package signer

import (
	"sync"
	"time"
)

const (
	shortPause = 5 * time.Millisecond
	longPause  = 20 * time.Millisecond
	// proposalsPerSlot limits how many requests pause bulk work in a slot, so that no pod can block the selection proofs of others.
	// A proposer asks for about four signatures, and the leader counts a block twice if it was asked directly.
	proposalsPerSlot = 8
)

// pauses says how long bulk work pauses after a signature. On processors that are never idle, each step of a duty waits for the
// scheduler, however urgent its own signature is.
type pauses struct {
	chain Chain

	mu                     sync.Mutex
	lastProposal, lastVote time.Time
	proposals              int // in the slot of the last one
}

// note is called for each request as it arrives.
func (p *pauses) note(u urgency, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if u == vote {
		p.lastVote = now
	}
	if u != proposal {
		return
	}
	if p.chain.slot(now) != p.chain.slot(p.lastProposal) {
		p.proposals = 0
	}
	p.proposals++
	if p.proposals <= proposalsPerSlot {
		p.lastProposal = now
	}
}

// after holds up selection proofs of the present slot only for a proposal, since a proposer may wait for them. What can wait also
// leaves room for duties that have not come yet.
func (p *pauses) after(u urgency, now time.Time) time.Duration {
	if u.bulk() == 0 {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	forProposal := min(max(0, p.lastProposal.Add(longPause).Sub(now)), longPause)
	switch {
	case u != later || !p.chain.dutiesAreDue(now):
		return forProposal
	case now.Sub(p.lastVote) < 2*longPause:
		return longPause
	default:
		return max(shortPause, forProposal)
	}
}

// dutiesAreDue is true from just before a slot, when its block is asked for, until a second after its first third, when
// attestations are due at the latest.
func (c Chain) dutiesAreDue(now time.Time) bool {
	const ahead = 250 * time.Millisecond // in which the bulk requests on their way are answered
	length := time.Duration(c.SecondsPerSlot) * time.Second
	return (now.Sub(c.GenesisTime)+ahead)%length < ahead+length/3+time.Second
}
