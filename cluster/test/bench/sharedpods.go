package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// sharedKubernetesNodes is the number of Kubernetes nodes that the pods claim to run on.
	sharedKubernetesNodes = 10
	// never is a slot that is never reached.
	never = math.MaxInt64
)

// sharedPods are the pods of a shared pool. Each is a signer-proxy process, and a simulated client
// that polls its keys.
type sharedPods struct {
	keysteward string // the program
	tokenDir   string
	signers    []string
	caFile     string
	api        *client.Client
	chain      duties.Chain
	// maxKeys is the maximum number of keys per pod. Without a limit, the first pod to join would
	// load the whole pool.
	maxKeys int

	processes []*exec.Cmd
	clients   sync.WaitGroup
	conns     signerConns
	polls     jsonClient

	// mu guards the fields below.
	mu sync.Mutex
	// firstSlot is the slot in which the clients begin to attest.
	firstSlot int64
	latencies []time.Duration
	missed    int
	failure   error
}

// add starts pods together, and returns when they have joined. They end with the context.
func (s *sharedPods) add(ctx context.Context, count int) error {
	addresses, err := freeAddresses(ctx, count)
	if err != nil {
		return err
	}
	for _, address := range addresses {
		if err := s.startProxy(ctx, address); err != nil {
			return err
		}
	}
	var joins errgroup.Group
	for i, address := range addresses {
		// Two cores cannot sign a whole slot's attestations in time if all pods ask at the same
		// instant.
		offset := mainnetSlot * time.Duration(i) / time.Duration(count)
		joins.Go(func() error { return s.join(ctx, address, offset) })
	}
	return joins.Wait()
}

func (s *sharedPods) startProxy(ctx context.Context, address string) error {
	i := len(s.processes)
	name := podName(i)
	tokenFile, err := s.createToken(ctx, name)
	if err != nil {
		return err
	}
	first := i % len(s.signers)
	//nolint:gosec // our own program
	process := exec.CommandContext(ctx, s.keysteward, "signer-proxy", "--listen", address,
		"--signer", strings.Join(slices.Concat(s.signers[first:], s.signers[:first]), ","),
		"--token-file", tokenFile, "--ca-file", s.caFile,
		"--pool", sharedPoolName, "--namespace", benchNamespace, "--pod", name,
		"--node", fmt.Sprint("machine-", i%sharedKubernetesNodes))
	if err := startLogged(process, s.tokenDir, "proxy-"+name); err != nil {
		return fmt.Errorf("start the proxy of %s: %w", name, err)
	}
	s.processes = append(s.processes, process)
	return nil
}

// join polls the proxy, which makes its pod join. It then starts the client, which acts at this
// offset in each slot.
func (s *sharedPods) join(ctx context.Context, address string, offset time.Duration) error {
	var refusal error
	err := poll(ctx, loadTimeout, func() bool {
		_, refusal = s.keysOf(ctx, address)
		return refusal == nil
	})
	if err != nil {
		return fmt.Errorf("wait until the pod at %s has joined: %w: %w", address, err, refusal)
	}
	s.clients.Go(func() { s.runClient(ctx, address, offset) })
	return nil
}

func (s *sharedPods) createToken(ctx context.Context, pod string) (file string, err error) {
	file = filepath.Join(s.tokenDir, "shared-"+pod+".token")
	if _, err := os.Stat(file); err == nil { // The pod has run before.
		return file, nil
	}
	token := client.NewToken()
	_, err = s.api.CreateToken(ctx, token, client.TokenGrant{
		Name: pod, Role: wire.TokenRolePod, Namespaces: []string{benchNamespace}, Pools: []string{sharedPoolName},
		Pod: pod, MaxKeys: min(s.maxKeys, fsm.MaxKeysPerPod),
	})
	if err != nil {
		return "", err
	}
	if err := os.WriteFile(file, []byte(token), 0o600); err != nil {
		return "", fmt.Errorf("token of %s: %w", pod, err)
	}
	return file, nil
}

func (s *sharedPods) keysOf(ctx context.Context, proxy string) (keys []string, err error) {
	status, err := s.polls.call(ctx, http.MethodGet, "http://"+proxy+"/api/v1/eth2/publicKeys", nil, &keys)
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("the proxy at %s answered a request for its keys with status %d", proxy, status)
	}
	return keys, err
}

// runClient polls the keys once per slot, and then asks for all attestations of that slot at once.
func (s *sharedPods) runClient(ctx context.Context, proxy string, offset time.Duration) {
	for slot := s.chain.Slot(time.Now()) + 1; ; slot++ {
		due := s.chain.Start(slot).Add(offset)
		if sleep.For(ctx, time.Until(due)) != nil {
			return
		}
		keys, err := s.keysOf(ctx, proxy)
		if err != nil {
			s.record(nil, 1, err)
		}
		s.record(s.conns.attest(ctx, s.dutiesIn(slot, proxy, keys)))
	}
}

// dutiesIn gives each key the same slot in every epoch and every pod, so that all pods that have
// the key ask to sign the same message.
func (s *sharedPods) dutiesIn(slot int64, proxy string, keys []string) (list []duty) {
	s.mu.Lock()
	first := s.firstSlot
	s.mu.Unlock()
	if slot < first {
		return nil
	}
	message := s.chain.Attestation(slot, 0)
	for _, key := range keys {
		lastByte, _ := strconv.ParseInt(key[len(key)-2:], 16, 64)
		if lastByte%slotsPerEpoch == slot%slotsPerEpoch {
			list = append(list, duty{validatorKey: validatorKey{key, proxy}, message: message})
		}
	}
	return list
}

func (s *sharedPods) attestFrom(slot int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.firstSlot = slot
}

func (s *sharedPods) record(latencies []time.Duration, missed int, failure error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.latencies = append(s.latencies, latencies...)
	s.missed += missed
	s.failure = cmp.Or(s.failure, failure)
}

// takeRequests returns the figures of the clients' requests since the last call.
func (s *sharedPods) takeRequests(name string) (figures []figure, failed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	failed = s.failure != nil
	if failed {
		logProgress(fmt.Sprintf("  %s: %d requests failed, such as %v", name, s.missed, s.failure))
	}
	figures = []figure{
		{Name: name + ": attestations requested", Unit: "requests", Value: float64(len(s.latencies))},
		{Name: name + ": failed requests", Unit: "requests", Value: float64(s.missed)},
	}
	if len(s.latencies) > 0 {
		figures = append(figures, latency(name+": time for an attestation", s.latencies))
	}
	s.latencies = nil
	s.missed = 0
	s.failure = nil
	return figures, failed
}

func (s *sharedPods) processIDs() (list []int) {
	for _, p := range s.processes {
		list = append(list, p.Process.Pid)
	}
	return list
}

// wait returns when all pods have ended, which they do with their context.
func (s *sharedPods) wait() {
	for _, p := range s.processes {
		_ = p.Wait()
	}
	s.processes = nil
	s.clients.Wait()
	s.conns.closeIdle()
}
