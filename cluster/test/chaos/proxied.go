package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/keysteward/keysteward/cluster/await"
	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/cluster/test/chaos/slashing"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// proxiedPods is the number of pods with a real signer proxy. Their duties are spread evenly
	// over the slot.
	proxiedPods = 3
	// proxiedKeys is the number of keys of such a pod. They take turns, so that a duty has ended
	// before the next duty of the same key begins. Otherwise the later duty could overtake the
	// earlier one, which the signer would rightly refuse.
	proxiedKeys = 4
)

var (
	errNoProxy     = overdueError("a signer proxy does not start")
	errNotWorking  = overdueError("a pod with a signer proxy gets no keys or no first signatures")
	proxyListening = regexp.MustCompile(`listen=(\S+)`)
)

// proxiedPod is a working pod: a signer-proxy process, and a correct validator client that keeps
// its keys.
type proxiedPod struct {
	*pod
	validators *validators
	uid        string
	keys       []string
	proxy      *duties.Client
}

// startProxiedPods returns when every key of every pod has signed. The pods then ask in every slot
// until the context ends.
func (w *workload) startProxiedPods(ctx context.Context) error {
	var all []*proxiedPod
	for i := range proxiedPods {
		p := &proxiedPod{pod: w.newPod(fmt.Sprintf("proxied-%d", i), uint64(800+i)), validators: w.validators}
		p.remote = true
		p.uid = p.newUID()
		w.cluster.proxiedUIDs.Store(p.uid, true)
		all = append(all, p)
	}
	errs := make([]error, len(all))
	var starting sync.WaitGroup
	for i, p := range all {
		starting.Go(func() { errs[i] = p.start(ctx, w.cluster, i) })
	}
	starting.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	// A key must not attest again in the epoch of its first signature.
	_ = sleep.For(ctx, slotsPerEpoch*secondsPerSlot*time.Second)
	for i, p := range all {
		offset := time.Duration(i) * secondsPerSlot * time.Second / proxiedPods
		w.running.Go(func() { p.askInEverySlot(ctx, offset, w.cluster.duties) })
	}
	return nil
}

func (p *proxiedPod) start(ctx context.Context, s *testCluster, firstNode int) error {
	if err := await.For(ctx, healthTime, errNotWorking, func() bool {
		if mine := p.obtain(ctx, p.uid, proxiedKeys); mine != nil {
			p.keys = mine.Keys
		}
		return p.keys != nil
	}); err != nil {
		return err
	}
	if err := p.startProxy(ctx, s, firstNode); err != nil {
		return err
	}
	unsigned := slices.Clone(p.keys)
	var last dutyRequest
	if err := await.For(ctx, healthTime, errNotWorking, func() bool {
		slot := p.validators.chain.Slot(time.Now())
		unsigned = slices.DeleteFunc(unsigned, func(key string) bool {
			last = p.ask(ctx, key, "attestation", slot, p.validators.chain.Attestation(slot, 0))
			return last.err == nil
		})
		return len(unsigned) == 0
	}); err != nil {
		return errors.Join(err, last.err)
	}
	return nil
}

// startProxy starts the pod's signer proxy. It gives the pod a token of its own, so that it shares
// no limit with the clients that misbehave.
func (p *proxiedPod) startProxy(ctx context.Context, s *testCluster, firstNode int) error {
	token := filepath.Join(s.dir, p.name+".token")
	createArgs := []string{
		"create", p.name, "--pod", p.name, "--namespace", namespace, "--pool", "default",
		"--max-keys", strconv.Itoa(proxiedKeys), "--out", token,
	}
	if out, err := s.Nodes.Keysteward(ctx, "tokens", createArgs...); err != nil {
		return fmt.Errorf("token of %s: %w: %s", p.name, err, out)
	}
	signers := s.Nodes.Signers()
	signers = slices.Concat(signers[firstNode:], signers[:firstNode])
	proxyArgs := []string{
		"signer-proxy", "--signer", strings.Join(signers, ","), "--token-file", token,
		"--ca-file", s.Nodes.CA(), "--pod-uid", p.uid, "--listen", "127.0.0.1:0", "--verbose",
	}
	if _, err := s.Nodes.Program(ctx, p.name, s.keysteward, proxyArgs...); err != nil {
		return err
	}
	var listening []string
	if err := await.For(ctx, workTime, errNoProxy, func() bool {
		listening = proxyListening.FindStringSubmatch(s.Nodes.LogTail(p.name))
		return listening != nil
	}); err != nil {
		return fmt.Errorf("%w:\n%s", err, s.Nodes.LogTail(p.name))
	}
	p.proxy = duties.New([]string{"http://" + listening[1]}, "", "", nil)
	return nil
}

// askInEverySlot asks for an attestation and a block at this offset into each slot. It never
// repeats a request.
func (p *proxiedPod) askInEverySlot(ctx context.Context, offset time.Duration, record *dutyRecord) {
	defer p.proxy.Close()
	var asking sync.WaitGroup
	defer asking.Wait()
	chain := p.validators.chain
	for {
		slot := chain.Slot(time.Now().Add(-offset)) + 1
		if sleep.For(ctx, time.Until(chain.Start(slot).Add(offset))) != nil {
			return
		}
		key := p.keys[slot%proxiedKeys]
		asking.Go(func() { record.add(p.ask(ctx, key, "attestation", slot, chain.Attestation(slot, 0))) })
		asking.Go(func() { record.add(p.ask(ctx, key, "block", slot, chain.Block(slot, 0))) })
	}
}

// ask requests one signature, and completes the request even if the context ends. The signature is
// later checked together with all other clients' signatures.
func (p *proxiedPod) ask(ctx context.Context, key, what string, slot int64, message []byte) dutyRequest {
	d := dutyRequest{name: fmt.Sprintf("%s of slot %d for %s, key %.10s", what, slot, p.name, key), began: time.Now()}
	d.leader = int(p.seen.leader.Load())
	p.validators.received.Ask(key, message, p.rec.At(d.began))
	signature, err := p.proxy.Sign(context.WithoutCancel(ctx), key, message)
	d.took = time.Since(d.began)
	d.err = err
	if err == nil {
		p.validators.received.Add(slashing.Signature{
			Pubkey:  key,
			Message: message,
			Value:   signature,
			Pod:     p.name,
			UID:     p.uid,
			Node:    slashing.ViaProxy,
			Begin:   p.rec.At(d.began),
			End:     p.rec.Now(),
		})
	}
	return d
}
