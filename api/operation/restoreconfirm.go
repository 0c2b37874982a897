package operation

import (
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// confirmRestore handles the operator's confirmation of a restore. The restored keys cannot leave
// quarantine before this confirmation.
func (s *Service) confirmRestore(c *httpserver.Call, body wire.RestoreWord) (httpserver.Answer, error) {
	if !body.ValidatorsStopped {
		return httpserver.Answer{}, problem.BadField("validatorsStopped",
			"must be true, to confirm that this cluster's keys run only in the pods "+
				"that /v1/allocations lists for them")
	}
	if body.Number < 1 {
		return httpserver.Answer{}, problem.BadField("number", "expected the restore number from /v1/restore")
	}
	if body.KeepFeeRecipients && body.RevertFeeRecipients {
		return httpserver.Answer{}, problem.BadField("revertFeeRecipients", "cannot be combined with keepFeeRecipients")
	}
	if err := CheckFeeRecipients(c.Node().View(), body); err != nil {
		return httpserver.Answer{}, err
	}
	confirmation := &fsmpb.ConfirmRestore{
		Number:            uint64(body.Number),
		NoDeposits:        body.NoDeposits,
		HoldDeposits:      true, // A new cluster cannot see what was ordered or imported after the backup.
		KeepFeeRecipients: body.KeepFeeRecipients,
		WaitMs:            uint64(s.quarantineAfterProof.Milliseconds()), //nolint:gosec // not negative
	}
	cmd := fsmpb.NewCommand(confirmation)
	if !c.Node().View().MayReplace() {
		// The attempt to confirm shows that this restore is no rehearsal, so stuck transactions may
		// now be replaced. This applies even if the confirmation is refused below, because a stuck
		// transaction may be what blocks the confirmation.
		allow := &fsmpb.AllowReplacements{Number: uint64(body.Number)}
		if _, err := c.Propose(fsmpb.NewCommand(allow)); err != nil {
			return httpserver.Answer{}, err
		}
	}
	detail := "validators run only in the pods that hold keys"
	if body.RevertFeeRecipients {
		detail += "; the backup's fee recipients apply"
	}
	if body.WithoutChainCheck {
		detail += "; not checked on the chain"
	} else if check := s.cfg.CheckRestored; check != nil && c.Node().View().RestoreOpen() {
		var err error
		confirmation.QuietEpoch, err = check(c.Node().View(), time.Now())
		if err != nil {
			return httpserver.Answer{}, problem.New(problem.RestoreIncomplete, "%v", err)
		}
	}
	if c.Node().View().IsAfterIzar() {
		detail += "; from Izar on, the chain cannot show that"
	}
	confirmation.Proof = &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR, By: c.Caller.Name, Detail: detail}
	answer, err := c.Change(cmd)
	if err == nil && body.HoldDeposits && !c.Node().View().PaymentsHeld() {
		// Confirming again changes nothing, because a late repetition must not undo a "deposits
		// resume".
		return httpserver.Answer{}, problem.New(problem.WrongState,
			"restore %d was already confirmed by %s, and payments are not held: "+
				"see keysteward deposits list", body.Number, c.Node().View().Meta().GetRestore().GetConfirmedBy())
	}
	return answer, err
}
