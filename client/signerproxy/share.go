package signerproxy

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/sleep"
)

const sharePath = "/keysteward/v1/share"

// ShareConfig makes the proxy manage which keys the validator client has.
type ShareConfig struct {
	// Pool is the shared pool to join. If it is empty, the client gets the keys that are allocated
	// to the pod.
	Pool string
	// Node is the pod's Kubernetes node. If several pods share a key, the cluster chooses pods on
	// different Kubernetes nodes.
	Node string
	// Group names the group of pods within the pool that this pod belongs to. If several pods serve
	// the same key, the cluster chooses them from different groups.
	Group string
	// KeymanagerURL is the URL of the client's keymanager API, and KeymanagerTokenFile contains the
	// token for that API. If the URL is empty, the client must poll the proxy for its public keys.
	KeymanagerURL, KeymanagerTokenFile string
	// KeymanagerCAFile contains the keymanager API's certificate, or its CA, in PEM or DER. By
	// default the system's CAs are trusted.
	KeymanagerCAFile string
	// SignerURL is the URL at which the client reaches the proxy. The proxy never removes keys that
	// use another signer.
	SignerURL string
	// OwnBuilders says that the operator has given the client its builders with its own flags. The
	// proxy then does not set the pool's.
	OwnBuilders bool
	// LoadBalanced says that the proxy's addresses lead to all nodes, however few they are.
	LoadBalanced bool
}

var (
	errNoPoll = errors.New(
		"the client has not recently asked for its public keys or a signature: " +
			"configure it to poll for keys, or give a keymanager URL")
	errNoAnswer = errors.New("the cluster has not answered yet")
)

// shareReporter reports the validator client's state to the cluster. Each answer tells it which
// keys are assigned to the pod (the pod's share). The client receives these keys through its
// keymanager API (see keyLoader), or by polling publicKeys.
//
// Three latches record the pod's progress, and none is ever reset:
//
//   - joined is set when the cluster first answers with a share.
//   - leaving is set by a request to [LeavePath], or when the proxy of a pod in a pool is told to
//     stop.
//   - done is set when the client may stop. For a pod that is leaving, that is when other pods
//     serve its keys, the client is down, the cluster refuses the pod, or four epochs have passed.
//     A pod that has joined no pool does not wait.
type shareReporter struct {
	ShareConfig

	proxy *Proxy
	log   *slog.Logger
	// keymanager is nil if the client polls for its keys.
	keymanager keymanager
	// signer is the parsed SignerURL. It is set together with keymanager.
	signer *url.URL
	// post sends a report to the cluster. Its error wraps errRefused if the cluster refuses the
	// pod.
	post func(context.Context, wire.PoolPodReport) (wire.PoolShare, error)
	// every is the interval of the report loop and of the keyLoader. Sending on reportNow or
	// loadNow wakes them earlier.
	every time.Duration

	reportNow, loadNow    chan struct{}
	joined, leaving, done latch

	// mu guards the fields below.
	mu sync.Mutex
	// share is the cluster's last answer, which lists the keys assigned to this pod. While the
	// validator client is down, the cluster assigns no keys, but share.Keys keeps the previous
	// list, and the proxy keeps trying to load it. So a restarted client gets its keys back at
	// once. A client that rejects the keys keeps failing, and counts as down until it accepts them.
	share wire.PoolShare
	// current is true if share.Keys is up to date: the leader confirmed the list in its last
	// answer, and knew which keys the client had loaded. The keyLoader removes keys from the client
	// only while current is true.
	current bool
	// loaded lists the keys that the client has, in sorted order.
	loaded []string
	// loadedVersion is a hash of loaded, and leaderVersion is the hash of the list that the leader
	// has. Reports include the list of keys only while the two differ.
	loadedVersion, leaderVersion string
	// refusedKeys has the loaded keys whose registration was refused, until their settings are
	// queued to be written again.
	refusedKeys map[string]bool
	// findings tells the cluster which client this is, which settings it refuses, and which forks it
	// has scheduled.
	findings wire.ClientFindings
	// keystores has the keys with which the client signs by itself.
	keystores keystorePages
	// reimport is the state of a workaround for Teku, which gives a new key sync committee duties
	// only after a second import.
	reimport reimport
	// lastRequest is the time of the client's last request. It is set only for a client that polls.
	lastRequest time.Time
	// clientFault says why the client counts as down, and answerFault says why the last report
	// failed.
	clientFault, answerFault faultTracker
}

