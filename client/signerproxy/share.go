package signerproxy

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/sleep"
)

const sharePath = "/keysteward/v1/share"

// ShareConfig makes the proxy decide which keys the validator client has.
type ShareConfig struct {
	// Pool is the shared pool to join. Without it the share is the pod's allocation.
	Pool string
	// Node is the pod's machine. The copies of a key are on different ones.
	Node string
	// KeymanagerURL is that of the client's keymanager API. Without it the client must poll the public keys.
	KeymanagerURL, KeymanagerTokenFile string
	// SignerURL is where the client reaches the proxy. Keys with another URL are never removed.
	SignerURL string
}

var (
	errNoPoll   = errors.New("the client has not asked for its public keys or a signature lately: let it poll, or give a keymanager URL")
	errNoAnswer = errors.New("the cluster has not answered yet")
)

// sharer reports the client's state to the cluster, and learns the pod's share from the answers.
type sharer struct {
	ShareConfig

	proxy      *Proxy
	log        *slog.Logger
	keymanager *keymanager // nil if the client polls
	every      time.Duration

	reportNow, loadNow    chan struct{}
	joined, leaving, done latch

	mu sync.Mutex
	// share has the keys of the last answer to a working client. Those to a client that is down have none, but it must get the
	// same keys back: after a restart at once, and after a refusal so that it counts as down until it takes them.
	share wire.PoolShare
	// current is whether the last answer was a share from a leader that knew the loaded keys. Only then are keys removed.
	current                  bool
	loaded                   []string        // sorted
	waiting                  map[string]bool // by loaded key
	loadedVersion, toldOf    string          // toldOf is the version that the leader knows
	attested                 bool
	lastRequest              time.Time // of a client that polls
	clientFault, answerFault fault
}

func newSharer(p *Proxy, cfg ShareConfig) (s *sharer, err error) {
	s = &sharer{
		ShareConfig: cfg, proxy: p, log: p.cfg.Logger, every: time.Second,
		reportNow: make(chan struct{}, 1), loadNow: make(chan struct{}, 1), joined: newLatch(), leaving: newLatch(), done: newLatch(),
		share:       wire.PoolShare{SecondsPerSlot: 12, SlotsPerEpoch: 32},
		clientFault: fault{what: "key loading", err: errNoPoll}, answerFault: fault{what: "share request", err: errNoAnswer},
	}
	if cfg.KeymanagerURL != "" {
		s.keymanager, err = newKeymanager(cfg)
	}
	return s, err
}

// run returns when the pod has left, which begins when stop ends.
func (s *sharer) run(stop context.Context) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(stop))
	var group sync.WaitGroup
	group.Go(func() {
		if s.keymanager != nil {
			l := &loader{sharer: s, gasFault: fault{what: "gas limit update"}, removeFault: fault{what: "key removal"}}
			l.round(ctx) // a restarted proxy must not report a working client as down
			group.Go(func() { l.run(ctx) })
		}
		for ctx.Err() == nil {
			s.report(ctx)
			sleep.UnlessCalled(ctx, s.every, s.reportNow)
		}
	})
	select {
	case <-stop.Done():
	case <-s.leaving.c:
	}
	if s.Pool != "" {
		s.handOver(ctx)
	}
	s.done.set()
	<-stop.Done()
	cancel()
	group.Wait()
	if s.Pool != "" && s.joined.isSet() {
		if _, err := s.post(context.WithoutCancel(stop), wire.PoolPodReport{State: wire.PoolPodReportStatePodLeft}); err != nil {
			s.log.Warn("cannot leave pool; the pod will count as silent", "pool", s.Pool, "error", err)
			return
		}
		s.log.Info("left pool", "pool", s.Pool)
	}
}

// handOver waits until other pods serve the keys, or this one cannot.
func (s *sharer) handOver(ctx context.Context) {
	s.leaving.set()
	if !s.joined.isSet() {
		return
	}
	limit := 3 * s.epoch()
	s.log.Info("leaving pool; signing until other pods serve the keys", "pool", s.Pool, "limit", limit)
	call(s.reportNow)
	if !sleep.UnlessCalled(ctx, limit, s.done.c) {
		return
	}
	s.log.Warn("other pods did not take over all keys in three epochs", "pool", s.Pool)
}

func (s *sharer) slot() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Duration(s.share.SecondsPerSlot) * time.Second
}

func (s *sharer) epoch() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Duration(s.share.SecondsPerSlot*s.share.SlotsPerEpoch) * time.Second
}

func (s *sharer) report(ctx context.Context) {
	r := s.nextReport()
	answer, err := s.post(ctx, r)
	if ctx.Err() != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answerFault.set(s.log, err)
	down := r.State == wire.PoolPodReportStateClientDown
	if s.leaving.isSet() && (down || answer.Covered || errors.Is(err, errRefused)) {
		s.done.set()
	}
	hasShare := !down && answer.ShareVersion != ""
	s.current = hasShare && answer.LoadedVersion == r.LoadedVersion
	if err != nil {
		s.attested = s.attested || r.Attested
		return
	}
	s.toldOf = answer.LoadedVersion
	if s.toldOf != r.LoadedVersion && r.Loaded == nil && len(s.loaded) > 0 {
		call(s.reportNow) // a new leader
	}
	if !hasShare || answer.ShareVersion == s.share.ShareVersion {
		answer.ShareVersion = s.share.ShareVersion
		answer.Keys = s.share.Keys
	} else {
		slices.Sort(answer.Keys)
		s.log.Info("share changed", "pool", s.Pool, "keys", len(answer.Keys))
		call(s.loadNow)
	}
	s.share = answer
	if hasShare {
		s.joined.set()
	}
}

