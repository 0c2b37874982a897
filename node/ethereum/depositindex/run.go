package depositindex

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// progressInterval is the minimum time between log lines about progress.
	progressInterval = 10 * time.Second
	// With Config.IdlePoll, the backoff after a failed update grows from firstIdleRetry to
	// maxIdleRetry.
	firstIdleRetry = 30 * time.Second
	maxIdleRetry   = 2 * time.Minute
	// catchUpTimeout is how long [Index.Missing] waits for an update.
	catchUpTimeout = 3 * time.Second
)

// Run updates the index until ctx ends, and then returns nil. It runs on leaders and followers. If
// no execution client is configured, it returns at once.
//
// The function view returns the node's applied state. Run indexes a chain only if it has the
// genesis block and the finalized blocks that this state records.
func (x *Index) Run(ctx context.Context, view func() *fsm.View) error {
	if !x.cfg.Configured() {
		return nil
	}
	u := &updater{indexer: x, view: view, log: x.log}
	defer x.followed.Store(nil)
	retry := sleep.Backoff(firstIdleRetry, maxIdleRetry)
	var waiter chan<- struct{}
	for ctx.Err() == nil {
		complete, err := u.update(ctx)
		u.logProgress(ctx, complete, err)
		if waiter != nil {
			close(waiter)
			waiter = nil
		}
		switch {
		case err == nil && !complete:
		case x.cfg.IdlePoll == 0:
			_ = sleep.For(ctx, x.cfg.Poll)
		case err != nil:
			waiter = x.idle(ctx, retry.NextBackOff())
		default:
			retry.Reset()
			waiter = x.idle(ctx, x.cfg.IdlePoll)
		}
	}
	return nil
}

// idle pauses Run. If catchUp ends the pause, idle returns the channel to close after the next
// update.
func (x *Index) idle(ctx context.Context, pause time.Duration) (waiter chan<- struct{}) {
	select {
	case waiter = <-x.wake:
	case <-time.After(pause):
	case <-ctx.Done():
	}
	return waiter
}

// catchUp makes an idle Run update the index now, and waits a short time for that.
func (x *Index) catchUp(ctx context.Context) {
	updated := make(chan struct{})
	select {
	case x.wake <- updated:
		sleep.UnlessCalled(ctx, catchUpTimeout, updated)
	default: // Run is not idle.
	}
}

// updater is the loop of Run. It selects its execution client independently of the deposit
// controller.
type updater struct {
	indexer        *Index
	view           func() *fsm.View
	log            *slog.Logger
	endpoints      *chain.Clients
	historyChecker chain.HistoryChecker
	following      following

	loggedAt   time.Time
	loggedCode waiting.Code
	complete   bool
}

// requestsPerUpdate limits the requests for deposit logs in one update. The next update reads the
// chain's status again before it continues.
const requestsPerUpdate = 10

func (u *updater) update(ctx context.Context) (complete bool, err error) {
	x := u.indexer
	if head := u.follow(ctx); head != nil {
		x.followed.Store(head)
		return true, nil
	}
	var c *chain.Client
	var status chain.Status
	defer func() {
		x.recordResult(status, err)
		u.following = following{}
		if !complete || err != nil {
			status.Head = nil
		} else if x.cfg.IdlePoll == 0 { // Otherwise updates are so rare that each checks the chain.
			u.following = following{client: c, head: status.Head.Hash}
		}
		x.followed.Store(status.Head)
		if w := (*waiting.Reason)(nil); errors.As(err, &w) && u.endpoints != nil {
			u.endpoints.SwitchClient(w)
		}
	}()
	c, err = u.connect(ctx)
	if err != nil {
		return false, err
	}
	status, err = c.ReadStatus(ctx, x.cfg.Network, x.cfg.Confirmations, nil, nil)
	if err != nil {
		return false, err
	}
	history, err := u.historyChecker.Check(ctx, c, x.cfg.Network, u.view(), status)
	if err != nil {
		return false, err
	}
	return x.ReadTo(ctx, c, status, history, requestsPerUpdate)
}

// connect selects an execution client. It does not log the choice, because the deposit controller
// on the leader already does.
func (u *updater) connect(ctx context.Context) (*chain.Client, error) {
	cfg := u.indexer.cfg
	if u.endpoints == nil {
		var err error
		u.endpoints, err = chain.NewClients(cfg.Services, cfg.RPC, slog.New(slog.DiscardHandler), cfg.Now, nil)
		if err != nil {
			return nil, err
		}
	}
	return u.endpoints.Choose(ctx, cfg.Network.DepositContract)
}

// logProgress logs the progress, and when indexing fails or completes.
func (u *updater) logProgress(ctx context.Context, complete bool, err error) {
	now := u.indexer.cfg.Now()
	x := u.indexer
	code := waiting.Code("")
	if w := (*waiting.Reason)(nil); errors.As(err, &w) {
		code = w.Code
	}
	s := x.Status()
	first := max(x.cfg.StartBlock, x.cfg.Network.DepositContractBlock, x.Anchor())
	progressDue := !complete && now.Sub(u.loggedAt) >= progressInterval
	switch {
	case ctx.Err() != nil:
		return
	case err != nil && (code != u.loggedCode || progressDue):
		u.log.Warn("deposit indexing failed",
			"code", code, "reason", err, "next_block", s.NextBlock, "head", s.Head, "events", s.Events)
	case err == nil && complete && (!u.complete || u.loggedCode != ""):
		u.log.Info("deposit index up to date", "head", s.Head, "events", s.Events)
	case err == nil && progressDue:
		u.log.Info("indexing deposits", "next_block", s.NextBlock, "head", s.Head, "events", s.Events,
			"done", percent(s.NextBlock-min(first, s.NextBlock), s.Head+1-min(first, s.Head)))
	default:
		u.complete = u.complete && err == nil
		u.loggedCode = code
		return
	}
	u.loggedAt = now
	u.loggedCode = code
	u.complete = complete
}

func percent(part, all uint64) string {
	if all == 0 {
		return "100 %"
	}
	return fmt.Sprintf("%d %%", min(100, 100*part/all))
}
