package deposits

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/izar"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// Izar returns [Config.Izar], which the API shares with the controller.
func (c *Controller) Izar() *izar.Hold { return c.cfg.Izar }

// withdrawHeldRequests moves each request that needs another deposit from the replicated state to
// the [izar.Hold], which frees the keys that it has reserved. The API stores few such requests, but
// older ones exist, and a request can lose the keys that it waits for. The newest request goes
// first, because its keys may be enough for an older one.
func (it *depositIteration) withdrawHeldRequests(ctx context.Context) error {
	view := it.session.View()
	if !it.cfg.Izar.Applies() || view.RestoreOpen() || !hasAny(view.ToSign()) {
		return nil
	}
	newestFirst := func(a, b *fsmpb.Request) int { return cmp.Compare(b.GetSeq(), a.GetSeq()) }
	for _, listed := range slices.SortedFunc(view.Requests(), newestFirst) {
		view = it.session.View()
		r := view.Request(listed.GetPod().GetNamespace(), listed.GetPod().GetName())
		if !needsDeposit(view, r) {
			continue
		}
		pod := r.GetPod()
		it.cfg.Izar.Add(izar.Request{Pod: pod, Pool: r.GetPool(), Keys: int(r.GetKeys())})
		// Without a fencing token and a proof, this command cannot affect an allocation.
		_, err := it.session.Propose(ctx, fsmpb.NewCommand(&fsmpb.Release{
			Namespace: pod.GetNamespace(), Pod: pod.GetName(), PodUid: pod.GetUid(),
		}))
		if errors.Is(err, fsm.Refused(fsm.NotFound)) || errors.Is(err, fsm.Refused(fsm.StaleFence)) {
			continue // The request has just ended.
		}
		if err != nil {
			return fmt.Errorf("withdraw the request of pod %s: %w", pod.FullName(), err)
		}
		it.log.Info("request withdrawn: its deposits wait for the Izar fork", "pod", pod.FullName())
	}
	return nil
}

func needsDeposit(view *fsm.View, r *fsmpb.Request) bool {
	return slices.ContainsFunc(r.GetReserved(), func(pubkey []byte) bool {
		return view.Deposit(pubkey).GetState() == fsmpb.DepositState_DEPOSIT_STATE_PLANNED
	})
}

// reportIzar adds a reason to wait if a pod or a shared pool needs a deposit. It must be the last
// reason, because it lasts for weeks and would hide every fault of signed transactions.
func (it *depositIteration) reportIzar() {
	const maxNamed = 3
	if !it.cfg.Izar.Applies() {
		return
	}
	names := it.cfg.Izar.Waiting()
	view := it.session.View()
	named := make(map[uint32]bool)
	for d := range view.ToSign() {
		if pool := fsm.PoolID(view.Key(d.GetPubkey())); !named[pool] {
			named[pool] = true
			names = append(names, "pool "+view.PoolName(pool))
		}
	}
	if len(names) > maxNamed {
		names = append(names[:maxNamed], fmt.Sprintf("and %d more", len(names)-maxNamed))
	}
	if len(names) > 0 {
		it.addReason(waiting.For(waiting.BeforeIzar, "no keys are bought for %s, because %s",
			strings.Join(names, ", "), izar.Explanation))
	}
}
