package validators

import (
	"fmt"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/izar"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
	"github.com/keysteward/keysteward/node/format"
)

// holdsDeposits reports whether only the Izar fork keeps the cluster from buying keys for a
// request.
func (s *Service) holdsDeposits(view *fsm.View, body allocationBody) bool {
	return s.cfg.Izar.Applies() && view.MayPayFor(view.Pool(body.Pool).GetId()) &&
		view.Secret(fsm.SecretSeed) != nil && !view.RestoreOpen()
}

// forbidsDeposits reports whether the state machine must refuse the request if it needs a deposit.
// It does not subtract lost keys from such a request. So a pod that has lost keys asks as usual,
// and the deposit controller withdraws its request if necessary.
func (s *Service) forbidsDeposits(view *fsm.View, body allocationBody) bool {
	return s.cfg.PoolOnly || (s.holdsDeposits(view, body) && body.keysToGet(view) == int(body.Keys))
}

func (b *allocationBody) izarRequest(view *fsm.View) izar.Request {
	return izar.Request{
		Pod: b.pod(), Pool: view.Pool(b.Pool).GetId(), Keys: b.keysToGet(view), NeedsAll: b.countsKeys,
	}
}

// lowerTo lowers the request until the pod gets no more than this many keys. It leaves the lost
// keys in the request if it can, because a lower request uses up their count. That is impossible if
// the pod gets fewer keys than it had left.
func (b *allocationBody) lowerTo(view *fsm.View, keys int) {
	for surplus := b.keysToGet(view) - keys; surplus > 0; surplus = b.keysToGet(view) - keys {
		b.Keys -= int64(surplus)
		b.unbought += surplus
	}
}

// waitForIzar answers 202 to a pod that needs a deposit. Its request is not stored.
func (s *Service) waitForIzar(view *fsm.View, body allocationBody, available int) httpserver.Answer {
	r := body.izarRequest(view)
	pool := view.PoolName(r.Pool)
	supply := fmt.Sprintf("pool %s has %d of the pod's %s", pool, available, format.Plural(r.Keys, "key"))
	switch {
	case available == 0:
		supply = fmt.Sprintf("pool %s has no free key for the pod; imported keys become free after "+
			"keysteward keys confirm-stopped and their quarantine", pool)
	case r.NeedsAll && available < r.Keys:
		supply += fmt.Sprintf(", and this version of the command accepts no fewer: upgrade it, or set --keys %d",
			available)
	default:
		supply += ", which it gets in five minutes unless another pod takes them"
	}
	return waitForKeystores(view, body, wire.Reason{
		Code:   string(waiting.BeforeIzar),
		Since:  s.cfg.Izar.Add(r).UTC(),
		Detail: supply + "; none are bought, because " + izar.Explanation,
	})
}

// checkTopUp refuses a top-up instead of storing it. A stored one would expire in minutes, and
// meanwhile block an exit of the same key.
func (s *Service) checkTopUp(op *fsmpb.StakeOperation) error {
	if op.GetKind() != fsmpb.StakeOperation_KIND_TOP_UP || !s.cfg.Izar.Applies() {
		return nil
	}
	return problem.New(problem.WrongState, "nothing was sent: top-ups wait (%s), because %s",
		waiting.BeforeIzar, izar.Explanation)
}
