package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/google/uuid"

	"github.com/keysteward/keysteward/cluster/test/chaos/history"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	obtainTime = 20 * time.Second
	// predecessorTime is how long a pod waits for keys before an operator checks for an earlier
	// holder.
	predecessorTime = 2 * time.Second
)

// pod simulates successive pods with the same name. As in a StatefulSet, a pod starts to sign only
// after the previous one has terminated.
type pod struct {
	*caller
	name    string
	r       *rand.Rand
	think   time.Duration
	signing *history.Signing
}

func (p *pod) run(ctx context.Context) {
	for ctx.Err() == nil {
		p.simulate(ctx)
		p.wait(ctx, 1)
	}
}

// wait waits for a random multiple of the think time.
func (p *pod) wait(ctx context.Context, times float64) {
	_ = sleep.For(ctx, time.Duration(p.r.ExpFloat64()*times*float64(p.think)))
}

func (p *pod) anyNode() int { return p.r.IntN(len(p.apis)) }

// simulate simulates one pod from its first request to the confirmation that it stopped.
func (p *pod) simulate(ctx context.Context) {
	uid := p.newUID()
	keys := 1 + p.r.Int64N(3)
	mine := p.obtain(ctx, uid, keys)
	if mine == nil {
		p.withdraw(ctx, uid)
		return
	}
	p.wait(ctx, 10)
	for range p.r.IntN(3) { // restarts of its init container
		if again := p.allocate(ctx, p.anyNode(), p.name, uid, keys); again.Held != nil {
			mine = again.Held
		}
		p.wait(ctx, 2)
	}
	switch p.r.IntN(4) {
	case 0: // releases its keys, but continues to sign
		p.releaseOnly(ctx, uid, mine.Fence)
		p.wait(ctx, 20)
	case 1: // releases its keys, and requests them again
		p.releaseOnly(ctx, uid, mine.Fence)
		p.wait(ctx, 5)
		if back := p.obtain(ctx, uid, keys); back != nil {
			mine = back
		}
		p.wait(ctx, 5)
	case 2: // disappears; its successor requests keys without proof of termination
		next := p.newUID()
		for range 1 + p.r.IntN(3) {
			p.allocate(ctx, p.anyNode(), p.name, next, keys)
			p.wait(ctx, 2)
		}
		defer p.withdraw(ctx, next)
	}
	p.terminate(ctx, uid, mine.Fence)
}

// newUID returns a pod UID that depends only on the seed.
func (p *pod) newUID() string {
	var id uuid.UUID
	for i := range id {
		id[i] = byte(p.r.Uint32()) //nolint:gosec // the lowest eight bits
	}
	// RFC 9562, version 4
	id[6] = id[6]&0x0f | 0x40
	id[8] = id[8]&0x3f | 0x80
	return id.String()
}

// obtain requests keys until they are assigned, and records that the pod signs from then on. It
// returns nil if that takes too long.
func (p *pod) obtain(ctx context.Context, uid string, keys int64) *history.Holding {
	for began := time.Now(); ctx.Err() == nil && time.Since(began) < obtainTime; {
		o := p.allocate(ctx, p.anyNode(), p.name, uid, keys)
		if o.Held != nil {
			p.signing.Begin(p.name, uid, o.Held.Keys, p.rec.Now())
			return o.Held
		}
		if time.Since(began) > predecessorTime {
			p.confirmPredecessor(ctx, uid)
		}
		p.wait(ctx, 5)
	}
	return nil
}

// confirmPredecessor confirms, as an operator, that an earlier pod with this name has stopped. That
// pod may hold keys because its request was applied late.
func (p *pod) confirmPredecessor(ctx context.Context, uid string) {
	o := p.read(ctx, p.anyNode(), p.name, history.Read)
	hasPredecessor := o.Outcome == history.Done && o.Held != nil && o.Held.UID != uid
	if hasPredecessor && !o.Held.Proven {
		p.release(ctx, p.anyNode(), p.name, o.Held.UID, o.Held.Fence, true)
	}
}

// withdraw withdraws the request of a pod. A failure does not matter.
func (p *pod) withdraw(ctx context.Context, uid string) {
	p.release(ctx, p.anyNode(), p.name, uid, 0, false)
}

func (p *pod) releaseOnly(ctx context.Context, uid string, fence int64) {
	p.release(ctx, p.anyNode(), p.name, uid, fence, false)
}

// terminate stops the pod, and repeats the operator's confirmation until it succeeds.
func (p *pod) terminate(ctx context.Context, uid string, fence int64) {
	p.signing.End(uid, p.rec.Now())
	for ctx.Err() == nil {
		o := p.release(ctx, p.anyNode(), p.name, uid, fence, true)
		switch {
		case o.Outcome == history.Done, o.Why == history.NotFound:
			return
		case o.Why == history.StaleFence:
			now := p.read(ctx, p.anyNode(), p.name, history.Read)
			if now.Outcome == history.Done && (now.Held == nil || now.Held.UID != uid || now.Held.Proven) {
				return
			}
			if now.Held != nil && now.Outcome == history.Done {
				fence = now.Held.Fence
			}
		}
		p.wait(ctx, 10)
	}
}

func podName(i int) string { return fmt.Sprintf("pod-%d", i) }
