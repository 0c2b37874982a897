package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// stoppers has every way to stop the account of [readyToStop]. Each key is a text that the stop's
// reason must contain.
var stoppers = map[string]func(r *replica, keys [][]byte){
	"somebody else": func(r *replica, _ [][]byte) { r.ok(stopAt(r.account().GetNextNonce() + 1)) },
	ForkStop: func(r *replica, _ [][]byte) {
		r.ok(&fsmpb.StopAccount{ChainId: 1, Account: testAccount(1).GetAddress(), UnknownFork: "Heze"})
	},
	FrontRun: func(r *replica, keys [][]byte) {
		r.ok(r.View().RetireFrontRun(keys[0], strings.Repeat("long ", 300)).GetRetireKeys())
	},
	"nonce taken": func(r *replica, keys [][]byte) {
		o := r.observation(lost, keys[1])
		o.ForeignTransaction = true
		o.Reason = "nonce taken"
		r.ok(&fsmpb.ObserveDeposits{Observations: []*fsmpb.Observation{o}})
	},
	"no receipt": func(r *replica, _ [][]byte) {
		r.ok(&fsmpb.FinishStakeChange{
			Id:     "t",
			From:   fsmpb.StakeChange_STATE_PENDING,
			To:     fsmpb.StakeChange_STATE_UNKNOWN,
			Reason: "no receipt",
		})
	},
	UnexplainedStop: func(r *replica, _ [][]byte) { r.recoverWith(1, false) },
	HeldStop:        func(r *replica, _ [][]byte) { r.recoverWith(0, true) },
}

func (r *replica) recoverWith(skippedNonces uint64, hold bool) {
	r.restoreBackup(hexName(orderKey(r.index)), snapshot(r.t, r.View()), MaxStagePart)
	r.ok(&fsmpb.BeginSession{NodeId: "n1"})
	r.ok(&fsmpb.SettleAccount{
		ChainId:   1,
		Account:   testAccount(1).GetAddress(),
		NextNonce: r.account().GetNextNonce() + skippedNonces,
	})
	r.ok(search(0, r.View().Meta().GetNextIndex()+100, true))
	r.ok(&fsmpb.ConfirmRestore{Number: r.View().Meta().GetRestore().GetNumber(), Proof: proof(), HoldDeposits: hold})
}

// readyToStop returns a replica with a final deposit, a pending one, and a pending top-up.
func readyToStop(t *testing.T) (*replica, [][]byte) {
	t.Helper()
	r, keys := planned(t, 2)
	r.sign(keys...)
	r.observe(mined, keys[0])
	r.observe(final, keys[0])
	r.ok(topUp("t", keys[0], 1e9))
	r.ok(&fsmpb.SignStakeChange{
		Id:      "t",
		Attempt: &fsmpb.Attempt{Nonce: r.account().GetNextNonce(), TxHash: hash32(9), Raw: []byte{1}},
	})
	return r, keys
}

func TestDepositStopKeepsEveryPairOfReasons(t *testing.T) {
	t.Parallel()
	for earlier, stop := range stoppers {
		for further, stopAgain := range stoppers {
			if earlier == further {
				continue
			}
			t.Run(earlier+", then "+further, func(t *testing.T) {
				t.Parallel()
				r, keys := readyToStop(t)
				stop(r, keys)
				stopAgain(r, keys)
				reason := r.View().StopOf(r.account()).GetReason()
				require.Equal(t, 1, strings.Count(reason, earlier), reason)
				require.Equal(t, 1, strings.Count(reason, further), reason)
				require.Equal(t, strings.Contains(reason, FrontRun), StopKindOf(reason) == StoppedByFrontRun)
			})
		}
	}
}

func TestDepositStopKeepsEachKindOfReason(t *testing.T) {
	t.Parallel()
	for format, kept := range map[string]int{
		"another program: nonce %d":        1,
		"another transaction has nonce %d": maxReasonsOfKind,
	} {
		r := newReplica(t)
		stoppers[ForkStop](r, nil)
		since := r.account().GetStop().GetSinceWallMs()
		for nonce := uint64(10); nonce <= 50; nonce++ {
			r.wall++
			c := stopAt(nonce)
			c.Stop.Reason = fmt.Sprintf(format, nonce)
			r.ok(c)
		}
		stop := r.account().GetStop()
		require.Regexp(t, "^"+ForkStop+".*nonce 50$", stop.GetReason())
		require.Equal(t, kept, strings.Count(stop.GetReason(), "another"))
		require.Equal(t, since, stop.GetSinceWallMs())
	}
}
