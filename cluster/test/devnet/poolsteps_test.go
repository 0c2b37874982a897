//go:build devnet

package devnet

import (
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/sleep"
	"github.com/keysteward/keysteward/node/test/programs"
)

const (
	poolName      = "shared"
	poolRecipient = "0x00000000000000000000000000000000000000fe" // not that of the clients' flag
	// releasedProxy is the first version with shared pools.
	releasedProxy = "9b7ab5f54d799660966e1cce5a6ad76f7bf8961f"
)

// sharedPool is a [devnetTest] with a shared pool, and the steps that tests of it are made of.
type sharedPool struct {
	*devnetTest
	*testing.T

	released     string // path of keysteward in the version releasedProxy
	copies, size int64
	keys         []string // that must do their duties
	from         uint64   // first slot that no shift has
}

// newSharedPool returns an empty pool, and free keys for it. Those are of the genesis state, so
// they are active.
func newSharedPool(t *testing.T, copies int64, changes ...func(*Options)) (s *sharedPool, keys []string) {
	t.Helper()
	released := programs.Released(t, releasedProxy) // Building it later would disturb the chain.
	s, keys = newPoolWithoutReleases(t, copies, changes...)
	s.released = released
	return s, keys
}

func newPoolWithoutReleases(t *testing.T, copies int64, changes ...func(*Options)) (s *sharedPool, keys []string) {
	t.Helper()
	s = &sharedPool{devnetTest: newDevnetTest(t, changes...), T: t}
	s.configure(copies)
	s.keysteward(t, "keys", "import", s.exportOutside(t))
	s.keysteward(t, "keys", "confirm-stopped", "--all-imported", "--without-chain-check")
	s.await(t, "the end of the quarantine", 6, func() bool {
		return len(s.keysIn(t, wire.KeyStateFree)) == OutsideKeys
	})
	return s, s.keysIn(t, wire.KeyStateFree)
}

func (s *sharedPool) configure(copies int64) {
	s.copies = copies
	_, err := s.client.Pool(poolName).Put(s.Context(), wire.PoolSpec{
		Namespaces:        []string{"default"},
		Payer:             wire.PoolSpecPayerPayerExternal,
		WithdrawalAddress: s.Nodes.FundedAddress().Hex(),
		FeeRecipient:      poolRecipient,
		GasLimit:          60_000_000,
		Shared:            wire.PoolSharing{Copies: copies},
	})
	require.NoError(s, err)
}

func (s *sharedPool) add(keys []string) {
	require.NoError(s, s.client.Pool(poolName).MoveKeys(s.Context(), keys))
	s.keys = keys
	s.size += int64(len(keys))
}

func (s *sharedPool) expectKeys(name string, keys []string, from, to uint64) {
	(&pod{devnetTest: s.devnetTest, keys: keys}).expect(s.T, name, from, to)
}

// noneMissed ends a step in which the keys had to do all duties.
func (s *sharedPool) noneMissed(name string) {
	s.logf(s.T, "done: %s", name)
	end := s.Now()
	s.expectKeys(name, s.keys, s.from, end)
	s.from = end
}

// awaitProposals waits until the pool's keys have had this number of further slots to propose in.
func (s *sharedPool) awaitProposals(count int) {
	ours := s.validators()
	for range count {
		s.awaitProposer(s.T, func(index uint64) bool { return slices.Contains(ours, index) })
	}
	s.awaitSlot(s.T, s.Now()+1)
}

func (s *sharedPool) validators() []uint64 {
	return (&pod{devnetTest: s.devnetTest, keys: s.keys}).indexes(s.T)
}

func (s *sharedPool) awaitReady(pods ...*poolPod) {
	for _, p := range pods {
		s.await(s.T, "the readiness of "+p.name, 4, p.isReady)
	}
}

