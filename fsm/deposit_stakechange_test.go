package fsm

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func topUp(id string, key []byte, gwei uint64) *fsmpb.PlanStakeChange {
	return &fsmpb.PlanStakeChange{
		Id: id, Operation: &fsmpb.StakeOperation{Kind: fsmpb.StakeOperation_KIND_TOP_UP, Pubkey: key, AmountGwei: gwei},
		ChainId: 1, Account: testAccount(1).GetAddress(), Credentials: hash32(1),
	}
}

// The chain executes one transaction per nonce. So a stake change that never gets a second nonce is
// never paid twice.
func TestStakeChangeHasOneNonceInAnyHistory(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) { anyStakeChanges(t) })
}

func anyStakeChanges(t *rapid.T) *replica {
	r := newReplica(t)
	keys := r.unused(2)
	address := testAccount(1).GetAddress()
	backups := [][]byte{snapshot(t, r.View())}
	nonces := map[string]uint64{}
	for step := range 25 {
		id := rapid.SampledFrom([]string{"a", "b"}).Draw(t, "id")
		s := r.View().StakeChange(id)
		next := r.View().Account(1, address).GetNextNonce()
		attempt := signed(next, keys[0]).GetAttempt()
		if n := len(s.GetAttempts()); n > 0 && rapid.Bool().Draw(t, "its nonce") {
			attempt = s.GetAttempts()[n-1]
		}
		switch rapid.SampledFrom([]string{"plan", "sign", "sign", "finish", "backup", "restore"}).Draw(t, "step") {
		case "plan":
			r.do(topUp(id, rapid.SampledFrom(keys).Draw(t, "key"), 1))
		case "sign":
			if r.do(&fsmpb.SignStakeChange{Id: id, Attempt: replacement(attempt)}).Refusal == nil {
				first, again := nonces[id]
				require.True(t, !again || first == attempt.GetNonce(), "%s has the nonces %d and %d",
					id, first, attempt.GetNonce())
				nonces[id] = attempt.GetNonce()
			}
		case "finish":
			r.do(&fsmpb.FinishStakeChange{
				Id:     id,
				From:   s.GetState(),
				To:     fsmpb.StakeChange_State(rapid.Int32Range(1, 5).Draw(t, "to")),
				Reason: "r",
				TxHash: rapid.SampledFrom([][]byte{nil, attempt.GetTxHash()}).Draw(t, "hash"),
			})
			r.ok(&fsmpb.ResumeDeposits{ChainId: 1, Account: address, Nonce: next})
		case "backup":
			backups = append(backups, snapshot(t, r.View()))
		case "restore":
			r.restoreBackup(fmt.Sprint("r", step), rapid.SampledFrom(backups).Draw(t, "backup"), 1<<20)
			r.ok(&fsmpb.BeginSession{NodeId: "n1"})
			r.settled(next)
			r.ok(&fsmpb.ConfirmRestore{Number: r.View().Meta().GetRestore().GetNumber(), Proof: proof()})
		}
		require.NoError(t, r.View().Check())
	}
	return r
}

func TestInvalidStakeChangeIsRefused(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := r.unused(1)[0]
	nothing := topUp("a", key, 0)
	nothing.Operation.Kind = fsmpb.StakeOperation_KIND_WITHDRAWAL
	r.refused(Invalid, nothing)
	r.refused(NotFound, topUp("a", pubkey(9), 1))
	r.ok(topUp("a", key, 1))
	r.refused(Exists, topUp("a", key, 2))
	r.refused(InUse, topUp("b", key, 1))
	r.refused(StaleNonce, &fsmpb.SignStakeChange{Id: "a", Attempt: signed(0, key).GetAttempt()})
	r.ok(&fsmpb.SignStakeChange{Id: "a", Attempt: signed(6, key).GetAttempt()})
	r.refused(WrongState, &fsmpb.FinishStakeChange{
		Id:   "a",
		From: fsmpb.StakeChange_STATE_PLANNED,
		To:   fsmpb.StakeChange_STATE_FAILED,
	})
	r.refused(Invalid, &fsmpb.FinishStakeChange{
		Id:   "a",
		From: fsmpb.StakeChange_STATE_PENDING,
		To:   fsmpb.StakeChange_STATE_FAILED,
	})
}

func TestStakeChangeVerdictsAndFrontRunsNeedLevel5(t *testing.T) {
	t.Parallel()
	for _, level := range []uint32{4, 5} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			t.Parallel()
			r := &replica{StateMachine: New(), t: t, term: 1}
			r.ok(&fsmpb.BeginSession{NodeId: "n1", NewClusterId: "c"})
			r.ok(&fsmpb.RaiseFeatureLevel{Level: level})
			r.ok(&fsmpb.InstallKeyring{Sealed: []byte("keyring")})
			r.ok(&fsmpb.InstallSeed{Sealed: ciphertextUnder(1, "sealed"), Fingerprint: "f"})
			r.ok(&fsmpb.OpenAccount{Account: testAccount(1)})
			key := r.unused(1)[0]
			plan := topUp("a", key, 1)
			attempt := signed(6, key).GetAttempt()
			plan.Earlier = &fsmpb.PendingWithdrawals{Gwei: 1}
			r.ok(plan)
			r.ok(&fsmpb.SignStakeChange{Id: "a", Attempt: attempt})
			r.ok(&fsmpb.FinishStakeChange{
				Id:      "a",
				From:    fsmpb.StakeChange_STATE_PENDING,
				To:      fsmpb.StakeChange_STATE_FINAL,
				TxHash:  attempt.GetTxHash(),
				Verdict: fsmpb.Verdict_VERDICT_AWAITED,
			})
			verdict := &fsmpb.FinishStakeChange{
				Id:      "a",
				From:    fsmpb.StakeChange_STATE_FINAL,
				Verdict: fsmpb.Verdict_VERDICT_ACCEPTED,
			}
			frontRun := &fsmpb.RetireKeys{Pubkeys: [][]byte{key}, Reason: RetiredForeign, Detail: FrontRun}
			require.Equal(t, level == 5, r.View().StakeChange("a").GetEarlier() != nil)
			if level == 5 {
				r.ok(verdict)
				r.ok(frontRun)
			} else {
				r.refused(Invalid, frontRun)
			}
			verdict.Verdict = fsmpb.Verdict_VERDICT_IGNORED
			r.refused(WrongState, verdict)
			require.Equal(t, level == 5, r.View().Account(1, testAccount(1).GetAddress()).GetStop() != nil)
		})
	}
}
