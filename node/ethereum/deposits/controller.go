package deposits

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cenkalti/backoff/v7"
	"github.com/ethereum/go-ethereum/common"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/depositindex"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
	"github.com/keysteward/keysteward/node/sleep"
)

// Session is the leadership session in which the controller runs.
type Session interface {
	// View returns the applied state. It includes all entries logged before the session.
	View() *fsm.View
	// Propose fills in the command's version, session, caller and wall clock time, commits the
	// command and returns its result. Afterwards View includes the change. The error wraps a
	// *fsm.Refusal if the state machine rejected the command. Any other error means that the
	// outcome is unknown or the session has ended.
	Propose(ctx context.Context, cmd *fsmpb.Command) (any, error)
}

// SeedSource decrypts the cluster's seed.
type SeedSource interface {
	// Seed returns a copy of the seed, which the caller clears with Zero. Errors wrap
	// keys.ErrNoSeed or keys.ErrSealed where they apply.
	Seed(ctx context.Context) (*validator.Seed, error)
}

// Controller derives keys and makes deposits. The package comment lists the states of a deposit and
// the invariants. Between iterations, the controller keeps only what a new leader can rebuild, such
// as connections and caches.
type Controller struct {
	cfg     Config
	seeds   SeedSource
	log     *slog.Logger
	metrics *metrics
	clients *chain.Clients
	client  *chain.Client // client serves the current iteration.
	// contractChecked is set once client is known to have the deposit contract.
	contractChecked bool
	index           *depositindex.Index
	historyChecker  chain.HistoryChecker
	// statusReportedAt is when the deposit status was last proposed to the Raft log.
	statusReportedAt time.Time
	failures         int // failures counts consecutive failed iterations.
	// startRanges has the ranges of key indexes that searchStartIndexes still has to search.
	startRanges []indexRange
	head        headWatch
	thirdParty  thirdPartySearch
	seedUse     atomic.Pointer[SeedUse]
	genesis     genesisSearch
	// caughtUp is set if the last iteration ran all its steps, with a complete index and a chain
	// that advances.
	caughtUp bool
	// settled is the chain as the last iteration read it, or nil if that left something to finish.
	settled   *chainView
	idleRetry backoff.ExponentialBackOff
	// importsChecked is the number of the newest final block when checkImports last looked up the
	// deposits of imported keys.
	importsChecked uint64
	// waivedFrom throttles the deposit lookups for imported keys that an operator has cleared for
	// use without a known deposit. checkImports skips those keys until the block with this number
	// is final.
	waivedFrom uint64
	// offersChecked lets checkOffered skip its lookup if nothing has changed. It has two values
	// from the last lookup: the number of the final block, and the number of keys that were waiting
	// for an external payer's deposit.
	offersChecked [2]uint64
	// verdictsAt is the block that was final when recordVerdicts last asked for the results of
	// stake changes.
	verdictsAt uint64
	laterFork  laterFork
	pqSender   pqSender
	// includedLogged prevents repeated "deposit included" log lines. A key is removed when its
	// deposit is final.
	includedLogged map[validator.PublicKey]bool
}

// New returns a controller without connecting. It fails with ErrConfig, or if the metrics cannot be
// registered.
func New(cfg Config, seeds SeedSource) (*Controller, error) {
	cfg, err := cfg.complete()
	if err != nil {
		return nil, err
	}
	m, err := newMetrics(cfg.Metrics)
	if err != nil {
		return nil, err
	}
	c := &Controller{
		cfg: cfg, seeds: seeds, log: cfg.Logger, metrics: m, index: depositindex.New(cfg.Config),
		includedLogged: make(map[validator.PublicKey]bool),
	}
	c.startRanges = startIndexRanges(cfg.StartIndexes)
	if cfg.Configured() {
		if err := cfg.Metrics.Register(c.index); err != nil {
			return nil, fmt.Errorf("register deposit index metrics: %w", err)
		}
	}
	return c, nil
}

// Index returns the deposit index that the controller checks before signing.
func (c *Controller) Index() *depositindex.Index { return c.index }

