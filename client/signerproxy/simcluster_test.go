package signerproxy

import (
	"context"
	"crypto/sha512"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	simSlots    = 8
	simSlotTime = 2 * time.Second
	simPool     = "p"
	// simFirstSlot leaves room for the source of the first attestation.
	simFirstSlot = 10 * simSlots
)

// simulation is a shared pool in virtual time. The state machine, the shares of three nodes, the
// leader's tracker and the proxies' loops are real. Function calls replace the network, and models
// replace the validator clients.
type simulation struct {
	t      *testing.T
	random *rand.Rand
	// A gentle history has no fault that may cost a duty.
	gentle bool
	copies int
	groups []string
	// The first keys are active, and the first of those are in the sync committee.
	keys, active, syncing []string
	parsed                map[string]validator.PublicKey

	state   *fsmtest.State
	genesis time.Time
	running sync.WaitGroup

	// mu guards the fields below, and those of pods and clients.
	mu          sync.Mutex
	slot        uint64
	nodes       [3]*shares.Shares
	leader      *shares.Shares
	leaderSince uint64
	stopLeader  func()
	pods        []*simPod
	// nextBlock is the first slot whose block is still to be proposed.
	nextBlock uint64
	// blackout means that no beacon node works.
	blackout bool
	fork     simFork
	// settings has the pool's values, which were last changed in the slot settingsSince.
	settings      [settingCount]string
	settingsSince uint64
	// missed counts the blocks, attestations and sync messages that no pod has signed.
	missed int
	// lastLostVote is the last slot with a key that got no attestation signed which the chain
	// accepts.
	lastLostVote uint64
	history      []string
}

// simPod is a proxy with its client.
type simPod struct {
	id       *fsmpb.Pod
	node     int
	client   *simClient
	reporter *shareReporter
	stop     func()
	// A bad pod's requests are never signed. A pod that has ended was killed or has left.
	bad, noBeacon, paused, leaving, ended bool
	// attested is the slot of the last answered attestation, and disturbed the last slot in which a
	// fault affected the pod.
	attested, disturbed uint64
	// stopped is the slot in which the client last went down or restarted.
	stopped uint64
	// reconnects is the slot from which the client uses a beacon node that has returned.
	reconnects uint64
	// imports counts how often each key was added.
	imports map[string]int
}

func newSimulation(t *testing.T, seed uint64) *simulation {
	t.Helper()
	s := &simulation{
		t: t, random: rand.New(rand.NewPCG(seed, 0)), state: fsmtest.New("c"), parsed: map[string]validator.PublicKey{},
		slot: simFirstSlot, genesis: time.Now().Add(-simFirstSlot * simSlotTime), stopLeader: func() {},
	}
	s.copies = 1 + s.random.IntN(2)
	if s.random.IntN(3) == 0 {
		s.groups = []string{"a", "b"}
	}
	for i := range 2 + s.random.IntN(9) {
		key := validator.PublicKey(sha512.Sum384(fmt.Append(nil, seed, i)))
		s.keys = append(s.keys, key.String())
		s.parsed[key.String()] = key
	}
	s.active = s.keys[:len(s.keys)-s.random.IntN(2)]
	s.syncing = s.active[:len(s.active)/4]
	s.createPool()
	s.setSettings(ownSettings)
	for i := range s.nodes {
		s.restartNode(i)
	}
	s.lead(0)
	return s
}

func (s *simulation) createPool() {
	s.state.Clock = func() int64 { return time.Now().UnixMilli() }
	s.state.RaiseFeatureLevel()
	s.state.Must(fsmpb.NewCommand(&fsmpb.InstallKeyring{Sealed: []byte("keyring")}))
	s.state.Must(fsmpb.NewCommand(&fsmpb.PutPool{Name: simPool, Settings: &fsmpb.PoolSettings{
		Namespaces: []string{"ns"}, External: true, WithdrawalAddress: make([]byte, 20), AmountGwei: 1,
		Copies: uint32(s.copies), Groups: s.groups,
	}}))
	observed := &fsmpb.ObserveValidators{}
	for i, text := range s.keys {
		key := s.parsed[text]
		s.state.Must(fsmpb.NewCommand(&fsmpb.ImportKeys{
			Pool: simPool, Keys: []*fsmpb.ImportedKey{{Pubkey: key[:], Sealed: []byte{0, 0, 0, 1, 1}}},
		}))
		s.state.Must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
			Pubkey: key[:],
			Fence:  s.state.View().Key(key[:]).GetFence(),
			Proof:  &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
		}))
		status := "pending_queued"
		if i < len(s.active) {
			status = "active_ongoing"
		}
		observed.Validators = append(observed.Validators, &fsmpb.Validator{Pubkey: key[:], Status: status})
	}
	s.state.Must(fsmpb.NewCommand(observed))
}

func (s *simulation) logf(format string, args ...any) {
	s.history = append(s.history,
		fmt.Sprintf("epoch %d slot %d: ", s.slot/simSlots, s.slot%simSlots)+fmt.Sprintf(format, args...))
}