func newShareReporter(p *Proxy, cfg ShareConfig) (s *shareReporter, err error) {
	s = &shareReporter{
		ShareConfig: cfg,
		proxy:       p,
		log:         p.cfg.Logger,
		every:       time.Second,
		reportNow:   make(chan struct{}, 1),
		loadNow:     make(chan struct{}, 1),
		joined:      newLatch(),
		leaving:     newLatch(),
		done:        newLatch(),
		share:       wire.PoolShare{SecondsPerSlot: 12, SlotsPerEpoch: 32},
		clientFault: faultTracker{what: "key loading", err: errNoPoll},
		answerFault: faultTracker{what: "share request", err: errNoAnswer},
	}
	s.refusedKeys = map[string]bool{}
	s.findings = wire.ClientFindings{Checked: true, OwnBuilders: cfg.OwnBuilders, HasBuilders: cfg.OwnBuilders}
	if !cfg.LoadBalanced {
		s.findings.Signers = p.countAddresses()
	}
	s.post = p.postReport
	s.reimport.lastSync = map[string]time.Time{}
	if cfg.Pool != "" {
		// Teku needs a second import after it gets new keys (see reimport). A restarted proxy does
		// not know whether that import was still due, so always schedule one.
		s.reimport.schedule()
	}
	if cfg.KeymanagerURL == "" {
		return s, nil
	}
	s.keymanager, err = newKeymanager(cfg)
	if err != nil {
		return nil, err
	}
	s.signer, err = httpURL("signer", cfg.SignerURL)
	return s, err
}

// run reports to the cluster and loads keys until stop is canceled. If the pod is in a shared pool,
// run then waits for other pods to take over its keys, and reports that the pod has left.
func (s *shareReporter) run(stop context.Context) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(stop))
	var group sync.WaitGroup
	group.Go(func() {
		if s.keymanager != nil {
			l := newKeyLoader(s)
			// Check the client before the first report, so that a restarted proxy does not report a
			// working client as down.
			l.round(ctx)
			group.Go(func() { l.run(ctx) })
		}
		for ctx.Err() == nil {
			s.report(ctx)
			sleep.UnlessCalled(ctx, s.reportPause(), s.reportNow)
		}
	})
	select {
	case <-stop.Done():
	case <-s.leaving.c:
	}
	if s.Pool != "" {
		s.awaitTakeover(ctx)
	}
	s.done.set()
	<-stop.Done()
	cancel()
	group.Wait()
	if s.Pool != "" && s.joined.isSet() {
		left := wire.PoolPodReport{State: wire.PoolPodReportStatePodLeft}
		if _, err := s.send(context.WithoutCancel(stop), left); err != nil {
			s.log.Warn("cannot leave pool; the pod will count as silent", "pool", s.Pool, "error", err)
			return
		}
		s.log.Info("left pool", "pool", s.Pool)
	}
}

// maxReportPauseFactor is the longest time between two reports, as a multiple of the usual one.
const maxReportPauseFactor = 3

// reportPause returns the time until the next report. A change in the client triggers a report
// sooner. A stable pod, which is ready and transfers no keys, has no change to report and pauses
// longer. It still reports four times per slot, because the cluster counts a pod as silent after
// one slot without a report.
//
// A client that still has a key beyond its share is not stable. A new leader allows that key only
// after the pod's next report, and a signing request cannot wait for the longer pause.
func (s *shareReporter) reportPause() time.Duration {
	slot := s.slot()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current && s.share.Ready && s.share.Covered && slices.Equal(s.loaded, s.share.Keys) {
		return max(s.every, min(slot/4, maxReportPauseFactor*s.every))
	}
	return s.every
}

// awaitTakeover marks the pod as leaving, and waits up to four epochs until other pods serve its
// keys. It returns earlier if this pod can no longer serve them.
func (s *shareReporter) awaitTakeover(ctx context.Context) {
	s.leaving.set()
	if !s.joined.isSet() {
		return
	}
	limit := 4 * s.epoch()
	s.log.Info("leaving pool; signing until other pods serve the keys, or until a second signal",
		"pool", s.Pool, "limit", limit)
	wake(s.reportNow)
	if !sleep.UnlessCalled(ctx, limit, s.done.c) {
		return
	}
	s.log.Warn("other pods did not take over all keys within four epochs", "pool", s.Pool)
}

func (s *shareReporter) slot() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Duration(s.share.SecondsPerSlot) * time.Second
}

func (s *shareReporter) epoch() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Duration(s.share.SecondsPerSlot*s.share.SlotsPerEpoch) * time.Second
}