// Run repeats the control loop until ctx ends, and then returns nil. Failed steps are retried, and
// their errors appear in the deposit status. A controller runs in only one leadership session at a
// time.
func (c *Controller) Run(ctx context.Context, s Session) error {
	defer c.metrics.reset()
	defer c.endPQSending()
	c.thirdParty = thirdPartySearch{}
	c.head = headWatch{}
	c.offersChecked = [2]uint64{}
	c.idleRetry = sleep.Backoff(c.cfg.Poll, maxIdleRetry)
	for ctx.Err() == nil {
		view := s.View()
		started := c.cfg.Now()
		err := c.iterate(ctx, s)
		c.metrics.recordIteration(err, c.cfg.Now().Sub(started))
		c.failures++
		if err == nil {
			c.failures = 0
		}
		if err != nil && ctx.Err() == nil {
			c.log.Debug("deposit pass ended early", "error", err)
		}
		c.waitForWork(ctx, s, view, err)
		if c.cfg.Off {
			c.waitWhileIdle(ctx, s, view)
		} else {
			c.rest(ctx, s, view)
		}
	}
	c.clients = nil
	c.client = nil
	return nil
}

// waitForWork pauses between two iterations, normally for the poll interval. After a successful
// iteration, it returns early if the state has changed since view was taken and there is work to
// do. It always waits at least a tenth of the interval, so that requests that arrive together are
// handled in one iteration.
func (c *Controller) waitForWork(ctx context.Context, s Session, view *fsm.View, failed error) {
	const minPart = 10 // The minimum wait is a tenth of the poll interval.
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Poll)
	defer cancel()
	minWait, stop := context.WithTimeout(ctx, c.cfg.Poll/minPart)
	defer stop()
	<-minWait.Done()
	if failed != nil {
		<-ctx.Done()
		return
	}
	for view.WatchWork().Wait(ctx.Done()) {
		view = s.View()
		if hasWork(view) {
			return
		}
	}
}

// hasWork reports whether there are keys to derive or look up, or deposits to make or track.
func hasWork(view *fsm.View) bool { return hasWorkOnChain(view) || missingKeys(view) > 0 }

func hasWorkOnChain(view *fsm.View) bool {
	hasTransactions := hasAny(view.ToSign()) || hasAny(chain.OpenDeposits(view)) || hasAny(view.OpenStakeChanges())
	hasImports := hasAny(view.KeysWithDepositCheck(fsmpb.DepositCheck_DEPOSIT_CHECK_PENDING))
	return hasTransactions || hasImports || hasAny(view.PlannedPQChanges())
}

// depositIteration is one iteration of the control loop. Its methods are the steps of the loop, and
// its fields are what they have read and found. What outlasts an iteration is in [Controller].
type depositIteration struct {
	*Controller

	session Session
	view    *fsm.View // view is the state as it was before the chain was read.
	chain   chainView
	history chain.History
	// indexed is set if the index includes the head that this iteration has read.
	indexed bool
	reasons []*waiting.Reason // reasons say why deposits wait. The most important one is first.
	// skipSend has the hashes of the transactions that need not be sent in this iteration.
	skipSend map[common.Hash]bool
	blocks   map[common.Hash]chain.Logs
	// forkWait is why deposits with BLS credentials wait. It is valid once forksRead is set.
	forkWait  *waiting.Reason
	forksRead bool
	// accountChecked is set once the steps before the signing of stake changes have passed.
	accountChecked bool
	// pqWait is why post-quantum requests wait, or nil.
	pqWait *waiting.Reason
}

