package validators

import (
	"slices"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// resumeDeposits handles the operator's confirmation that deposits can continue after something
// else has used the funding account, or after a restore.
func resumeDeposits(c *httpserver.Call, body wire.SeenStop) (httpserver.Answer, error) {
	address, err := validator.ParseAddress(body.Account)
	if err != nil {
		return httpserver.Answer{}, problem.BadField("account", "%v", err)
	}
	if body.ChainID < 1 || body.Nonce < 0 {
		return httpserver.Answer{}, problem.BadField("nonce",
			"expected a chain ID of at least 1 and a nonce of at least 0, got %d and %d",
			body.ChainID, body.Nonce)
	}
	if err := c.Barrier(); err != nil {
		return httpserver.Answer{}, err
	}
	view := c.Node().View()
	stop := view.StopOf(view.Account(uint64(body.ChainID), address[:]))
	unseen := func(kind fsm.StopKind) bool { return !slices.Contains(fsm.StopKindsOf(body.Reason), kind) }
	if stop != nil && body.Reason != "" && slices.ContainsFunc(fsm.StopKindsOf(stop.GetReason()), unseen) {
		return httpserver.Answer{}, problem.New(problem.StaleStop,
			"nothing was resumed, because deposits are stopped for a new reason; "+
				"resolve every reason, then resume again: %s",
			stop.GetReason())
	}
	return c.Change(fsmpb.NewCommand(&fsmpb.ResumeDeposits{
		ChainId: uint64(body.ChainID), Account: address[:], Nonce: uint64(body.Nonce),
	}))
}
