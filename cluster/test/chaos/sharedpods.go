package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/await"
	"github.com/keysteward/keysteward/cluster/test/chaos/ledger"
	"github.com/keysteward/keysteward/cluster/test/chaos/slashing"
	"github.com/keysteward/keysteward/node/sleep"
)

// This file simulates the pods of shared pools. Each key of such a pool is loaded by several pods
// (its copies). A pod reports its state to the leader, and receives its share: the keys to load.

const (
	reportGap = 400 * time.Millisecond
	// stateTime is the mean time for which a pod works, hangs or lies. The leader suspects a pod
	// after three seconds without a report.
	stateTime = 4 * time.Second
)

var errCopies = overdueError("keys of shared pools lack copies, or do not sign")

// sharedPods are the pods of shared pools: proxy and validator client in one.
type sharedPods struct {
	validators *validators
	// calm makes all pods work from now on.
	calm atomic.Bool

	mu          sync.Mutex
	loaded      map[string][]string      // keys of each working pod, by its name
	keys        []string                 // of all pools
	leftAt      map[string]time.Duration // by UID: when the pod had certainly left
	podsStarted int
}

// sharedPodNames names more pods than a key has copies, so that keys move.
func sharedPodNames() []string {
	return []string{
		ledger.Shared + ".0", ledger.Shared + ".1", ledger.Shared + ".2", ledger.Shared + ".3", ledger.SharedToo + ".0",
	}
}

// sharedPod is one pod from its start to its end.
type sharedPod struct {
	*validatorClient
	all    *sharedPods
	asking errgroup.Group
	share  wire.PoolShare
	known  string // version of the loaded keys that the leader knows
	turn   int
	// unanswered is set after a report that got no answer. The report may still arrive and make the
	// pod rejoin its pool.
	unanswered bool
}

func (s *sharedPods) run(ctx context.Context, p *pod) {
	for ctx.Err() == nil {
		one := &sharedPod{validatorClient: s.validators.newClient(p, p.newUID(), nil), all: s}
		one.asking.SetLimit(maxRequests)
		one.simulate(ctx)
		_ = one.asking.Wait() // never fails
		one.signer.Close()
		s.mu.Lock()
		s.podsStarted++
		delete(s.loaded, p.name)
		s.mu.Unlock()
	}
}

func (p *sharedPod) simulate(ctx context.Context) {
	for ctx.Err() == nil {
		p.stayInState(ctx, randomDuration(p.r, stateTime), wire.PoolPodReportStateClientUp, true)
		if p.all.calm.Load() {
			continue
		}
		switch p.r.IntN(6) {
		case 0: // is killed
			return
		case 1: // its proxy hangs, and its client goes on
			p.stayInState(ctx, randomDuration(p.r, stateTime), "", true)
		case 2:
			p.stayInState(ctx, randomDuration(p.r, stateTime), wire.PoolPodReportStateClientDown, false)
		case 3: // claims to attest, for longer than the leader believes it
			p.stayInState(ctx, 2*stateTime, wire.PoolPodReportStateClientUp, false)
			p.leave(ctx)
			return
		default:
			p.stayInState(ctx, randomDuration(p.r, lateTime), wire.PoolPodReportStatePodLeaving, true)
			p.leave(ctx)
			return
		}
	}
}

// leave leaves the pool, but continues to ask for signatures.
func (p *sharedPod) leave(ctx context.Context) {
	keys := p.keys
	left := false
	for tries := 0; tries < p.cluster.count && !left; tries++ {
		left = p.report(ctx, wire.PoolPodReportStatePodLeft)
	}
	if left && !p.unanswered {
		p.all.mu.Lock()
		p.all.leftAt[p.uid] = p.rec.Now()
		p.all.mu.Unlock()
	}
	p.keys = keys
	p.stayInState(ctx, lateTime/2, "", true)
}

// stayInState keeps reporting a state for the duration d, or reports nothing if the state is empty.
// If signs is true, it also asks for signatures.
func (p *sharedPod) stayInState(ctx context.Context, d time.Duration, state wire.PoolPodReportState, signs bool) {
	for end := time.Now().Add(d); sleep.For(ctx, reportGap) == nil; {
		if state != "" {
			p.report(ctx, state)
		}
		works := state == wire.PoolPodReportStateClientUp && signs
		p.all.mu.Lock()
		delete(p.all.loaded, p.pod)
		if works {
			p.all.loaded[p.pod] = p.keys
		}
		others := p.all.keys
		p.all.mu.Unlock()
		if signs && len(p.keys) > 0 {
			p.ask(ctx, others)
		}
		mustRecover := !works && p.all.calm.Load()
		if time.Now().After(end) || mustRecover {
			return
		}
	}
}

