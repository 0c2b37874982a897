package deposits

import (
	"context"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// detailInterval is the minimum time between status updates in which only details have changed. The
// amounts and block numbers in the status text change all the time.
const detailInterval = 30 * time.Second

// reportStatus updates the deposit status in the replicated state if it has changed. The status
// shows the funding account's funds, and the most important reason why deposits are waiting.
func (it *depositIteration) reportStatus(ctx context.Context) error {
	if w := it.stoppedReason(it.session.View()); w != nil {
		// Deposits stay stopped until an operator resumes them, so this reason takes priority over
		// all others.
		it.reasons = append([]*waiting.Reason{w}, it.reasons...)
	}
	var now waiting.Reason
	if len(it.reasons) > 0 {
		now = *it.reasons[0]
	}
	now = it.withPQWait(now)
	funds, err := it.countFunds()
	if err != nil {
		return err
	}
	old := it.session.View().DepositStatus()
	since := it.cfg.Now().Sub(it.statusReportedAt)
	sameCode := old.GetCode() == string(now.Code)
	detailIsDue := old.GetDetail() != now.Detail && since >= detailInterval
	if sameCode && !detailIsDue && !fundsChanged(old.GetFunds(), funds, since) {
		isHeldBack := old.GetDetail() != now.Detail || fundsChanged(old.GetFunds(), funds, detailInterval)
		it.noteSettled(!isHeldBack)
		return nil
	}
	if err := it.setStatus(ctx, now, funds); err != nil {
		return err
	}
	it.noteSettled(true)
	if !sameCode && now.Code != "" {
		it.log.Warn("deposits wait", "code", now.Code, "reason", now.Detail)
	} else if !sameCode {
		it.log.Info("deposits continue", "after", old.GetCode())
	}
	return nil
}

func (it *depositIteration) setStatus(ctx context.Context, w waiting.Reason, funds *fsmpb.Funds) error {
	_, err := it.session.Propose(ctx,
		fsmpb.NewCommand(&fsmpb.SetDepositStatus{Code: string(w.Code), Detail: w.Detail, Funds: funds}))
	if err != nil {
		return fmt.Errorf("record deposit status %q: %w", w.Code, err)
	}
	it.statusReportedAt = it.cfg.Now()
	return nil
}

// stoppedReason returns why deposits need an operator to resume them, nil if they do not.
func (it *depositIteration) stoppedReason(view *fsm.View) *waiting.Reason {
	if !it.cfg.Configured() {
		return nil
	}
	if stop := view.StopOf(it.account(view)); stop != nil {
		return waiting.For(waiting.Stopped, "%s", stop.GetReason())
	}
	return nil
}
