package operation

import (
	"errors"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
)

func (s *Service) getRestore(c *httpserver.Call) (httpserver.Answer, error) {
	r := restoreOf(c.View)
	if check := s.cfg.CheckRestored; check != nil && r.Open {
		if err := check(c.View, time.Now()); err != nil {
			r.Missing = append(r.Missing, wire.RestoreMissing{Code: "liveness", Detail: err.Error(), KeysActive: errors.Is(err, beacon.ErrActive)})
		}
	}
	return httpserver.OK(r), nil
}

// confirmRestore handles the operator's confirmation of a restore. The restored keys cannot leave quarantine before this
// confirmation.
func (s *Service) confirmRestore(c *httpserver.Call, body wire.RestoreWord) (httpserver.Answer, error) {
	if !body.ValidatorsStopped {
		return httpserver.Answer{}, problem.BadField("validatorsStopped",
			"must be true: it confirms that validators with this cluster's keys run only in the pods that /v1/allocations lists for them")
	}
	if body.Number < 1 {
		return httpserver.Answer{}, problem.BadField("number", "expected the number from /v1/restore")
	}
	detail := "validators run only in the pods that hold keys"
	if body.WithoutChainCheck {
		detail += "; not checked on the chain"
	} else if check := s.cfg.CheckRestored; check != nil && c.Node().View().RestoreOpen() {
		if err := check(c.Node().View(), time.Now()); err != nil {
			return httpserver.Answer{}, problem.New(problem.RestoreIncomplete, "%v", err)
		}
	}
	return c.Change(&fsmpb.Command{Body: &fsmpb.Command_ConfirmRestore{ConfirmRestore: &fsmpb.ConfirmRestore{
		Number: uint64(body.Number), NoDeposits: body.NoDeposits,
		Proof:  &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR, By: c.Caller.Name, Detail: detail},
		WaitMs: uint64(s.restAfterProof.Milliseconds()), //nolint:gosec // not negative
	}}})
}

func restoreOf(view *fsm.View) wire.Restore {
	r := view.Meta().GetRestore()
	w := wire.Restore{
		Number: httpserver.Int(r.GetNumber()), Open: r.GetOpen(),
		BackupMade: httpserver.Time(r.GetMadeWallMs()), BackupIndex: httpserver.Int(r.GetIndex()), By: r.GetBy(),
		At:          httpserver.Time(r.GetWallMs()),
		ConfirmedBy: r.GetConfirmedBy(), ConfirmedAt: httpserver.Time(r.GetConfirmedWallMs()),
		ReplacedCluster: r.GetReplacedCluster(), ReplacedIndex: httpserver.Int(r.GetReplacedIndex()),
		Missing: []wire.RestoreMissing{},
	}
	for _, m := range view.RestoreMissing() {
		w.Missing = append(w.Missing, wire.RestoreMissing{Code: m.Code, Detail: missingText(m)})
	}
	if r == nil {
		return w
	}
	for t := range view.Tokens("") {
		if t.GetSuspended() {
			w.SuspendedTokens++
		}
	}
	for k := range view.QuarantinedWithoutPod() {
		switch {
		case k.GetRestored():
			w.RestingKeys++
		case k.GetAdopted() != nil && fsm.IsQuarantinedSinceImport(k):
			w.AdoptedKeys++
		}
	}
	return w
}

func missingText(m fsm.Missing) string {
	if m.Code == fsm.MissingAccount {
		return fmt.Sprintf("the next nonce of account %s on chain %d is unknown until all its transactions are finalized",
			httpserver.Hex(m.Account.GetAddress()), m.Account.GetChainId())
	}
	return fmt.Sprintf("the chain is being searched for deposits of the seed's keys: the next index is %d", m.NextIndex)
}
