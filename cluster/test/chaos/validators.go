package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/keysteward/keysteward/cluster/await"
	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/cluster/test/chaos/history"
	"github.com/keysteward/keysteward/cluster/test/chaos/slashing"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// signerPods is the number of pod names whose keys stay in the cluster.
	signerPods = 4
	// Epochs are short, so that a key without a complete signing history can sign within seconds.
	secondsPerSlot = 1
	slotsPerEpoch  = 2
	// holdTime is the mean time for which a validator has its keys. lateTime is the mean time for
	// which it continues to ask for signatures after it has lost them.
	holdTime = 6 * time.Second
	lateTime = 2 * time.Second
	// dutyGap is the mean time between duties of a validator.
	dutyGap = 200 * time.Millisecond
	// dutyTime is the limit for a request.
	dutyTime = 8 * time.Second
	// maxRequests limits the concurrent requests of a validator.
	maxRequests = 12
	// maxVersions is the number of conflicting messages for one duty.
	maxVersions = 3
)

var (
	errNoKeys       = overdueError("the validators get no keys, so they request no signatures")
	errNoSignatures = overdueError("the cluster signs nothing new")
)

func signerName(i int) string { return fmt.Sprintf("signer-%d", i) }

// validators use the remote signer. They ask for conflicting signatures on purpose, at several
// nodes at once, and also for keys that they no longer have.
type validators struct {
	cluster  *testCluster
	chain    duties.Chain
	received *slashing.Signatures
	// revisit makes half of the duties reuse the last slot in which the key signed, however old
	// that slot is.
	revisit bool

	asked, signed, refused, missed atomic.Int64 // signed does not count repeats

	mu    sync.Mutex
	times []time.Duration // when new signatures arrived
}

func newValidators(s *testCluster) *validators {
	chain := s.Nodes.Beacon()
	chain.SecondsPerSlot = secondsPerSlot
	chain.SlotsPerEpoch = slotsPerEpoch
	return &validators{cluster: s, chain: chain, received: slashing.New()}
}

// run simulates successive pods with one name until the context ends.
func (v *validators) run(ctx context.Context, p *pod) {
	var asking sync.WaitGroup
	defer asking.Wait()
	for uid := p.newUID(); ctx.Err() == nil; {
		keys := 1 + p.r.Int64N(3)
		next := p.newUID()
		if mine := p.obtain(ctx, uid, keys); mine == nil {
			p.withdraw(ctx, uid)
		} else {
			hold := randomDuration(p.r, holdTime)
			late := randomDuration(p.r, lateTime)
			c := v.newClient(p, uid, mine.Keys)
			asking.Go(func() { c.run(ctx, hold+late) })
			_ = sleep.For(ctx, hold)
			v.replace(ctx, p, uid, next, mine)
		}
		uid = next
	}
}

// awaitSigning waits for some new signatures. The time limit for signing begins only when the
// signatures have been requested, because a validator first needs keys, which may need deposits.
func (v *validators) awaitSigning(ctx context.Context) error {
	asked := v.asked.Load()
	signed := v.signed.Load()
	hasAsked := func() bool { return v.asked.Load() > asked+signerPods }
	if err := await.For(ctx, healthTime, errNoKeys, hasAsked); err != nil {
		return err
	}
	hasSigned := func() bool { return v.signed.Load() > signed+signerPods }
	if err := await.For(ctx, workTime, errNoSignatures, hasSigned); err != nil {
		return fmt.Errorf("%w: %d of %d requests got a new signature",
			err, v.signed.Load()-signed, v.asked.Load()-asked)
	}
	return nil
}

// replace terminates a pod. Its keys move to the next pod with the same name, or to any other pod.
func (v *validators) replace(ctx context.Context, p *pod, uid, next string, mine *history.Holding) {
	if p.r.IntN(3) > 0 {
		p.allocate(ctx, p.anyNode(), p.name, next, int64(len(mine.Keys)))
	}
	p.signing.End(uid, p.rec.Now())
	p.releaseOnly(ctx, uid, mine.Fence)
	p.terminate(ctx, uid, mine.Fence) // until the release is certain
}

// randomDuration draws a time with this mean.
func randomDuration(r *rand.Rand, mean time.Duration) time.Duration {
	return time.Duration(r.ExpFloat64() * float64(mean))
}

// validatorClient asks for signatures as one pod.
type validatorClient struct {
	*validators
	rec      *history.Recorder
	pod, uid string
	keys     []string
	r        *rand.Rand
	signer   *duties.Client
}

func (v *validators) newClient(p *pod, uid string, keys []string) *validatorClient {
	c := &validatorClient{
		validators: v,
		rec:        p.rec,
		pod:        p.name,
		uid:        uid,
		keys:       keys,
		r:          rand.New(rand.NewPCG(p.r.Uint64(), 0)), //nolint:gosec // not a secret
	}
	c.signer = duties.New(c.cluster.Nodes.Signers(), c.user(), c.cluster.token,
		&tls.Config{RootCAs: c.cluster.authorities, MinVersion: tls.VersionTLS13})
	return c
}