func (s *sharer) nextReport() wire.PoolPodReport {
	epoch := s.epoch()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.keymanager == nil && time.Since(s.lastRequest) > 2*epoch {
		s.clientFault.set(s.log, errNoPoll)
	}
	r := wire.PoolPodReport{
		State: wire.PoolPodReportStateClientUp, ShareVersion: s.share.ShareVersion, LoadedVersion: s.loadedVersion, Attested: s.attested,
	}
	switch {
	case s.clientFault.err != nil:
		r.State = wire.PoolPodReportStateClientDown
	case s.leaving.isSet() && s.Pool != "":
		r.State = wire.PoolPodReportStatePodLeaving
	}
	if s.toldOf != s.loadedVersion {
		r.Loaded = s.loaded
	}
	r.Waiting = make([]byte, (len(s.loaded)+7)/8)
	s.attested = false
	for i, key := range s.loaded {
		if s.waiting[key] {
			r.Waiting[i/8] |= 1 << (i % 8)
		}
	}
	return r
}

var errRefused = errors.New("the cluster refuses this pod")

func (s *sharer) post(ctx context.Context, report wire.PoolPodReport) (share wire.PoolShare, err error) {
	report.Pool = s.Pool
	report.Node = s.Node
	ctx, cancel := context.WithTimeout(ctx, s.proxy.totalTime)
	defer cancel()
	r, body, err := newPost(ctx, sharePath, report)
	if err != nil {
		return share, err
	}
	a, err := s.proxy.ask(ctx, r, body, false)
	switch {
	case err != nil:
		return share, fmt.Errorf("no signer answered: %w", err)
	case a.status >= http.StatusInternalServerError || a.status == http.StatusTooManyRequests:
		return share, fmt.Errorf("the cluster is unavailable: %.1000s", reasonIn(a.body))
	case a.status != http.StatusOK:
		return share, fmt.Errorf("%w with status %d: %.1000s", errRefused, a.status, reasonIn(a.body))
	}
	if json.Unmarshal(a.body, &share) != nil || share.SecondsPerSlot < 1 || share.SlotsPerEpoch < 1 {
		return wire.PoolShare{}, fmt.Errorf("the signer's answer is not a share: %.100q", a.body)
	}
	return share, nil
}

// setLoaded takes sorted keys. The version of none is empty, as for a leader that knows nothing. The caller holds the lock.
func (s *sharer) setLoaded(keys []string) {
	if slices.Equal(keys, s.loaded) {
		return
	}
	waiting := make(map[string]bool, len(keys))
	for _, key := range keys {
		waits, known := s.waiting[key]
		waiting[key] = waits || !known
	}
	s.loaded = keys
	s.waiting = waiting
	s.loadedVersion = ""
	if len(keys) > 0 {
		sum := sha256.Sum256([]byte(strings.Join(keys, "")))
		s.loadedVersion = hex.EncodeToString(sum[:12])
	}
	call(s.reportNow)
}

// setClientFault needs the lock.
func (s *sharer) setClientFault(err error) {
	if (err == nil) != (s.clientFault.err == nil) {
		call(s.reportNow)
	}
	s.clientFault.set(s.log, err)
}

// sawRequest notes a signing request. A key is served once its attestation is signed, for this pod or for one that was faster.
func (s *sharer) sawRequest(key string, attestation, served bool) {
	key = "0x" + strings.TrimPrefix(strings.ToLower(key), "0x")
	s.mu.Lock()
	defer s.mu.Unlock()
	s.attested = s.attested || attestation
	if attestation && served && s.waiting[key] {
		s.waiting[key] = false
	}
	if s.keymanager == nil {
		s.lastRequest = time.Now()
		s.setClientFault(nil)
	}
}

// publicKeys answers a client that polls. Its first request joins the pool.
func (s *sharer) publicKeys(w http.ResponseWriter, r *http.Request) {
	s.sawRequest("", false, false)
	if !s.joined.isSet() {
		sleep.UnlessCalled(r.Context(), s.proxy.totalTime, s.joined.c)
	}
	s.mu.Lock()
	keys := s.share.Keys
	err := s.answerFault.err
	s.setLoaded(keys)
	joined := s.joined.isSet()
	s.mu.Unlock()
	if !joined { // an empty list would make the client remove its keys
		s.proxy.fail(w, r, http.StatusInternalServerError, errors.Join(errors.New("the pod has no share yet"), err))
		return
	}
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	_ = json.NewEncoder(w).Encode(append([]string{}, keys...)) //nolint:errchkjson // the client disconnected
}

// call wakes a loop.
func call(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// latch is a channel that can be closed more than once.
type latch struct {
	c   chan struct{}
	set func()
}

func newLatch() latch {
	c := make(chan struct{})
	return latch{c, sync.OnceFunc(func() { close(c) })}
}

func (l latch) isSet() bool {
	select {
	case <-l.c:
		return true
	default:
		return false
	}
}
