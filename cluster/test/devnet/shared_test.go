//go:build devnet

package devnet

import (
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	poolName      = "shared"
	poolRecipient = "0x00000000000000000000000000000000000000fe" // not that of the clients' flag
	addedKeys     = 4
)

// TestShared lets Prysm clients join, leave and die in a shared pool. Its keys are those of the genesis state, which are active.
//
//nolint:paralleltest // TestLife needs the same folder, and the whole machine
func TestShared(t *testing.T) {
	s := &sharedPool{world: newWorld(t), T: t}
	s.configure(1)
	s.keysteward(t, "keys", "import", s.exportOutside(t))
	s.keysteward(t, "keys", "confirm-stopped", "--all-imported")
	s.await(t, "the end of the quarantine", 6, func() bool { return len(s.keysIn(t, wire.KeyStateFree)) == OutsideKeys })
	all := s.keysIn(t, wire.KeyStateFree)
	s.add(all[addedKeys:])
	a := s.start("a")
	b := s.start("b")
	s.settle(a, b)
	s.from = s.Now() + 1
	begin := s.EpochOf(s.from)

	c := s.start("c")
	d := s.start("d")
	s.settle(a, b, c, d)
	s.noneMissed("scale from 2 to 4")
	c.terminate(d)
	s.noneMissed("scale from 4 to 2")

	// As a Deployment does, the next pod starts while the former one is stopping.
	e := s.start("e")
	s.awaitReady(e)
	stopA := a.preStop()
	f := s.start("f")
	s.awaitReady(f)
	stopB := b.preStop()
	stopA()
	stopB()
	s.noneMissed("rolling restart")

	s.add(all[:addedKeys])
	s.expectKeys("keys added", all[:addedKeys], s.FirstSlot(s.EpochOf(s.Now()+1)+1), s.nextEpoch(3)) // Prysm begins with an epoch
	s.keys = all[addedKeys:]
	s.configure(2)
	g := s.start("g")
	s.settle(e, f, g)
	s.noneMissed("from one copy to two")
	s.keys = all
	e.kill()
	s.settle(f, g)
	s.noneMissed("kill -9, two copies")
	f.kill()
	s.killLeader(t)
	s.configure(1)
	h := s.start("h")
	s.settle(g, h)
	s.noneMissed("kill -9 with the leader")

	s.keys = h.share()
	g.kill()
	recovered := s.Now() + s.FirstSlot(2)
	s.expectKeys("kill -9, one copy: other keys", s.keys, s.from, Forever)
	s.expectKeys("kill -9, one copy: 2 epochs later", all, recovered, Forever)
	s.assertDuties(t, begin, s.EpochOf(recovered))
	assert.Contains(t, strings.ToLower(h.get(h.keymanager+"/eth/v1/validator/"+all[0]+"/feerecipient")), poolRecipient)
	for _, p := range []*poolPod{a, b, c, d, e, f, g, h} {
		log, err := os.ReadFile(s.Path(p.name+"-proxy", "log"))
		require.NoError(t, err)
		assert.NotRegexp(t, `request failed" status=4|did not take over`, string(log), p.name)
	}
}

type sharedPool struct {
	*world
	*testing.T

	copies, size int64
	keys         []string // that must do their duties
	from         uint64   // first slot that no shift has
}

func (s *sharedPool) configure(copies int64) {
	s.copies = copies
	_, err := s.client.Pool(poolName).Put(s.Context(), wire.PoolSpec{
		Namespaces: []string{"default"}, Payer: wire.PoolSpecPayerPayerExternal, WithdrawalAddress: s.Nodes.FundedAddress().Hex(),
		FeeRecipient: poolRecipient, GasLimit: 60_000_000, Shared: wire.PoolSharing{Copies: copies},
	})
	require.NoError(s, err)
}

func (s *sharedPool) add(keys []string) {
	require.NoError(s, s.client.Pool(poolName).MoveKeys(s.Context(), keys))
	s.keys = keys
	s.size += int64(len(keys))
}

func (s *sharedPool) expectKeys(name string, keys []string, from, to uint64) {
	(&pod{world: s.world, keys: keys}).expect(s.T, name, from, to)
}

// noneMissed ends a step in which the keys had to do all duties.
func (s *sharedPool) noneMissed(name string) {
	s.logf(s.T, "done: %s", name)
	end := s.Now()
	s.expectKeys(name, s.keys, s.from, end)
	s.from = end
}

func (s *sharedPool) awaitReady(pods ...*poolPod) {
	for _, p := range pods {
		s.await(s.T, "the readiness of "+p.name, 4, func() bool { return p.get(p.health+"/readyz") == "ready\n" })
	}
}

