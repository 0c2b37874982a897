package shares

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// leastSilence is for short slots: pods report once a second.
	leastSilence = 3 * time.Second
	// dropAfter is the silence after which a pod is removed from its pool. It joins again with its next report.
	dropAfter = 10 * time.Minute
	// benchEpochs is how long a pod whose client does not sign stays without a share.
	benchEpochs = 8
	checkEvery  = 250 * time.Millisecond
)

// ErrNotLeading means that the report is for another node.
var ErrNotLeading = errors.New("this node does not keep track of pods")

// States of a [Report].
const (
	Down    = "down"
	Up      = "up"
	Leaving = "leaving"
	Left    = "left"
)

// Report is a pod's PoolPodReport (openapi.yaml), and what the node that received it knows of the pod.
type Report struct {
	Pool          string                `json:"pool"`
	Node          string                `json:"node"`
	State         string                `json:"state"`
	ShareVersion  string                `json:"shareVersion"`
	LoadedVersion string                `json:"loadedVersion"`
	Loaded        []validator.PublicKey `json:"loaded"`
	Waiting       []byte                `json:"waiting"`
	Attested      bool                  `json:"attested"`

	Pod     *fsmpb.Pod    `json:"pod"`
	Caller  *fsmpb.Caller `json:"caller"`
	MaxKeys uint32        `json:"maxKeys"`
	// MustNotJoin means that the receiving node has not checked the credential as a join requires. Older versions omit it.
	MustNotJoin bool `json:"mustNotJoin,omitempty"`
}

// Joins reports whether the pod joins a pool with this report, unless it has joined before.
func (r *Report) Joins() bool { return r.Pool != "" && r.State == Up }

// Session is the leadership session in which pods are tracked.
type Session interface {
	// View returns the applied state.
	View() *fsm.View
	// Propose commits the command.
	Propose(ctx context.Context, cmd *fsmpb.Command) (any, error)
}

// tracker is what a leader has heard from pods. A new one starts every timer anew.
type tracker struct {
	*Shares

	session Session
	silence time.Duration

	mu      sync.Mutex
	began   time.Time
	checked time.Time
	pods    map[podID]*pod
	// generation changes with anything that can change another pod's answer.
	generation uint64
	coverage   map[uint32]countedCoverage
}

type pod struct {
	heard time.Time // last report of a working client
	live  bool
	// loaded has the place of each key in waiting.
	loaded        map[validator.PublicKey]int
	loadedVersion string
	waiting       []byte

	// worked is when it last attested, had nothing to attest, or got another share; asked is when it last said that it attested.
	worked, asked time.Time
	benchedUntil  time.Time
	answered      answered
}

// Run tracks the pods until the session ends.
func (s *Shares) Run(ctx context.Context, session Session) error {
	t := s.lead(session)
	defer s.tracker.Store(nil)
	for sleep.For(ctx, checkEvery) == nil {
		t.check(ctx)
	}
	return nil
}

func (s *Shares) lead(session Session) *tracker {
	now := s.cfg.Now()
	t := &tracker{
		Shares: s, session: session, silence: max(s.slot, leastSilence), began: now, checked: now,
		pods: map[podID]*pod{}, coverage: map[uint32]countedCoverage{},
	}
	s.tracker.Store(t)
	return t
}

// check records the pods that have become silent. A command that fails is repeated by the next check.
func (t *tracker) check(ctx context.Context) {
	view := t.session.View()
	for m, state := range t.silent(view) {
		_ = t.set(ctx, view.PoolName(m.GetPool()), &fsmpb.PoolPod{Pod: m.GetPod(), State: state}, nil)
	}
}

func (t *tracker) silent(view *fsm.View) map[*fsmpb.PoolPod]fsmpb.PoolPod_State {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.cfg.Now()
	changes := map[*fsmpb.PoolPod]fsmpb.PoolPod_State{}
	known := map[podID]bool{}
	stalled := now.Sub(t.checked) > t.silence/2 // then this node did not listen
	t.checked = now
	for m := range view.AllPoolPods() {
		p := t.pod(m.GetPod(), now)
		known[idOf(m.GetPod())] = true
		if stalled && p.live {
			p.heard = now
		}
		if now.Sub(p.heard) <= t.silence {
			continue
		}
		t.setLive(p, false)
		if now.Sub(p.heard) > dropAfter {
			changes[m] = fsmpb.PoolPod_STATE_UNSPECIFIED
		} else if isReady(m) {
			changes[m] = fsmpb.PoolPod_STATE_SILENT
		}
	}
	maps.DeleteFunc(t.pods, func(id podID, p *pod) bool { return !known[id] && now.Sub(p.heard) > t.silence })
	return changes
}

func (t *tracker) pod(p *fsmpb.Pod, now time.Time) *pod {
	if t.pods[idOf(p)] == nil {
		t.pods[idOf(p)] = &pod{heard: now, worked: now}
	}
	return t.pods[idOf(p)]
}

func (t *tracker) setLive(p *pod, live bool) {
	if p.live != live {
		p.live = live
		t.generation++
	}
}

func (t *tracker) set(ctx context.Context, pool string, m *fsmpb.PoolPod, by *fsmpb.Caller) error {
	_, err := t.session.Propose(ctx, &fsmpb.Command{
		Caller: by, Body: &fsmpb.Command_SetPoolPod{SetPoolPod: &fsmpb.SetPoolPod{Pool: pool, Pod: m}},
	})
	return err
}

