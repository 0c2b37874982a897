package validators

import (
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/izar"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// checkTopUp refuses a top-up instead of storing it. A stored one would expire in minutes, and
// meanwhile block an exit of the same key.
func (s *Service) checkTopUp(op *fsmpb.StakeOperation) error {
	if op.GetKind() != fsmpb.StakeOperation_KIND_TOP_UP || !s.cfg.Izar.Applies() {
		return nil
	}
	return problem.New(problem.WrongState, "nothing was sent: top-ups wait (%s), because %s",
		waiting.BeforeIzar, izar.Explanation)
}