// settle waits until these pods are ready, and have no more keys than their shares.
func (s *sharedPool) settle(pods ...*poolPod) {
	s.awaitReady(pods...)
	s.await(s.T, "the shares", 4, func() bool {
		var sum int64
		for _, p := range pods {
			loaded := longKey.FindAllString(p.get(p.keymanager+"/eth/v1/remotekeys"), -1)
			if !slices.Equal(slices.Sorted(slices.Values(loaded)), p.share()) {
				return false
			}
			sum += int64(len(loaded))
		}
		return sum == s.copies*s.size
	})
	if s.copies > 1 { // a second copy is loaded before Prysm uses it
		s.awaitSlot(s.T, s.nextEpoch(1))
	}
}

// poolPod is Prysm's validator client, which starts without keys, and its proxy.
type poolPod struct {
	*sharedPool

	name, listen, health, keymanager string
}

func (s *sharedPool) start(name string) *poolPod {
	ports, err := s.Nodes.FreePorts(s.Context(), 3)
	require.NoError(s, err)
	address := func(i int) string { return net.JoinHostPort(loopback, strconv.Itoa(ports[i])) }
	p := &poolPod{sharedPool: s, name: "pod-" + name, listen: address(0), health: "http://" + address(1), keymanager: "http://" + address(2)}
	token := s.Path(p.name + "-token")
	s.keysteward(s.T, "tokens", "create", p.name, "--pod", p.name, "--pool", poolName,
		"--max-keys", strconv.Itoa(OutsideKeys), "--out", token)
	require.NoError(s, s.Launch(s.Context(), p.name+"-proxy", s.Program, "signer-proxy", "--pool", poolName, "--pod", p.name,
		"--signer", strings.Join(s.Nodes.Signers(), ","), "--token-file", token, "--ca-file", s.Nodes.CA(), "--listen", p.listen,
		"--health", address(1), "--keymanager-url", p.keymanager, "--keymanager-token-file", p.tokenFile()))
	require.NoError(s, s.Launch(s.Context(), p.name, s.Validator(), append(s.ValidatorFlags(), "--datadir", s.Path(p.name, "data"),
		"--wallet-dir", s.Path(p.name, "wallet"), "--validators-external-signer-url", "http://"+p.listen,
		"--rpc", "--http-host", loopback, "--http-port", strconv.Itoa(ports[2]), "--keymanager-token-file", p.tokenFile())...))
	return p
}

func (p *poolPod) tokenFile() string { return p.Path(p.name, "keymanager", "token") }

// get returns the body of an answer, or nothing.
func (p *poolPod) get(url string) string {
	request, err := http.NewRequestWithContext(p.Context(), http.MethodGet, url, nil)
	require.NoError(p, err)
	token, _ := client.ReadToken(p.tokenFile())
	request.Header.Set("Authorization", "Bearer "+string(token))
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return string(body)
}

// share returns the keys that the cluster computes for the pod.
func (p *poolPod) share() []string {
	return slices.Sorted(slices.Values(longKey.FindAllString(p.get("http://"+p.listen+"/api/v1/eth2/publicKeys"), -1)))
}

// signal returns a channel that is closed when the program has ended.
func (p *poolPod) signal(program string, signal syscall.Signal) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	ended := p.running[program]
	delete(p.running, program)
	require.NoError(p, p.Nodes.SignalProgram(program, signal))
	return ended
}

// terminate stops two pods at once as a service manager does: each client after its proxy.
func (p *poolPod) terminate(other *poolPod) {
	proxies := map[*poolPod]<-chan struct{}{}
	for _, pod := range []*poolPod{p, other} {
		proxies[pod] = pod.signal(pod.name+"-proxy", syscall.SIGTERM)
	}
	for pod, ended := range proxies {
		p.await(p.T, "the end of the proxy of "+pod.name, 4, func() bool { return closed(ended) })
		pod.signal(pod.name, syscall.SIGTERM)
	}
}

// preStop stops the pod as Kubernetes does: the hook, then the client, then the proxy.
func (p *poolPod) preStop() (wait func()) {
	stopped := make(chan error, 1)
	go func() {
		ctx := p.Context()
		stopped <- errors.Join(Run(ctx, p.Program, "signer-proxy", "--leave", "--listen", p.listen), p.Stop(ctx, p.name),
			p.Stop(ctx, p.name+"-proxy"))
	}()
	return func() { require.NoError(p, <-stopped) }
}

// kill comes at the end of a slot: a message that the pod has signed and not yet published would be lost.
func (p *poolPod) kill() {
	slot := p.Now() + 1
	require.NoError(p, sleep.For(p.Context(), time.Until(p.TimeOf(slot+1).Add(-p.Slot/10))))
	p.signal(p.name, syscall.SIGKILL)
	p.signal(p.name+"-proxy", syscall.SIGKILL)
	p.logf(p.T, "killed %s", p.name)
}
