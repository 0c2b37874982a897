//go:build integration

package scenarios

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/sleep"
)

const replaceAll = "Replace all machines"

// TestAllMachinesAreReplacedWithoutALostBlock follows the manual, while a validator asks its proxy
// for a block in every slot.
func TestAllMachinesAreReplacedWithoutALostBlock(t *testing.T) {
	t.Parallel()
	m := startOldMachines(t)
	before := m.cluster(oldMachines)
	p := startProposer(m, m.startProxy(proxyOf(oldMachines)))

	require.Contains(t, m.mustRun(nil, m.book.take(t, replaceAll, "keysteward tls init")), "used the CAs")
	p.switchTo(m.startProxy(m.book.take(t, replaceAll, "keysteward signer-proxy --signer https://n1")))
	for i, added := range newMachines {
		m.add(added)
		p.awaitBlock()
		removed := oldMachines[i]
		if i == 0 {
			// At least one removal is that of a leader.
			m.mustRun(allMachines, "keysteward cluster transfer "+removed)
		}
		m.mustRun(allMachines, m.book.take(t, replaceAll, "keysteward cluster remove", "n1", removed))
		p.awaitBlock() // while the removed node still runs
		m.stop(removed, syscall.SIGTERM)
		p.awaitBlock()
	}
	for _, name := range newMachines {
		m.stop(name, syscall.SIGTERM)
		m.startAsShown(name, "--peers")
		m.awaitReady(newMachines)
		p.awaitBlock()
	}
	p.switchTo(m.startProxy(m.book.take(t, replaceAll, "keysteward signer-proxy --signer https://m1")))
	p.awaitBlock()
	p.requireNoLostBlock()

	after := m.cluster(newMachines)
	require.Equal(t, before.ClusterID, after.ClusterID)
	require.Len(t, after.Nodes, len(newMachines))
	m.await(newMachines, "keysteward cluster status", "tolerates the loss of 1", 1)
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		status, _ := m.run(newMachines, m.book.take(t, replaceAll, "keysteward status"))
		require.Contains(c, status, "leader m")
		require.NotContains(c, status, "--peers")
	}, patience, pollTime)
	m.book.requireAllRun(t, replaceAll)
	p.requireHistoryKept()
	m.requireRecoveryFromLostDisk("m2")
}

func (m *machines) cluster(at []string) (c wire.Cluster) {
	m.t.Helper()
	require.NoError(m.t, json.Unmarshal([]byte(m.mustRun(at, "keysteward cluster status -o json")), &c))
	return c
}

// startAsShown starts a new machine with the flags of the manual's command that continues so after
// the node's name.
func (m *machines) startAsShown(name, continues string) {
	m.t.Helper()
	const begins = "keysteward server --name m1 "
	command := m.book.take(m.t, replaceAll, begins+continues, begins, "", "…", "")
	flags, peers, _ := strings.Cut(command, "--peers")
	m.start(name, strings.TrimSpace(peers), strings.Fields(flags)...)
}

// add starts a new machine, and makes it the fourth member.
func (m *machines) add(name string) {
	m.t.Helper()
	m.startAsShown(name, "--invited")
	require.Eventually(m.t, func() bool {
		status, _ := ask(m.t, http.MethodGet, "https://"+m.address(name, apiPort)+"/readyz", "", asJSON, nil)
		return status != 0
	}, patience, pollTime, "%s does not start", name)
	m.mustRun(allMachines, m.book.take(m.t, replaceAll, "keysteward cluster join", "m1", name))
	m.await(allMachines, m.book.take(m.t, replaceAll, "keysteward cluster status"), " ready ", 4)
}

// requireRecoveryFromLostDisk requires that the flags of the manual still fit after the move.
func (m *machines) requireRecoveryFromLostDisk(name string) {
	m.t.Helper()
	m.stop(name, syscall.SIGTERM)
	require.NoError(m.t, os.RemoveAll(m.nodes.DataDir(slices.Index(allMachines, name))))
	m.startAsShown(name, "--peers")
	m.awaitReady(newMachines)
}

// proposer asks for the block of each slot once, as a validator client does.
type proposer struct {
	m      *machines
	stalls stalls
	stop   func()

	// mu guards the fields below, and is held during a request.
	mu     sync.Mutex
	proxy  *signerProxy
	signed []signedBlock
	lost   []lostBlock
}

type signedBlock struct {
	slot      int64
	signature string
}

