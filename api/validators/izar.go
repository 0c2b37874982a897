package validators

import (
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/izar"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// checkTopUp refuses a top-up instead of storing it. A stored one would expire in minutes, and
// meanwhile block an exit of the same key.
func (s *Service) checkTopUp(view *fsm.View, op *fsmpb.StakeOperation) error {
	if op.GetKind() != fsmpb.StakeOperation_KIND_TOP_UP || !s.cfg.Izar.Applies() {
		return nil
	}
	return problem.New(problem.WrongState, "nothing was sent: top-ups wait (%s), because %s",
		waiting.BeforeIzar, izar.Explain(view))
}

// pubkeyOfAnyKey is [pathPubkey] for a path that may have a validator's post-quantum key instead.
func pubkeyOfAnyKey(c *httpserver.Call) ([]byte, error) {
	var key leanxmss.PublicKey
	if key.UnmarshalText([]byte(c.Param("pubkey"))) != nil {
		return pathPubkey(c)
	}
	k := c.View.PQKey(key[:])
	if k == nil || pq.KeyOf(k).PublicKey != key || (visibleState{c}).key(k.GetPubkey()) == nil {
		return nil, problem.New(problem.NotFound, "no validator has the post-quantum key %s", key)
	}
	return k.GetPubkey(), nil
}

// emptyAllocation is the answer to a pod that has no validator left after Izar.
func emptyAllocation(view *fsm.View, body allocationBody) *wire.Allocation {
	return &wire.Allocation{
		ClusterID: view.Meta().GetClusterId(), Namespace: body.Namespace, Pod: body.Pod, PodUID: body.PodUID,
		Pool: body.Pool, RemoteSigner: body.RemoteSigner, State: wire.AllocationStateHeld,
		Since: time.Now().UTC(), Keys: []string{}, LostKeys: int(body.Keys), AfterIzar: true,
	}
}
