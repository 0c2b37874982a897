package validators

import (
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/conditions"
)

// maxReason is the maximum length in bytes of the reason that a caller gives.
const maxReason = 256

// retireKey takes a key out of use. The state machine checks whether the key is in use, so no
// pod can get the key between that check and the retirement.
func retireKey(c *httpserver.Call, body wire.Retirement) (httpserver.Answer, error) {
	pubkey, err := pathPubkey(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if err := retire(c, pubkey, body); err != nil {
		return httpserver.Answer{}, err
	}
	return httpserver.OK(keyOf(c, c.Node().View(), c.Node().View().Key(pubkey))), nil
}

func retire(c *httpserver.Call, pubkey []byte, body wire.Retirement) error {
	if strings.TrimSpace(body.Reason) == "" || len(body.Reason) > maxReason {
		return problem.BadField("reason", "expected a reason of 1 to %d bytes", maxReason)
	}
	if !body.Force {
		if err := refuseRetiringOnlyCopy(c, pubkey); err != nil {
			return err
		}
	}
	_, err := c.Propose(fsmpb.NewCommand(&fsmpb.RetireKeys{
		Pubkeys: [][]byte{pubkey}, Reason: fsm.RetiredOperator, Detail: body.Reason, Force: body.Force,
	}))
	return err
}

// unretireKey undoes an operator's retirement. The state machine makes every check.
func (s *Service) unretireKey(c *httpserver.Call, body wire.RetiredKey) (httpserver.Answer, error) {
	pubkey, err := pathPubkey(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if err := s.unretire(c, pubkey, body.Fence); err != nil {
		return httpserver.Answer{}, err
	}
	view := c.Node().View()
	return httpserver.OK(keyOf(c, view, view.Key(pubkey))), nil
}

func (s *Service) unretire(c *httpserver.Call, pubkey []byte, fence int64) error {
	if fence < 0 {
		return problem.BadField("fence", "%d is not the fencing token of a key: expected 0 or greater", fence)
	}
	unretire := &fsmpb.UnretireKey{Pubkey: pubkey, Fence: uint64(fence), ReadsChain: s.cfg.MissingDeposits != nil}
	_, err := c.Propose(fsmpb.NewCommand(unretire))
	return err
}

// refuseRetiringOnlyCopy refuses to retire an imported key. The cluster may have the only copy of
// its secret, and the mnemonic cannot restore it.
//
// The check cannot run in the state machine: members with an older version would still retire the
// key, and their state would diverge. Checking before the command is proposed causes no race,
// because a key is marked as imported when it is first stored.
func refuseRetiringOnlyCopy(c *httpserver.Call, pubkey []byte) error {
	if err := c.Barrier(); err != nil {
		return err
	}
	view := c.Node().View()
	k := view.Key(pubkey)
	if k == nil {
		return problem.New(problem.NotFound, "key 0x%x does not exist", pubkey)
	}
	facts := conditions.Recorded(view, k)
	isOnlyCopy := func(f conditions.Finding) bool {
		return f.Code == conditions.Imported && f.Decision == conditions.Force
	}
	if !slices.ContainsFunc(conditions.Check(conditions.Retire, facts), isOnlyCopy) {
		return nil
	}
	return problem.New(problem.OnlyCopy,
		"key 0x%x: %s. Use force to retire it anyway, or keysteward keys export to run it elsewhere",
		pubkey, strings.Join(conditions.Warnings(conditions.Retire, facts), "; "))
}