type lostBlock struct {
	period

	slot int64
	err  error
}

// startProposer returns once the validator has signed its first block.
func startProposer(m *machines, proxy *signerProxy) *proposer {
	m.t.Helper()
	first := m.awaitBlock(proxy)
	p := &proposer{m: m, proxy: proxy}
	ctx, cancel := context.WithCancel(m.t.Context())
	var running sync.WaitGroup
	p.stop = func() {
		cancel()
		running.Wait()
	}
	m.t.Cleanup(p.stop)
	running.Go(func() { assert.NoError(m.t, p.stalls.measure(ctx, m.nodes.Path("stalls"))) })
	running.Go(func() {
		for slot := first + 1; sleep.For(ctx, time.Until(m.chain.Start(slot))) == nil; slot++ {
			p.propose(context.WithoutCancel(ctx), slot)
		}
	})
	return p
}

// awaitBlock asks a proxy for the present slot's block until it is signed, and returns that slot.
func (m *machines) awaitBlock(proxy *signerProxy) (slot int64) {
	m.t.Helper()
	require.EventuallyWithT(m.t, func(c *assert.CollectT) {
		slot = m.chain.Slot(time.Now())
		_, err := proxy.Sign(m.t.Context(), m.key, m.chain.Block(slot, 0))
		require.NoError(c, err)
	}, 2*patience, 4*pollTime)
	return slot
}

func (p *proposer) propose(ctx context.Context, slot int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	began := time.Now()
	signature, err := p.proxy.Sign(ctx, p.m.key, p.m.chain.Block(slot, 0))
	if err != nil {
		p.lost = append(p.lost, lostBlock{period: period{began, time.Now()}, slot: slot, err: err})
		return
	}
	p.signed = append(p.signed, signedBlock{slot, signature})
}

// switchTo replaces the proxy between two requests.
func (p *proposer) switchTo(next *signerProxy) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.proxy.stop()
	p.proxy = next
}

func (p *proposer) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.signed)
}

// awaitBlock waits for a block that was requested after the call.
func (p *proposer) awaitBlock() {
	p.m.t.Helper()
	before := p.count()
	require.Eventually(p.m.t, func() bool { return p.count() > before }, patience, pollTime, "no block is signed")
}

// requireNoLostBlock stops the proposer. It accepts a lost block only if the test's own machine
// stalled for a second of the 2.5 s that the proxy waits.
func (p *proposer) requireNoLostBlock() {
	t := p.m.t
	t.Helper()
	p.stop()
	for _, block := range p.lost {
		require.GreaterOrEqual(t, p.stalls.during(block.period), time.Second,
			"the block of slot %d was lost: %v", block.slot, block.err)
	}
	for _, block := range p.signed {
		requireSignature(t, p.m.key, p.m.chain.Block(block.slot, 0), block.signature)
	}
	t.Logf("%d blocks were signed, and %d lost while the machine stalled", len(p.signed), len(p.lost))
}

// requireHistoryKept requires that the new machines refuse another block for a slot that the old
// ones have signed.
func (p *proposer) requireHistoryKept() {
	t := p.m.t
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		_, err := p.proxy.Sign(t.Context(), p.m.key, p.m.chain.Block(p.signed[0].slot, 1))
		assert.Error(t, err, "a second block was signed")
		require.ErrorContains(c, err, "could be slashed")
	}, patience, pollTime)
}

type period struct{ from, to time.Time }

// stalls are the periods in which the test's own process or disk was slow.
type stalls []period

// measure syncs a file again and again until the context ends, and records each slow round.
func (s *stalls) measure(ctx context.Context, path string) error {
	const usualRound = 2 * pollTime
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	defer file.Close()
	for ctx.Err() == nil {
		due := time.Now().Add(usualRound)
		_ = sleep.For(ctx, pollTime)
		if _, err := file.WriteString("."); err != nil {
			return err
		}
		if err := file.Sync(); err != nil {
			return err
		}
		if now := time.Now(); now.After(due) {
			*s = append(*s, period{due, now})
		}
	}
	return nil
}

// during returns how much of a period the stalls cover.
func (s *stalls) during(p period) (total time.Duration) {
	for _, stall := range *s {
		from := max(0, stall.from.Sub(p.from))
		to := min(p.to.Sub(p.from), stall.to.Sub(p.from))
		total += max(0, to-from)
	}
	return total
}
