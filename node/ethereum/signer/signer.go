package signer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/beacon/confirm"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/internal/wallclock"
	"github.com/keysteward/keysteward/node/link"
	"github.com/keysteward/keysteward/node/ratelimit"
	"github.com/keysteward/keysteward/node/sleep"
)

// Config configures a [Signer].
type Config struct {
	Node *node.Node
	// Link provides the connections to the leader.
	Link *link.Link
	// Keys decrypts and derives secrets.
	Keys  Keys
	Chain Chain
	// Confirmer checks an attestation's source and target with beacon nodes before it is signed. If
	// it is nil, that check is skipped.
	Confirmer *confirm.Confirmer
	// ForkVersions says which fork versions are superseded. If it is nil, every version is signed.
	ForkVersions *confirm.ForkVersions
	// Exits applies while this node is the leader.
	Exits ExitConfig
	// Timeout limits the total wait for a decision, including leader changes. 0 means 2.5 seconds.
	Timeout  time.Duration
	Registry prometheus.Registerer
	Logger   *slog.Logger
}

// defaultTimeout is the default timeout. Validator clients expect an answer within this time.
const defaultTimeout = 2500 * time.Millisecond

// Signer answers the signing requests that this node receives.
type Signer struct {
	node    *node.Node
	chain   Chain
	secrets *secretCache
	shares  *shares.Shares
	leader  *leaderClient
	clock   *wallclock.Clock
	// confirmer and forkVersions may be nil.
	confirmer    *confirm.Confirmer
	forkVersions *confirm.ForkVersions
	// This node's state may be stale or incomplete, so it asks the leader before it refuses a
	// signing request. These fields batch those queries. updates catches up with the leader's
	// state. shareChecks asks whether a pod may use a key. blockChecks asks whether a pod that is
	// marked as failed may propose a block.
	updates, shareChecks, blockChecks *accessBatcher
	// reporting lets the leader handle one report at a time for each pod name. changes rate-limits
	// the state changes of pods.
	reporting *ratelimit.Slots
	changes   *ratelimit.Pods
	// blocks and votes batch the slashing protection checks of blocks and of attestations into Raft
	// commands. They are separate queues, so that a block does not wait behind a large batch of
	// attestations.
	blocks, votes  decisionQueue
	scheduler      *scheduler
	signatureCache *signatureCache
	timeout        time.Duration
	metrics        *metrics
	duties         dutyStats
	proposals      proposalRecorder
	forkWatch      forkWatch
	clients        clientTracker
	log            *slog.Logger
}

// New returns a signer for an open node. It signs for pods only while [Signer.Run] runs.
func New(cfg Config) (*Signer, error) {
	s := &Signer{
		node:         cfg.Node,
		chain:        cfg.Chain,
		secrets:      newSecretCache(cfg.Keys),
		confirmer:    cfg.Confirmer,
		forkVersions: cfg.ForkVersions,
		leader: &leaderClient{
			node:  cfg.Node,
			chain: cfg.Chain,
			http:  cfg.Link.Client(idleTimeout),
			exits: cfg.Exits,
		},
		scheduler: newScheduler(),
		timeout:   cfg.Timeout,
		metrics:   newMetrics(),
		log:       cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)),
	}
	s.clock = cfg.Node.WallClock()
	s.shares = shares.New(shares.Config{
		View:           cfg.Node.View,
		GenesisTime:    cfg.Chain.GenesisTime,
		SecondsPerSlot: cfg.Chain.SecondsPerSlot,
		SlotsPerEpoch:  cfg.Chain.SlotsPerEpoch,
		Now:            s.clock.Now,
		AwaitTurn:      s.awaitReportTurn,
		Logger:         s.log,
	})
	s.signatureCache = newSignatureCache(cfg.Chain)
	s.proposals.log.Since = time.Now()
	s.duties.byPod = s.metrics.byPod
	s.leader.shares = s.shares
	s.leader.clock = s.clock
	if s.timeout == 0 {
		s.timeout = defaultTimeout
	}
	s.blocks = decisionQueue{newDecisionBatcher(s.leader.decide), ratelimit.NewSlots(blocksPerCredential)}
	s.votes = decisionQueue{newDecisionBatcher(s.decideVotes), ratelimit.NewSlots(votesPerCredential)}
	s.updates = newAccessBatcher(func(ctx context.Context, _ *fsmpb.KeysOfPod) (leaderResponse, error) {
		return leaderResponse{}, s.leader.catchUp(ctx)
	})
	s.shareChecks = s.leader.newAccessBatcherFor(HolderPath, shares.OtherMessage)
	s.blockChecks = s.leader.newAccessBatcherFor(ProposerPath, shares.Block)
	s.reporting = ratelimit.NewSlots(1)
	s.changes = ratelimit.NewPods(changesPerSecond, changesBurst, changingPods)
	return s, s.metrics.register(cfg.Registry)
}

