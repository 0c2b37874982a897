package validators

import (
	"context"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// missingDeposits answers which of the given keys have no deposit on the chain. It is meant for
// keys that are not imported yet.
func (s *Service) missingDeposits(c *httpserver.Call, body wire.PublicKeys) (httpserver.Answer, error) {
	answer := wire.PublicKeys{Pubkeys: []string{}}
	pubkeys, err := pubkeyList(body.Pubkeys, maxExportedKeys)
	if err != nil || s.cfg.MissingDeposits == nil {
		return httpserver.OK(answer), err
	}
	keys := make([]validator.PublicKey, len(pubkeys))
	for i, pubkey := range pubkeys {
		keys[i] = validator.PublicKey(pubkey)
	}
	missing, err := s.cfg.MissingDeposits(c.Context(), keys)
	if err != nil {
		return httpserver.Answer{}, problem.New(problem.WrongState, "cannot look up deposits: %v", err)
	}
	for _, key := range missing {
		answer.Pubkeys = append(answer.Pubkeys, key.String())
	}
	return httpserver.OK(answer), nil
}

// depositCheckWait is how long an import request waits while the chain is searched for the deposits
// of the imported keys.
const depositCheckWait = 3 * time.Second

// awaitDepositCheck waits until the deposit controller has searched the chain for the keys'
// deposits, but no longer than depositCheckWait. It then returns the current state. No pod gets the
// keys while the search is pending.
func awaitDepositCheck(c *httpserver.Call, pubkeys []validator.PublicKey) *fsm.View {
	ctx, cancel := context.WithTimeout(c.Context(), depositCheckWait)
	defer cancel()
	for {
		view := c.Node().View()
		pending := slices.ContainsFunc(pubkeys, func(key validator.PublicKey) bool {
			return view.Key(key[:]).GetDepositCheck() == fsmpb.DepositCheck_DEPOSIT_CHECK_PENDING
		})
		if !pending || !view.WatchKeys().Wait(ctx.Done()) {
			return view
		}
	}
}

func hasNoDeposit(k *fsmpb.Key) bool {
	check := k.GetDepositCheck()
	return check == fsmpb.DepositCheck_DEPOSIT_CHECK_MISSING || check == fsmpb.DepositCheck_DEPOSIT_CHECK_WAIVED
}
