package fsm

import (
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// accountUse is the ledger's record of a funding account that another party has used.
type accountUse struct {
	stopped bool
	seen    uint64 // known nonces when deposits stopped
	resumed uint64 // nonces below it may be given up
	skipped uint64 // skipped nonces
}

func (l *ledger) use(chainID uint64, address []byte) *accountUse {
	name := string(accountKey(chainID, address))
	if l.accounts[name] == nil {
		l.accounts[name] = &accountUse{}
	}
	return l.accounts[name]
}

func (p *accountUse) stop(nonce uint64) {
	if !p.stopped || nonce > p.seen {
		p.stopped = true
		p.seen = nonce
	}
}

// account updates the ledger for commands about funding accounts and fees.
func (l *ledger) account(t rapid.TB, c *fsmpb.Command, before *stateCopy) {
	t.Helper()
	switch {
	case c.GetStopAccount() != nil:
		s := c.GetStopAccount()
		l.use(s.GetChainId(), s.GetAccount()).stop(s.GetStop().GetNonce())
	case c.GetResumeDeposits() != nil:
		r := c.GetResumeDeposits()
		if p := l.use(r.GetChainId(), r.GetAccount()); p.stopped {
			require.LessOrEqual(t, p.seen, r.GetNonce(), "resumed in spite of what the operator did not see")
			p.stopped = false
			p.resumed = max(p.resumed, p.seen)
		}
	case c.GetAdvanceNonce() != nil:
		a := c.GetAdvanceNonce()
		p := l.use(a.GetChainId(), a.GetAccount())
		require.False(t, p.stopped, "advanced while stopped")
		require.LessOrEqual(t, a.GetTo(), p.resumed, "advanced further than an operator knew")
		require.Equal(t, a.GetFrom(),
			before.accounts[string(accountKey(a.GetChainId(), a.GetAccount()))].GetNextNonce())
		p.skipped += a.GetTo() - a.GetFrom()
	case c.GetReplaceDeposit() != nil:
		r := c.GetReplaceDeposit()
		p := l.deposits[string(r.GetPubkey())]
		require.Equal(t, p.nonce, r.GetAttempt().GetNonce(), "replaced at another nonce: two stakes for one key")
		require.Contains(t, []fsmpb.DepositState{
			fsmpb.DepositState_DEPOSIT_STATE_SIGNED, fsmpb.DepositState_DEPOSIT_STATE_SENT,
		}, p.state)
		p.hashes[string(r.GetAttempt().GetTxHash())] = true
	}
}

// checkStops checks that an account is stopped from its use by another party until an operator
// resumes deposits.
func (l *ledger) checkStops(t rapid.TB, after *stateCopy) {
	t.Helper()
	for name, a := range after.accounts {
		p := l.accounts[name]
		require.Equal(t, p != nil && p.stopped, a.GetStop() != nil)
	}
}

// observe defines the allowed state transitions of a deposit.
func (l *ledger) observe(o *fsmpb.Observation, before *stateCopy) {
	p := l.deposits[string(o.GetPubkey())]
	if o.GetKind() == fsmpb.Observation_KIND_FOREIGN {
		planned := p == nil && before.deposits[string(o.GetPubkey())] != nil
		plannedAgain := p != nil && p.state == fsmpb.DepositState_DEPOSIT_STATE_PLANNED
		if planned || plannedAgain {
			l.end(string(o.GetPubkey()), RetiredForeign)
		}
		return
	}
	if p == nil {
		return
	}
	ours := p.hashes[string(o.GetTxHash())]
	block := string(o.GetBlockHash())
	pending := p.state == fsmpb.DepositState_DEPOSIT_STATE_SIGNED || p.state == fsmpb.DepositState_DEPOSIT_STATE_SENT
	mined := p.state == fsmpb.DepositState_DEPOSIT_STATE_MINED
	switch {
	case o.GetKind() == fsmpb.Observation_KIND_SENT && pending && ours:
		p.state = fsmpb.DepositState_DEPOSIT_STATE_SENT
	case o.GetKind() == fsmpb.Observation_KIND_MINED && (pending || mined) && ours && block != "":
		p.state = fsmpb.DepositState_DEPOSIT_STATE_MINED
		p.block = block
	case o.GetKind() == fsmpb.Observation_KIND_UNMINED && mined && block == p.block:
		p.state = fsmpb.DepositState_DEPOSIT_STATE_SENT
		p.block = ""
	case o.GetKind() == fsmpb.Observation_KIND_FINAL && mined && block == p.block:
		p.state = fsmpb.DepositState_DEPOSIT_STATE_FINAL
	case o.GetKind() == fsmpb.Observation_KIND_LOST && pending && ours:
		p.losses += len(p.hashes)
		p.rounds++
		p.state = fsmpb.DepositState_DEPOSIT_STATE_PLANNED
		p.hashes = nil
		if o.GetForeignTransaction() {
			p.account.stop(p.nonce + 1)
		}
	}
}

func checkCounts(t rapid.TB, after *stateCopy) {
	t.Helper()
	keys := make([]uint64, 7)
	deposits := make([]uint64, 6)
	for _, k := range after.keys {
		keys[k.GetState()]++
	}
	for _, d := range after.deposits {
		deposits[d.GetState()]++
	}
	require.Equal(t, keys, after.meta.GetKeyCounts())
	require.Equal(t, deposits, after.meta.GetDepositCounts())
}