// failf can be called from any goroutine. Only the first failure of a history is reported.
func (s *simulation) failf(format string, args ...any) {
	if s.t.Failed() {
		return
	}
	for _, line := range s.history {
		s.t.Log(line)
	}
	s.t.Errorf("epoch %d slot %d, %d copies: %s",
		s.slot/simSlots, s.slot%simSlots, s.copies, fmt.Sprintf(format, args...))
}

func (s *simulation) restartNode(i int) {
	s.nodes[i] = shares.New(shares.Config{
		View:           s.state.View,
		GenesisTime:    s.genesis,
		SecondsPerSlot: int64(simSlotTime / time.Second),
		SlotsPerEpoch:  simSlots,
	})
}

// lead makes a node the leader. It holds no lock while it waits, because proxies may be reporting.
func (s *simulation) lead(i int) {
	s.stopLeader()
	ctx, cancel := context.WithCancel(s.t.Context())
	node := s.nodes[i]
	session := s.state.Begin()
	s.running.Go(func() { _ = node.Run(ctx, session) })
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leader = node
	s.leaderSince = s.slot
	s.stopLeader = cancel
	// Real proxies report twice as often, and a request waits for that.
	for _, p := range s.pods {
		wake(p.reporter.reportNow)
	}
}

func (s *simulation) startPod(clientName string, bad bool) *simPod {
	name := fmt.Sprintf("%s-%d", clientName, len(s.pods))
	p := &simPod{
		id:        &fsmpb.Pod{Namespace: "ns", Name: name, Uid: name},
		node:      s.random.IntN(len(s.nodes)),
		bad:       bad,
		disturbed: s.slot,
		imports:   map[string]int{},
	}
	p.client = newSimClient(s, p, clientName, newClientRules(s.failf))
	cfg := ShareConfig{
		Pool:          simPool,
		Node:          strconv.Itoa(s.random.IntN(3)),
		KeymanagerURL: "http://127.0.0.1:1",
		SignerURL:     simSignerURL,
	}
	if s.groups != nil {
		cfg.Group = s.groups[s.random.IntN(len(s.groups))]
	}
	var err error
	p.reporter, err = newShareReporter(&Proxy{cfg: Config{Logger: slog.New(slog.DiscardHandler)}}, cfg)
	require.NoError(s.t, err)
	p.reporter.keymanager = p.client
	p.reporter.every = simSlotTime
	p.reporter.post = func(ctx context.Context, r wire.PoolPodReport) (wire.PoolShare, error) {
		return s.report(ctx, p, r)
	}
	ctx, stop := context.WithCancel(s.t.Context())
	p.stop = stop
	s.pods = append(s.pods, p)
	s.logf("%s starts; bad: %t", name, bad)
	s.running.Go(func() {
		p.reporter.run(ctx)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.logf("%s has ended", name)
		p.ended = true
	})
	return p
}

func (s *simulation) kill(p *simPod) {
	p.ended = true
	p.client.down = true
	p.stopped = s.slot
	p.stop()
}

// end stops all goroutines.
func (s *simulation) end() {
	s.mu.Lock()
	for _, p := range s.pods {
		s.kill(p)
	}
	s.mu.Unlock()
	s.stopLeader()
	s.running.Wait()
}

var errUnreachable = errors.New("unreachable")

// report passes a proxy's report to the leader, as the signer's API does.
func (s *simulation) report(ctx context.Context, p *simPod, r wire.PoolPodReport) (wire.PoolShare, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.ended {
		return wire.PoolShare{}, errUnreachable
	}
	report := &shares.Report{
		Pool:          r.Pool,
		Node:          r.Node,
		Group:         r.Group,
		State:         string(r.State),
		ShareVersion:  r.ShareVersion,
		LoadedVersion: r.LoadedVersion,
		Pod:           p.id,
		MaxKeys:       uint32(len(s.keys)),
	}
	for _, key := range r.Loaded {
		report.Loaded = append(report.Loaded, s.parsed[key])
	}
	got, err := s.leader.Report(ctx, report)
	share := wire.PoolShare{
		ShareVersion:   got.ShareVersion,
		LoadedVersion:  got.LoadedVersion,
		Ready:          got.Ready,
		Reason:         got.Reason,
		Covered:        got.Covered,
		SecondsPerSlot: got.SecondsPerSlot,
		SlotsPerEpoch:  got.SlotsPerEpoch,
		FeeRecipient:   got.FeeRecipient,
		GasLimit:       int64(got.GasLimit),
		Graffiti:       got.Graffiti,
	}
	for _, key := range got.Keys {
		share.Keys = append(share.Keys, key.String())
	}
	return share, err
}

// asks reports whether the pod's client sends requests that the cluster can read.
func (s *simulation) asks(p *simPod) bool {
	hasBeacon := !p.noBeacon && !s.blackout && s.slot >= p.reconnects
	return !p.ended && !p.client.down && !p.bad && hasBeacon
}

// simRequest is a request that a node has checked.
type simRequest struct {
	shares.Request

	pod *simPod
	key string
	// superseded means that the request was refused for its fork version.
	superseded bool
}