// ask attests with the next key like a correct client. At times it also asks for conflicting
// messages, or with any pod's key.
func (p *sharedPod) ask(ctx context.Context, others []string) {
	p.turn++
	key := p.keys[p.turn%len(p.keys)]
	node := p.r.IntN(p.cluster.count)
	slot := p.chain.Slot(time.Now())
	message := p.chain.AttestationSince(slot/slotsPerEpoch-1, slot, 0)
	switch p.r.IntN(4) {
	case 0:
		p.attempt(ctx, &p.asking)
	case 1:
		key = others[p.r.IntN(len(others))]
		message = p.chain.Block(slot, 0)
	}
	p.asking.TryGo(func() error {
		p.sign(ctx, node, key, message)
		return nil
	})
}

// report sends the pod's state and loads the keys in the answer. It returns false if the request
// failed.
func (p *sharedPod) report(ctx context.Context, state wire.PoolPodReportState) bool {
	r := wire.PoolPodReport{
		Pool:          poolOfPod(p.pod),
		Node:          p.pod,
		State:         state,
		ShareVersion:  p.share.ShareVersion,
		LoadedVersion: p.share.ShareVersion,
	}
	if len(p.keys) == 0 {
		r.LoadedVersion = ""
	} else if r.LoadedVersion != p.known {
		r.Loaded = p.keys
	}
	var share wire.PoolShare
	if status := p.post(ctx, r, &share); status != http.StatusOK {
		outcomeUnknown := status == 0 || status >= http.StatusInternalServerError
		mayHaveJoined := state == wire.PoolPodReportStateClientUp && outcomeUnknown
		p.unanswered = p.unanswered || mayHaveJoined
		return false
	}
	if share.ShareVersion != p.share.ShareVersion {
		p.keys = share.Keys
	}
	p.share = share
	p.known = share.LoadedVersion
	p.all.mu.Lock()
	defer p.all.mu.Unlock()
	for _, key := range p.keys {
		if !slices.Contains(p.all.keys, key) {
			p.all.keys = append(p.all.keys, key)
		}
	}
	return true
}

const neverSent = -1

// post sends a report to a random node. It returns the HTTP status, neverSent if it could not
// connect, or 0 if the answer is missing.
func (p *sharedPod) post(ctx context.Context, r wire.PoolPodReport, share *wire.PoolShare) int {
	ctx, cancel := context.WithTimeout(ctx, shortTime)
	defer cancel()
	body, _ := json.Marshal(r) //nolint:errchkjson // a type of the API
	signers := p.cluster.Nodes.Signers()
	request, err := p.cluster.request(ctx, http.MethodPost,
		signers[p.r.IntN(len(signers))]+"/keysteward/v1/share", body)
	if err != nil {
		return 0
	}
	request.SetBasicAuth(p.user(), p.cluster.token)
	response, err := p.cluster.http.Do(request)
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return neverSent
	}
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusOK && json.NewDecoder(response.Body).Decode(share) != nil {
		return 0
	}
	return response.StatusCode
}

// awaitCopies makes all pods work, and waits until each key is loaded by as many pods as its pool
// has copies, and has signed again.
func (s *sharedPods) awaitCopies(ctx context.Context) error {
	s.calm.Store(true)
	slot := s.validators.chain.Slot(time.Now()) + 1
	lacks := ""
	hasAllCopies := func() bool {
		lacks = s.missingCopies(slot)
		return lacks == ""
	}
	if err := await.For(ctx, healthTime, errCopies, hasAllCopies); err != nil {
		return fmt.Errorf("%w: %s", err, lacks)
	}
	return nil
}

func (s *sharedPods) missingCopies(slot int64) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	for pool, spec := range ledger.Pools() {
		copies := map[string]int64{}
		for name, keys := range s.loaded {
			for _, key := range keys {
				if poolOfPod(name) == pool {
					copies[key]++
				}
			}
		}
		for key, n := range copies {
			if last := s.validators.received.LastSlot(key); n != spec.Shared.Copies || last <= slot {
				return fmt.Sprintf("%s of pool %s is loaded by %d pods, and last signed in slot %d, not after %d",
					key, pool, n, last, slot)
			}
		}
		if int64(len(copies)) != spec.Shared.Keys {
			return fmt.Sprintf("the pods of pool %s have %d of %d keys", pool, len(copies), spec.Shared.Keys)
		}
	}
	return ""
}

// violations returns the signatures for a pod of another pool, or for a pod that had left its pool.
// A pod that has left may still get a signature that was first requested earlier, because the
// cluster may have decided on it before the pod left.
func (s *sharedPods) violations(chain *ledger.Ledger) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return limitViolations(s.validators.received.Forbidden(func(g *slashing.Signature, first time.Duration) string {
		if pool, _ := chain.PoolOf(g.Pubkey); pool != poolOfPod(g.Pod) {
			return "a pod of another pool than " + pool
		}
		if left, hasLeft := s.leftAt[g.UID]; hasLeft && left < first {
			return fmt.Sprint("a pod that had left its pool at ", left.Round(time.Millisecond))
		}
		return ""
	}))
}

func (s *sharedPods) figures() string {
	return fmt.Sprintf("%d pods of shared pools, of which %d asked after they had certainly left",
		s.podsStarted, len(s.leftAt))
}