// Shares returns the component that divides the keys of shared pools among pods, or nil if s is
// nil.
func (s *Signer) Shares() *shares.Shares {
	if s == nil {
		return nil
	}
	return s.shares
}

// Run loads secret keys before they are needed, compares the members' clocks, and sends requests
// for signing decisions to the leader, until the context ends. It also reports to the leader which
// requests of shared pools this node has answered.
func (s *Signer) Run(ctx context.Context) error {
	defer s.secrets.clear()
	var sending sync.WaitGroup
	sending.Go(func() { s.blocks.run(ctx) })
	sending.Go(func() { s.votes.run(ctx) })
	sending.Go(func() { s.clock.Run(ctx) })
	sending.Go(func() { s.sendAnswers(ctx) })
	if s.confirmer != nil {
		sending.Go(func() { s.confirmer.Run(ctx, s.clock.Now) })
	}
	if s.forkVersions != nil {
		sending.Go(func() { s.forkVersions.Run(ctx) })
	}
	s.preloadSecrets(ctx)
	sending.Wait()
	return nil
}

// Requester identifies the caller that asks for a signature.
type Requester struct {
	Pod *fsmpb.Pod
	// Credential identifies the token or certificate, for the limits that apply to each credential.
	Credential string
	// RepeatsUntil is set for a caller that repeats its request after [confirm.ErrAskAgain]. It is
	// the time at which that caller gives up. For other callers it is zero.
	RepeatsUntil time.Time
	// InBatch is true if the request is part of a batch, so that the answers to the other requests
	// wait for it.
	InBatch bool
}

// Sign signs the message for the pod with one of its keys. Errors wrap [ErrUnknownKey],
// [ErrRefused] or [ErrUnavailable]; the caller reports them with [Signer.Failed].
func (s *Signer) Sign(
	ctx context.Context, by Requester, pubkey validator.PublicKey, m *message.Message,
) (validator.Signature, error) {
	began := time.Now()
	signature, err := s.sign(ctx, by, pubkey, m)
	if errors.Is(err, confirm.ErrAskAgain) {
		return signature, err
	}
	s.metrics.duration.WithLabelValues(string(m.Type)).Observe(time.Since(began).Seconds())
	s.forkWatch.recordRequest(began, by.Pod, m.Type, err == nil)
	if err != nil {
		return signature, err
	}
	s.duties.recordSigned(began, m.Type)
	if namesRecipient(m.Type) {
		s.clients.recordFeeRecipient(began, by.Pod, m.Type)
		s.duties.recordFeeRecipient(by.Pod, pubkey.String())
	}
	if m.Type == message.TypeExecutionPayloadEnvelope {
		s.proposals.add(ProposalRequest{At: began, Slot: m.Slot, Key: pubkey.String(), Payload: true})
	}
	return signature, nil
}

