package deposits

import (
	"context"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// detailInterval is the minimum time between status updates in which only details have changed. The amounts and block
// numbers in the status text change all the time.
const detailInterval = 30 * time.Second

// report updates the deposit status in the replicated state if it has changed. The status shows the funding account's funds,
// and the most important reason why deposits are waiting.
func (p *pass) report(ctx context.Context) error {
	if w := p.stopped(p.session.View()); w != nil {
		// Deposits stay stopped until an operator resumes them, so this reason takes priority over all others.
		p.reasons = append([]*waiting.Reason{w}, p.reasons...)
	}
	var now waiting.Reason
	if len(p.reasons) > 0 {
		now = *p.reasons[0]
	}
	funds, err := p.countFunds()
	if err != nil {
		return err
	}
	old := p.session.View().DepositStatus()
	since := p.cfg.Now().Sub(p.reported)
	sameCode := old.GetCode() == string(now.Code)
	if sameCode && (old.GetDetail() == now.Detail || since < detailInterval) && !fundsChanged(old.GetFunds(), funds, since) {
		return nil
	}
	if err := p.setStatus(ctx, now, funds); err != nil {
		return err
	}
	if !sameCode && now.Code != "" {
		p.log.Warn("deposits wait", "code", now.Code, "reason", now.Detail)
	} else if !sameCode {
		p.log.Info("deposits continue", "after", old.GetCode())
	}
	return nil
}

func (p *pass) setStatus(ctx context.Context, w waiting.Reason, funds *fsmpb.Funds) error {
	_, err := p.session.Propose(ctx, fsmpb.NewCommand(&fsmpb.SetDepositStatus{Code: string(w.Code), Detail: w.Detail, Funds: funds}))
	if err != nil {
		return fmt.Errorf("record deposit status %q: %w", w.Code, err)
	}
	p.reported = p.cfg.Now()
	return nil
}

// stopped returns why deposits need an operator to resume them, nil if they do not.
func (p *pass) stopped(view *fsm.View) *waiting.Reason {
	if !p.cfg.Configured() {
		return nil
	}
	if stop := view.StopOf(p.account(view)); stop != nil {
		return waiting.For(waiting.Stopped, "%s", stop.GetReason())
	}
	return nil
}