// report sends the client's state to the cluster and stores the answer.
func (s *shareReporter) report(ctx context.Context) {
	r := s.nextReport()
	// Do not cancel the request at shutdown. A canceled report could still reach the cluster after
	// the final report that the pod has left, and would put the pod back into its pool.
	answer, err := s.send(context.WithoutCancel(ctx), r)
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
		// A busy leader may have had no time to process the list of keys. Omit the list from the
		// next report, so that the pod does not seem silent.
		s.leaderVersion = s.loadedVersion
		return
	}
	s.leaderVersion = answer.LoadedVersion
	if s.leaderVersion != r.LoadedVersion && r.Loaded == nil && len(s.loaded) > 0 {
		// The leader does not know the loaded keys, as after an election. Send the list at once.
		wake(s.reportNow)
	}
	if !hasShare || answer.ShareVersion == s.share.ShareVersion {
		answer.ShareVersion = s.share.ShareVersion
		answer.Keys = s.share.Keys
	} else {
		slices.Sort(answer.Keys)
		s.log.Info("share changed", "pool", s.Pool, "keys", len(answer.Keys))
		wake(s.loadNow)
	}
	s.share = answer
	if hasShare {
		s.joined.set()
	}
}

func (s *shareReporter) nextReport() wire.PoolPodReport {
	epoch := s.epoch()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.keymanager == nil && time.Since(s.lastRequest) > 2*epoch {
		s.clientFault.set(s.log, errNoPoll)
	}
	r := wire.PoolPodReport{
		State:         wire.PoolPodReportStateClientUp,
		ShareVersion:  s.share.ShareVersion,
		LoadedVersion: s.loadedVersion,
		Client:        s.findings,
		Keystores:     s.keystores.next(),
	}
	switch {
	case s.clientFault.err != nil:
		r.State = wire.PoolPodReportStateClientDown
	case s.leaving.isSet() && s.Pool != "":
		r.State = wire.PoolPodReportStatePodLeaving
	}
	if s.leaderVersion != s.loadedVersion {
		r.Loaded = s.loaded
	}
	return r
}

var errRefused = errors.New("the cluster refuses this pod")

// send adds the pod's pool, node and group to a report, and posts it.
func (s *shareReporter) send(ctx context.Context, report wire.PoolPodReport) (wire.PoolShare, error) {
	report.Pool = s.Pool
	report.Node = s.Node
	report.Group = s.Group
	return s.post(ctx, report)
}

func (p *Proxy) postReport(ctx context.Context, report wire.PoolPodReport) (share wire.PoolShare, err error) {
	ctx, cancel := context.WithTimeout(ctx, p.totalTime)
	defer cancel()
	r, body, err := newPost(ctx, sharePath, report)
	if err != nil {
		return share, err
	}
	a, err := p.ask(ctx, r, body, requestSummary{})
	switch {
	case err != nil:
		return share, fmt.Errorf("no signer answered: %w", err)
	case a.status >= http.StatusInternalServerError || a.status == http.StatusTooManyRequests:
		return share, fmt.Errorf("the cluster is unavailable: %.1000s", parseReason(a.body))
	case a.status != http.StatusOK:
		return share, fmt.Errorf("%w with status %d: %.1000s", errRefused, a.status, parseReason(a.body))
	}
	if json.Unmarshal(a.body, &share) != nil || share.SecondsPerSlot < 1 || share.SlotsPerEpoch < 1 {
		return wire.PoolShare{}, fmt.Errorf("the signer's answer is not a valid pool share: %.100q", a.body)
	}
	return share, nil
}

// setLoaded records the keys that the client has, which must be sorted, and updates loadedVersion.
// An empty list gets the version "", to match what the leader returns for an unknown pod. The
// caller holds the lock.
func (s *shareReporter) setLoaded(keys []string) {
	if slices.Equal(keys, s.loaded) {
		return
	}
	maps.DeleteFunc(s.reimport.lastSync, func(key string, _ time.Time) bool { return !sortedContains(keys, key) })
	s.loaded = keys
	s.loadedVersion = ""
	if len(keys) > 0 {
		sum := sha256.Sum256([]byte(strings.Join(keys, "")))
		s.loadedVersion = hex.EncodeToString(sum[:12])
	}
	wake(s.reportNow)
}

// setClientFault records whether the client works, and triggers a report if that has changed. The
// caller holds the lock.
func (s *shareReporter) setClientFault(err error) {
	if (err == nil) != (s.clientFault.err == nil) {
		wake(s.reportNow)
	}
	s.clientFault.set(s.log, err)
}