func (s *Signer) sign(
	callerCtx context.Context, by Requester, pubkey validator.PublicKey, m *message.Message,
) (validator.Signature, error) {
	ctx, cancel := context.WithTimeout(callerCtx, s.timeout)
	defer cancel()
	if err := s.Ready(); err != nil {
		return validator.Signature{}, err
	}
	if err := awaitClock(ctx, s.clock); err != nil {
		return validator.Signature{}, err
	}
	now := s.clock.Now()
	if err := s.chain.check(m, now); err != nil {
		return validator.Signature{}, err
	}
	p := by.Pod
	access := accessRequest(p, pubkey, m)
	if err := s.checkAccess(ctx, access); err != nil {
		return validator.Signature{}, s.explain(p, pubkey, err)
	}
	if err := s.checkForkVersion(ctx, access, m); err != nil {
		return validator.Signature{}, err
	}
	if err := s.confirm(ctx, by, m.Attestation, now); err != nil {
		return validator.Signature{}, err
	}
	if !by.InBatch && s.awaitTwin(ctx, access) {
		// The wait must not shorten the time for the decision.
		ctx, cancel = context.WithTimeout(callerCtx, s.timeout)
		defer cancel()
	}
	slot := s.chain.slot(s.clock.Now())
	u := urgencyOf(m, slot)
	if u.bulk() == 0 {
		s.scheduler.beginUrgent(slot)
		defer s.scheduler.endUrgent()
	}
	decide := func() error { return s.explainLate(ctx, pubkey, m, s.checkSlashingProtection(ctx, by, pubkey, m)) }
	if err := s.decideAndRecord(access, decide); err != nil {
		return validator.Signature{}, s.explain(p, pubkey, err)
	}
	checkRecipient := func(view *fsm.View) *fsm.Refusal { return s.chain.refuseFeeRecipient(view, pubkey, m, now) }
	if err := s.refuseIfCurrent(ctx, checkRecipient); err != nil {
		return validator.Signature{}, err
	}
	if signature, again := s.signatureCache.get(pubkey, m); again {
		return signature, nil
	}
	if u == lowestUrgency {
		ctx, cancel = context.WithTimeout(callerCtx, maxLowestUrgencyWait)
		defer cancel()
	}
	leave, err := s.scheduler.acquire(ctx, p.FullName(), u, s.chain.slot(s.clock.Now()))
	if err != nil {
		return validator.Signature{}, fmt.Errorf("%w: too many signatures are waiting: %w", ErrUnavailable, err)
	}
	defer leave()
	// Check again whether a backup was restored, because the request may have waited for seconds.
	if err := s.checkRestore(); err != nil {
		return validator.Signature{}, err
	}
	signature, err := s.secrets.sign(ctx, s.node.View(), pubkey, m.Root)
	if err == nil {
		s.signatureCache.put(pubkey, m, signature)
	}
	return signature, err
}

// Update returns once this node has applied everything that was committed before the call. Call it
// before concluding from this node's state that a pod has no keys.
func (s *Signer) Update(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	return s.retry(ctx, func(ctx context.Context) error { return s.updates.ask(ctx, nil, validator.PublicKey{}) })
}

// staleAfter is how long a node still trusts its own state after it has lost contact with the
// leader. It is longer than an election.
const staleAfter = 5 * time.Second

// Stale reports whether this node has been without a leader for so long that its state cannot be
// trusted: keys may have moved, and tokens may have been revoked.
func (s *Signer) Stale() bool {
	silent := s.node.LastContact()
	return silent < 0 || silent > staleAfter
}

// Ready returns an error if this node cannot sign because it is sealed, its disk hangs, its feature
// level is too low, its flags name another network, it has missed a restore, it has a restore that
// is not confirmed yet, or it was removed from the cluster.
func (s *Signer) Ready() error {
	if reason, sealed := s.secrets.keys.Sealed(); sealed {
		return fmt.Errorf("%w: this node is sealed: %s", ErrUnavailable, reason)
	}
	if err := s.checkDisk(); err != nil {
		return err
	}
	if err := cmp.Or(s.node.BelowFloor(), s.node.WrongNetwork()); err != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return cmp.Or(s.checkRestore(), s.checkMember())
}

// checkMember fails on a removed node, which would wait in vain for a leader.
func (s *Signer) checkMember() error {
	if s.node.Removed() {
		return fmt.Errorf("%w: %w", ErrUnavailable, node.ErrRemoved)
	}
	return nil
}

// checkDisk fails while the disk hangs, because the node then learns of no new state and no new
// leader.
func (s *Signer) checkDisk() error {
	if err := s.node.DiskHangs(); err != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return nil
}

const restoreIsOpen = "a backup was restored, and the restore is not confirmed: see keysteward restore confirm"

