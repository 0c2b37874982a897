package fsm

import "github.com/keysteward/keysteward/fsm/fsmpb"

const frontRunLevel = 5

// FrontRun begins the detail of a retirement, and the reason of an account's stop, after a valid
// deposit with other withdrawal credentials was included before the cluster's own.
const FrontRun = "front-run: "

// RetireFrontRun returns the command that retires such a key. Older feature levels have no reason
// for it, so there it counts as an operator's.
func (v *View) RetireFrontRun(pubkey []byte, detail string) *fsmpb.Command {
	c := &fsmpb.RetireKeys{Pubkeys: [][]byte{pubkey}, Reason: RetiredForeign, Detail: FrontRun + detail}
	if v.Meta().GetFeatureLevel() < frontRunLevel {
		c.Reason, c.Force = RetiredOperator, true
	}
	return &fsmpb.Command{Body: &fsmpb.Command_RetireKeys{RetireKeys: c}}
}

// stopAfterFrontRun stops the account that paid. The other party had the key's secret before any
// pod, so it probably has the seed, and would take the deposit of each key that replaces this one.
func (w *entryTxn) stopAfterFrontRun(pubkey []byte, reason string) {
	d := w.deposit(pubkey)
	if a := w.account(d.GetChainId(), d.GetAccount()); a != nil && w.key(pubkey).GetState() != fsmpb.KeyState_KEY_STATE_RETIRED {
		w.recordStop(a, reason, a.GetNextNonce())
	}
}