// doDuties lets every client do the duties of the slot, and tells the leader what the nodes have
// answered.
func (s *simulation) doDuties() {
	s.proposeBlock()
	var votes []simRequest
	for i, key := range s.active {
		attests := uint64(i*3+int(s.slot/simSlots))%simSlots == s.slot%simSlots
		before := len(votes)
		synced := i >= len(s.syncing)
		for _, p := range s.pods {
			k := p.client.keys[key]
			if k == nil || !s.asks(p) {
				continue
			}
			if s.slot%simSlots == 0 {
				// One refused selection proof costs Lodestar the duties of all its keys.
				s.allow(p, key, shares.OtherMessage)
			}
			if i < len(s.syncing) && s.slot >= max(k.syncsFrom, p.client.syncsFrom) {
				r, _ := s.allow(p, key, shares.SyncMessage)
				if !r.superseded {
					s.answer(r, true)
				}
				synced = synced || s.isValid(p)
			}
			if attests && s.slot >= k.attestsFrom && s.slot != p.client.lateSlot {
				if r, allowed := s.allow(p, key, shares.Attestation); allowed {
					votes = append(votes, r)
				}
			}
		}
		if !synced {
			s.miss(key, "a sync message")
		}
		if attests && len(votes) == before {
			s.loseVote(key)
		}
	}
	s.decide(votes)
	for _, node := range s.nodes {
		require.NoError(s.t, s.leader.RecordAnswers(node.TakeAnswers()))
	}
}

func (s *simulation) loseVote(key string) {
	s.lastLostVote = s.slot
	s.miss(key, "an attestation")
}

func (s *simulation) miss(key, duty string) {
	s.missed++
	if s.gentle {
		s.failf("key %.8s missed %s", key, duty)
	}
}

// allow checks a request as the pod's node does. Only a pause or a superseded fork version may
// refuse a key that the client has, except for the block of a failed pod.
func (s *simulation) allow(p *simPod, key string, kind shares.Kind) (r simRequest, allowed bool) {
	r = simRequest{Request: shares.Request{Pod: p.id, Key: s.parsed[key], Kind: kind}, pod: p, key: key}
	version := s.versionOf(p)
	copy(r.Root[1:], version[:])
	if kind == shares.Attestation || kind == shares.Block {
		r.Slot = s.slot
		r.Root[0] = byte(s.random.IntN(2)) // Beacon nodes can have different heads.
	}
	view := s.state.View()
	err := s.nodes[p.node].Check(view, &r.Request)
	if errors.Is(err, shares.ErrAskLeader) {
		err = s.leader.Check(view, &r.Request)
	}
	if err != nil && !errors.Is(err, fsm.Refused(fsm.Paused)) && !errors.Is(err, fsm.Refused(shares.PodFailed)) {
		s.failf("%s has key %.8s, and is refused: %v", p.id.GetName(), key, err)
	}
	if err == nil && s.isSuperseded(version) {
		s.nodes[p.node].RefusedAsOutdated(&r.Request)
		r.superseded = true
		return r, false
	}
	if err == nil {
		s.nodes[p.node].Asked(&r.Request)
	}
	return r, err == nil
}

func (s *simulation) decide(votes []simRequest) {
	if len(votes) == 0 {
		return
	}
	epoch := s.slot / simSlots
	c := &fsmpb.DecideSignatures{
		PresentSlot:   s.slot,
		SlotsPerEpoch: simSlots,
		SlotMs:        uint64(simSlotTime.Milliseconds()),
	}
	for _, r := range votes {
		c.Requests = append(c.Requests, &fsmpb.SigningRequest{
			AttestationSlot: s.slot,
			Attestation:     &fsmpb.SignedAttestation{Source: epoch - 1, Target: epoch, SigningRoot: r.Root[:]},
			Signers:         []*fsmpb.KeysOfPod{{Pod: r.Pod, Pubkeys: [][]byte{r.Key[:]}}},
		})
	}
	decisions, _ := s.state.Must(fsmpb.NewCommand(c)).(fsm.SignatureDecisions)
	for i, refusal := range decisions {
		if refusal == nil || refusal.Code == fsm.LostRace {
			s.answer(votes[i], refusal == nil)
		} else {
			// The keys were imported, so their first attestations are below the low watermark.
			s.loseVote(votes[i].key)
		}
		if refusal == nil && !s.isValid(votes[i].pod) {
			s.loseVote(votes[i].key)
		}
	}
}

func (s *simulation) answer(r simRequest, signed bool) {
	p := r.pod
	if signed && !s.isValid(p) {
		s.fork.lastWorthless = s.slot
	}
	s.nodes[p.node].Answered(&r.Request, signed)
	seen := clientRequest{
		key:    r.key,
		kind:   syncMessageType,
		slot:   int64(r.Slot),
		served: true,
	}
	if p.client.name == simTeku {
		seen.client = tekuName
	}
	if r.Kind == shares.Attestation {
		seen.kind = attestationType
		p.attested = s.slot
		p.client.keys[r.key].attested = s.slot
	} else {
		p.client.keys[r.key].synced = s.slot
	}
	p.reporter.recordRequest(seen)
}