// settle waits until these pods work, and have no more keys than their shares.
func (s *sharedPool) settle(pods ...*poolPod) {
	s.awaitReady(pods...)
	s.await(s.T, "the shares", 4, func() bool {
		var sum int64
		for _, p := range pods {
			loaded := longKey.FindAllString(p.get(p.keymanager+"/eth/v1/remotekeys"), -1)
			if !p.status().Working || !slices.Equal(slices.Sorted(slices.Values(loaded)), p.share()) {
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

	name, program, listen, health, keymanager string
}

type podOptions struct {
	// released selects the proxy of the version releasedProxy.
	released bool
	// beacon is between the client and the beacon node, unless it is nil.
	beacon *beaconRelay
	// malformed makes the client send attestations that the signer cannot read.
	malformed bool
	// group is the one that the pod claims.
	group string
	// flags are further flags of the client.
	flags []string
}

func (s *sharedPool) start(name string) *poolPod { return s.startWith(name, podOptions{}) }

func (s *sharedPool) startWith(name string, o podOptions) *poolPod {
	ports, err := s.Nodes.FreePorts(s.Context(), 3)
	require.NoError(s, err)
	address := func(i int) string { return net.JoinHostPort(loopback, strconv.Itoa(ports[i])) }
	p := &poolPod{
		sharedPool: s,
		name:       "pod-" + name,
		listen:     address(0),
		health:     "http://" + address(1),
		keymanager: "http://" + address(2),
	}
	p.program = s.Program
	if o.released {
		p.program = s.released
	}
	signer := "http://" + p.listen
	if o.malformed {
		signer = startMalformingRelay(s.T, signer)
	}
	flags, err := s.poolClientFlags(p.name, signer, ports[2])
	require.NoError(s, err)
	// With its own graffiti each client builds other blocks, as it would with its own beacon node.
	flags = append(flags, "--graffiti", p.name)
	if o.beacon != nil {
		flags = append(flags, o.beacon.validatorFlags()...)
	}
	flags = append(flags, o.flags...)
	token := s.Path(p.name + "-token")
	s.keysteward(s.T, "tokens", "create", p.name, "--pod", p.name, "--pool", poolName,
		"--max-keys", strconv.FormatInt(max(OutsideKeys, s.size), 10), "--out", token)
	proxy := []string{
		"signer-proxy", "--pool", poolName, "--pod", p.name,
		"--signer", strings.Join(s.Nodes.Signers(), ","), "--token-file", token,
		"--ca-file", s.Nodes.CA(), "--listen", p.listen,
		"--signer-url", signer, "--health", address(1), "--keymanager-url", p.keymanager,
		"--keymanager-token-file", p.tokenFile(),
	}
	if o.group != "" {
		proxy = append(proxy, "--group", o.group)
	}
	require.NoError(s, s.Launch(s.Context(), p.name+"-proxy", p.program, proxy...))
	require.NoError(s, s.Launch(s.Context(), p.name, s.Validator(), flags...))
	return p
}

func (p *poolPod) isReady() bool { return p.get(p.health+"/readyz") == "ready\n" }

// status returns what the leader says about the pod, or nothing.
func (p *poolPod) status() wire.PoolPod {
	pool, _ := p.client.Pool(poolName).Get(p.Context())
	for _, status := range pool.Pods {
		if status.Pod == p.name {
			return status
		}
	}
	return wire.PoolPod{}
}

func (p *poolPod) tokenFile() string { return p.keymanagerToken(p.name) }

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
		p.await(p.T, "the end of the proxy of "+pod.name, 4, func() bool { return isClosed(ended) })
		pod.signal(pod.name, syscall.SIGTERM)
	}
}

// preStop stops the pod as Kubernetes does: the hook, then the client, then the proxy.
func (p *poolPod) preStop() (wait func()) {
	stopped := make(chan error, 1)
	go func() {
		ctx := p.Context()
		stopped <- errors.Join(Run(ctx, p.program, "signer-proxy", "--leave", "--listen", p.listen),
			p.Stop(ctx, p.name), p.Stop(ctx, p.name+"-proxy"))
	}()
	return func() { require.NoError(p, <-stopped) }
}

// awaitSlotEnd waits for the moment to break a pod. Earlier in a slot, it could have signed a
// message and not yet published it.
func (s *sharedPool) awaitSlotEnd() {
	require.NoError(s, sleep.For(s.Context(), time.Until(s.TimeOf(s.Now()+2).Add(-s.Slot/10))))
}

func (p *poolPod) kill() {
	p.awaitSlotEnd()
	p.signal(p.name, syscall.SIGKILL)
	p.signal(p.name+"-proxy", syscall.SIGKILL)
	p.logf(p.T, "killed %s", p.name)
}