func (s *Signer) checkRestore() error {
	if err := s.node.MissedRestore(); err != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	if s.node.View().RestoreOpen() {
		return fmt.Errorf("%w: %s", ErrUnavailable, restoreIsOpen)
	}
	return nil
}

// retryPause is the time before a failed request to the leader is repeated. A leader change ends
// the wait early.
const retryPause = 20 * time.Millisecond

// retry calls ask until it succeeds, the request is refused, or the context ends. Repeating is safe
// even if an earlier attempt was committed, because the state machine allows the same message
// again.
func (s *Signer) retry(ctx context.Context, ask func(context.Context) error) error {
	for {
		if err := cmp.Or(s.checkDisk(), s.checkMember()); err != nil {
			return err
		}
		changed := s.node.AwaitLeader(ctx)
		err := ask(ctx)
		if err == nil || errors.Is(err, ErrRefused) {
			return err
		}
		sleep.UnlessCalled(ctx, retryPause, changed)
		if ctx.Err() != nil {
			return fmt.Errorf("%w: no decision by the leader within %v: %w", ErrUnavailable, s.timeout, err)
		}
	}
}

// explain adjusts the error for a pod that does not hold the key. If the holder is in the pod's
// namespace, the error says which pod the holder is. A key of another namespace or pool is reported
// as unknown, like a key that does not exist. A key that waits in the pod's own pool is reported as
// quarantined.
func (s *Signer) explain(p *fsmpb.Pod, pubkey validator.PublicKey, err error) error {
	refusal := (*fsm.Refusal)(nil)
	lacksKey := errors.As(err, &refusal) && (refusal.Code == fsm.NotHolder || refusal.Code == fsm.NotFound)
	if !lacksKey {
		return err
	}
	view := s.node.View()
	k := view.Key(pubkey[:])
	own := cmp.Or(view.PoolPod(p).GetPool(), view.Allocation(p.GetNamespace(), p.GetName()).GetPool())
	switch holder := k.GetHolder(); {
	case refusal.Code == fsm.NotFound, own != 0 && fsm.PoolID(k) != own,
		holder != nil && holder.GetNamespace() != p.GetNamespace():
		return fmt.Errorf("%w %s", ErrUnknownKey, pubkey)
	case fsm.IsQuarantinedWithoutPod(k) && isOfPool(view, p, fsm.PoolID(k)):
		return s.refuseQuarantined(view, k)
	case holder == nil || holder.GetUid() == p.GetUid():
		return err
	default:
		return fmt.Errorf("%w: pod %s holds the key now", err, holder.FullName())
	}
}

// PublicKeys returns the keys that the pod can use.
func (s *Signer) PublicKeys(p *fsmpb.Pod) []validator.PublicKey {
	view := s.node.View()
	keys := s.shares.Of(view.PoolPod(p))
	a := view.Allocation(p.GetNamespace(), p.GetName())
	isHeld := a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD
	if keys == nil && a.GetPod().GetUid() == p.GetUid() && a.GetRemote() && isHeld {
		keys = a.GetKeys()
	}
	list := make([]validator.PublicKey, len(keys))
	for i, pubkey := range keys {
		copy(list[i][:], pubkey)
	}
	return list
}

// maxSilence is how long the leader may be silent before the signer counts as unhealthy.
const maxSilence = 2 * time.Second

// Healthy returns nil if this node can be expected to sign now, and otherwise the reason why it
// cannot.
func (s *Signer) Healthy() error {
	if err := s.Ready(); err != nil {
		return err
	}
	silent := s.node.LastContact()
	outOfContact := !s.node.Leads() && (silent < 0 || silent > maxSilence)
	if s.node.LeaderAddress() == "" || outOfContact {
		return fmt.Errorf("%w: no leader", ErrUnavailable)
	}
	if check := s.node.CaughtUp(); !check.OK {
		return fmt.Errorf("%w: this node has not caught up: %s", ErrUnavailable, check.Detail)
	}
	if check := s.node.WritesCommit(); !check.OK {
		return fmt.Errorf("%w: %s", ErrUnavailable, check.Detail)
	}
	return nil
}