func (c *validatorClient) user() string { return namespace + "/" + c.pod + "/" + c.uid }

func (c *validatorClient) run(ctx context.Context, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	defer c.signer.Close()
	var asking errgroup.Group
	asking.SetLimit(maxRequests)
	for sleep.For(ctx, randomDuration(c.r, dutyGap)) == nil {
		c.attempt(ctx, &asking)
	}
	_ = asking.Wait() // never fails
}

// attempt asks for one or several versions of a block or attestation at the same time.
func (c *validatorClient) attempt(ctx context.Context, asking *errgroup.Group) {
	key := c.keys[c.r.IntN(len(c.keys))]
	slot := c.chain.Slot(time.Now()) + c.r.Int64N(3) - 1
	if c.revisit && c.r.IntN(2) == 0 {
		slot = cmp.Or(c.received.LastSlot(key), slot)
	}
	block := c.r.IntN(3) == 0
	for range 1 + c.r.IntN(maxVersions) {
		version := byte(c.r.IntN(maxVersions)) //nolint:gosec // small
		node := c.r.IntN(c.cluster.count)
		message := c.chain.Block(slot, version)
		if !block {
			// With an old source epoch, the attestation can surround another one.
			source := slot/slotsPerEpoch - 1 - int64(c.r.ExpFloat64())
			message = c.chain.AttestationSince(source, slot, version)
		}
		asking.Go(func() error {
			c.sign(ctx, node, key, message)
			return nil
		})
	}
}

// sign requests one signature. It completes the request even if the context ends, because every
// signature must be checked.
func (c *validatorClient) sign(ctx context.Context, node int, key string, message []byte) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), dutyTime)
	defer cancel()
	c.asked.Add(1)
	begin := c.rec.Now()
	c.received.Ask(key, message, begin)
	signature, node, err := c.signer.SignAt(ctx, node, key, message)
	end := c.rec.Now()
	refusal := (*duties.Refused)(nil)
	switch {
	case errors.As(err, &refusal) && refusal.Status < http.StatusInternalServerError:
		c.refused.Add(1)
		return
	case err != nil:
		c.missed.Add(1)
		return
	}
	isNew := c.received.Add(slashing.Signature{
		Pubkey:  key,
		Message: message,
		Value:   signature,
		Pod:     c.pod,
		UID:     c.uid,
		Node:    node,
		Begin:   begin,
		End:     end,
	})
	if isNew {
		c.signed.Add(1)
		c.mu.Lock()
		c.times = append(c.times, end)
		c.mu.Unlock()
	}
}

// violations checks all signatures. The parameter signing has the times at which pods had their
// keys.
func (v *validators) violations(signing *history.Signing, now time.Duration) []string {
	return append(v.forbidden(signing, now), limitViolations(v.received.Invalid())...)
}

// forbidden returns the signatures that should have been refused. It skips their cryptographic
// verification, so it is quick.
func (v *validators) forbidden(signing *history.Signing, now time.Duration) []string {
	foreign := v.received.Foreign(func(key string) []history.Period { return signing.Periods(key, now) })
	return slices.Concat(limitViolations(v.received.Slashable()), limitViolations(foreign))
}

// figures returns counts, and the longest gaps between new signatures during which a leader was
// killed.
func (v *validators) figures(rec *history.Recorder, injected []injectedFault) string {
	text := fmt.Sprintf("%d signatures requested: %d signed, %d refused, %d missed, the others repeated",
		v.asked.Load(), v.signed.Load(), v.refused.Load(), v.missed.Load())
	v.mu.Lock()
	defer v.mu.Unlock()
	slices.Sort(v.times)
	if alone, overlapping := outages(rec, v.times, injected); alone+overlapping > 0 {
		text += fmt.Sprintf("\n  longest time without a signature in which a leader was killed: "+
			"%s, with other faults at the same time %s",
			alone.Round(time.Millisecond), overlapping.Round(time.Millisecond))
	}
	return text
}

// outages returns the longest gap between two signatures during which a leader was killed: alone
// among the gaps without another fault, and overlapping among the gaps with other faults. The times
// in signed must be sorted.
func outages(
	rec *history.Recorder, signed []time.Duration, injected []injectedFault,
) (alone, overlapping time.Duration) {
	for i, kill := range injected {
		next, _ := slices.BinarySearch(signed, rec.At(kill.since))
		if !kill.leaderKilled || next == 0 || next == len(signed) {
			continue
		}
		before := signed[next-1]
		after := signed[next]
		longest := &alone
		for j, other := range injected {
			if i != j && rec.At(other.since) < after && rec.At(other.until) > before {
				longest = &overlapping
			}
		}
		*longest = max(*longest, after-before)
	}
	return alone, overlapping
}