// Report records what has changed about a pod, and answers with its share. If the pod must have none, the error wraps an
// [*fsm.Refusal].
func (s *Shares) Report(ctx context.Context, r *Report) (Share, error) {
	t := s.tracker.Load()
	if t == nil {
		return Share{}, ErrNotLeading
	}
	view := t.session.View()
	if r.Pool == "" {
		return s.allocated(view, r)
	}
	if no := view.RefusePoolPod(r.Pool, r.Pod); no != nil {
		return Share{}, no
	}
	pool := view.Pool(r.Pool)
	m := view.PoolPod(r.Pod)
	if m == nil && r.State != Up {
		share := s.shareOf(pool)
		share.Covered = true
		share.Reason = "the pod joins when its validator client answers"
		return share, nil
	}
	if m == nil {
		if err := t.replace(ctx, view, pool, r); err != nil {
			return Share{}, err
		}
	}
	if state := t.note(view, pool, m, r); state != m.GetState() {
		if err := t.set(ctx, r.Pool, &fsmpb.PoolPod{Pod: r.Pod, State: state, Node: r.Node, MaxKeys: r.MaxKeys}, r.Caller); err != nil {
			return Share{}, err
		}
		view = t.session.View()
	}
	return t.answer(view, pool, r), nil
}

// replace removes earlier pods with the name of one that joins. A token stands for all UIDs of a name, and must not get a share
// for each.
func (t *tracker) replace(ctx context.Context, view *fsm.View, pool *fsmpb.Pool, r *Report) error {
	for m := range view.PoolPods(pool.GetId()) {
		switch p := m.GetPod(); {
		case p.GetNamespace() != r.Pod.GetNamespace() || p.GetName() != r.Pod.GetName():
		case t.heardLately(p):
			return &fsm.Refusal{Code: fsm.InUse, Detail: fmt.Sprintf("pod %s/%s is still in the pool with UID %s: stop it, or use another name",
				p.GetNamespace(), p.GetName(), p.GetUid())}
		default:
			if err := t.set(ctx, r.Pool, &fsmpb.PoolPod{Pod: p}, r.Caller); err != nil {
				return err
			}
		}
	}
	return nil
}

func (t *tracker) heardLately(p *fsmpb.Pod) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.cfg.Now()
	return now.Sub(t.pod(p, now).heard) <= t.silence
}

// note takes a report in, and returns the state that the pod is to have.
func (t *tracker) note(view *fsm.View, pool *fsmpb.Pool, m *fsmpb.PoolPod, r *Report) fsmpb.PoolPod_State {
	table := t.current()[pool.GetId()]
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.cfg.Now()
	p := t.pod(r.Pod, now)
	t.setLive(p, r.State == Up || r.State == Leaving)
	if p.live {
		p.heard = now
	}
	if r.LoadedVersion != p.loadedVersion && (len(r.Loaded) > 0 || r.LoadedVersion == "") {
		p.loaded = map[validator.PublicKey]int{}
		p.loadedVersion = r.LoadedVersion
		for i, key := range r.Loaded {
			if fsm.PoolID(view.Key(key[:])) == pool.GetId() {
				p.loaded[key] = i
			}
		}
		t.generation++
	}
	if r.LoadedVersion == p.loadedVersion && !bytes.Equal(r.Waiting, p.waiting) {
		p.waiting = r.Waiting
		t.generation++
	}
	switch {
	case r.State == Left:
		return fsmpb.PoolPod_STATE_UNSPECIFIED
	case r.State == Leaving:
		return fsmpb.PoolPod_STATE_LEAVING
	case r.State == Down, table != nil && t.benched(view, table, p, m, r.Attested):
		return fsmpb.PoolPod_STATE_SILENT
	}
	return fsmpb.PoolPod_STATE_READY
}

// benched reports whether a pod is without a share because it has not attested in two epochs. Its word is not enough: the history
// must have a new attestation of one of its keys.
func (t *tracker) benched(view *fsm.View, table *table, p *pod, m *fsmpb.PoolPod, attested bool) bool {
	now := t.cfg.Now()
	patience := 2*t.epoch + 2*t.slot
	if now.Before(p.benchedUntil) {
		// Its client works again. If it had claimed that all along, only the lack of other pods speaks for it.
		if attested && (now.Sub(p.asked) > patience || len(table.ready) == 0) {
			p.benchedUntil = now
		}
		if attested {
			p.asked = now
		}
		p.worked = now
		return now.Before(p.benchedUntil)
	}
	share := table.shares[idOf(m.GetPod())]
	epoch := t.epochAt(now.Add(-t.slot))
	if attested {
		p.asked = now
	}
	if !isReady(m) || !p.answered.active ||
		attested && slices.ContainsFunc(share, func(key []byte) bool { return attestedSince(view, key, epoch) }) {
		p.worked = now
	}
	if now.Sub(p.worked) > patience {
		p.benchedUntil = now.Add(benchEpochs * t.epoch)
	}
	return now.Before(p.benchedUntil)
}

// attestedSince ignores low watermarks, which have no root.
func attestedSince(view *fsm.View, key []byte, epoch uint64) bool {
	a := view.SigningHistory(key).GetAttestation()
	return len(a.GetSigningRoot()) > 0 && a.GetTarget() >= epoch
}

// isActive reports whether a key is expected to attest in every epoch.
func (t *tracker) isActive(view *fsm.View, key []byte) bool {
	k := view.Key(key)
	epoch := t.epochAt(t.cfg.Now())
	return view.PauseOf(nil, k) == nil &&
		(strings.HasPrefix(k.GetValidatorStatus(), "active") || attestedSince(view, key, epoch-min(epoch, benchEpochs)))
}