// iterate runs one iteration of the control loop, step by step, until a step returns an error. A
// *waiting.Reason is an expected obstacle, and appears in the deposit status at once. Any other
// error appears there only after failuresToReport iterations have failed in a row.
func (c *Controller) iterate(ctx context.Context, s Session) error {
	it := &depositIteration{
		Controller: c,
		session:    s,
		view:       s.View(),
		skipSend:   make(map[common.Hash]bool),
		blocks:     make(map[common.Hash]chain.Logs),
	}
	if w := it.disabledReason(it.view); w != nil {
		it.addReason(w)
	}
	steps := []func(context.Context) error{it.expireChanges, it.generate}
	if c.cfg.Configured() {
		steps = append(steps, it.steps()...)
	} else if !c.cfg.Off {
		it.addReason(waiting.For(waiting.Unconfigured, "no execution client configured: set --execution-rpc"))
	}
	c.caughtUp = false
	c.settled = nil
	for _, step := range steps {
		err := step(ctx)
		if w := (*waiting.Reason)(nil); errors.As(err, &w) {
			if ctx.Err() != nil {
				return fmt.Errorf("deposit pass interrupted: %w", ctx.Err())
			}
			// A cluster with only imported keys never gets a seed. The missing seed must not hide
			// the reason why the iteration has ended.
			it.reasons = slices.DeleteFunc(it.reasons, func(r *waiting.Reason) bool {
				return r.Code == waiting.SeedMissing
			})
			it.addReason(w)
			break
		}
		if err != nil {
			return it.reportFailure(ctx, err)
		}
	}
	return it.finish(ctx)
}

// finish runs the steps that do not depend on why deposits wait.
func (it *depositIteration) finish(ctx context.Context) error {
	err := it.sendPQRequests(ctx)
	if err != nil {
		return it.reportFailure(ctx, err)
	}
	if err := it.watchGenesis(ctx); err != nil && (ctx.Err() != nil || it.addIfReason(err) != nil) {
		return it.reportFailure(ctx, err)
	}
	it.reportThirdParty()
	it.reportAdoptedKeys()
	it.reportIzar()
	if it.client != nil {
		it.clients.SwitchClient(it.reasons...)
	}
	return it.reportStatus(ctx)
}

// steps returns the steps of the control loop that need an execution client.
//
// After a restore from a backup, fewer steps run until an operator confirms the restore. The backup
// lacks the cluster's latest actions, so an unexpected transaction on the chain may be the
// cluster's own. Therefore no deposit is planned, declared lost or attributed to a third party.
// Deposits that are already signed are still sent, because the funding account's next nonce can be
// determined only after they are final. They are replaced with higher fees only after an operator
// has run "keysteward restore confirm".
func (it *depositIteration) steps() []func(context.Context) error {
	if it.view.RestoreOpen() {
		return []func(context.Context) error{
			it.readChain, it.watch, it.watchChanges, it.replaceStuck, it.send, it.openAccount,
			it.recoverNonces, it.readEvents,
			it.searchSeed, it.watchOffers, it.recordFinal, it.reportUnconfirmed,
		}
	}
	return []func(context.Context) error{
		it.readChain, it.watch, it.watchChanges, it.replaceStuck, it.send, it.openAccount,
		it.recoverNonces, it.handleForeignNonces,
		it.stopAtUnknownFork, it.noteAccountChecked, it.signChanges, it.recordVerdicts,
		it.readEvents, it.searchSeed, it.searchStartIndexes, it.retireForeign, it.findThirdParty,
		it.checkImports, it.watchOffers, it.recordFinal, it.sign, it.send, it.noteCaughtUp,
	}
}

// failuresToReport is how many iterations must fail in a row before the deposit status shows the
// error. One or two failures are normal when a leadership session ends or proposals conflict.
const failuresToReport = 3

// reportFailure handles an unexpected error that ends an iteration. It records the error in the
// deposit status once failuresToReport iterations have failed in a row.
func (it *depositIteration) reportFailure(ctx context.Context, err error) error {
	if ctx.Err() != nil || it.failures < failuresToReport-1 {
		return err
	}
	w := waiting.For(waiting.Failing, "deposits fail repeatedly: %v", err)
	it.reasons = append([]*waiting.Reason{w}, it.reasons...)
	return errors.Join(err, it.reportStatus(ctx))
}

// addReason records a reason why deposits wait. The iteration continues.
func (it *depositIteration) addReason(w *waiting.Reason) { it.reasons = append(it.reasons, w) }

// addIfReason calls addReason and returns nil if err is a *waiting.Reason. It returns any other
// error unchanged.
func (it *depositIteration) addIfReason(err error) error {
	if w := (*waiting.Reason)(nil); errors.As(err, &w) {
		it.addReason(w)
		return nil
	}
	return err
}
