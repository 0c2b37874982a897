package operation

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
)

func (s *Service) getRestore(c *httpserver.Call) (httpserver.Answer, error) {
	r := s.restoreOf(c.View)
	if r.Number > 0 {
		addKeysOfRestore(&r, c.View)
		addRemainingWork(&r, c.View)
		r.PodsWithPausedKeys = podsWithPausedKeys(c.View)
		r.HoldReasons = c.View.Meta().GetRestore().GetHoldReasons()
		r.Disputes = listDisputes(c.View)
	}
	if r.Open {
		addFeeRecipients(&r, c.View)
	}
	if r.Open || c.View.PaymentsHeld() {
		r.UnpaidOrders = s.unpaidOrders(c.View)
	}
	if check := s.cfg.CheckRestored; check != nil && r.Open {
		if _, err := check(c.View, time.Now()); err != nil {
			r.Missing = append(r.Missing, wire.RestoreMissing{
				Code:       "liveness",
				Detail:     err.Error(),
				KeysActive: errors.Is(err, watcher.ErrActive),
			})
		}
	}
	return httpserver.OK(r), nil
}

func (s *Service) restoreOf(view *fsm.View) wire.Restore {
	r := view.Meta().GetRestore()
	w := wire.Restore{
		Number: httpserver.Int(r.GetNumber()), Open: r.GetOpen(), AfterIzar: view.IsAfterIzar(),
		BackupMade: httpserver.Time(r.GetMadeWallMs()), BackupIndex: httpserver.Int(r.GetIndex()), By: r.GetBy(),
		At:          httpserver.Time(r.GetWallMs()),
		ConfirmedBy: r.GetConfirmedBy(), ConfirmedAt: httpserver.Time(r.GetConfirmedWallMs()),
		ReplacedCluster: r.GetReplacedCluster(), ReplacedIndex: httpserver.Int(r.GetReplacedIndex()),
		Missing: []wire.RestoreMissing{}, CanHoldDeposits: r.GetOpen(),
	}
	if s.cfg.Unused != nil {
		w.Unused = s.cfg.Unused(view)
	}
	for _, m := range view.RestoreMissing() {
		w.Missing = append(w.Missing, wire.RestoreMissing{Code: m.Code, Detail: missingText(m)})
	}
	if r == nil {
		return w
	}
	for t := range view.Tokens("") {
		if t.GetSuspended() && !t.GetRevoked() && !tokenOf(t).Expired {
			w.SuspendedTokens++
		}
	}
	for cloud := range view.AllClouds() {
		if fsm.IdentitiesSuspended(cloud) {
			w.SuspendedClouds++
		}
	}
	for k := range view.QuarantinedWithoutPod() {
		switch {
		case k.GetRestored():
			w.RestingKeys++
		case isAdoptedInQuarantine(k):
			w.AdoptedKeys++
		}
	}
	return w
}

// isAdoptedInQuarantine reports whether a key was adopted, which means that its deposit was found
// on the chain without a record of it, and has been in quarantine since.
func isAdoptedInQuarantine(k *fsmpb.Key) bool {
	return k.GetAdopted() != nil && !k.GetReturned() && fsm.IsQuarantinedSinceImport(k)
}

// addKeysOfRestore lists the keys that the restore has paused and that are still paused, the
// imported keys that it has discarded and that are still missing, and those that it kept erased.
func addKeysOfRestore(w *wire.Restore, view *fsm.View) {
	r := view.Meta().GetRestore()
	for p := range view.Pauses() {
		if pauseMatters(view, p) && len(w.PausedKeys) < fsm.MaxPauseTargets {
			w.PausedKeys = append(w.PausedKeys, wire.Pause{
				Scope:  "key",
				Name:   p.GetTarget().GetName(),
				Cause:  "runs-elsewhere",
				Reason: p.GetReason(),
				Since:  httpserver.Time(p.GetWallMs()),
			})
		}
	}
	for _, pubkey := range r.GetFirstDiscardedImports() {
		if view.AwaitsImport(pubkey) {
			w.DiscardedImports = append(w.DiscardedImports, httpserver.Hex(pubkey))
		}
	}
	for pubkey := range view.LostSeeds() {
		if len(w.DiscardedAccountSeeds) < fsm.MaxPauseTargets {
			w.DiscardedAccountSeeds = append(w.DiscardedAccountSeeds, httpserver.Hex(pubkey))
		}
	}
	for pubkey := range view.KeptErased() {
		w.ErasedKeys = append(w.ErasedKeys, httpserver.Hex(pubkey))
	}
}

// pauseMatters reports whether a pause has kept a key out of use since the restore. While the
// restore is unconfirmed, this includes a key that the state lacks, because the search for deposits
// can still add it.
func pauseMatters(view *fsm.View, p *fsmpb.Pause) bool {
	k := view.PausedKey(p.GetTarget())
	carried := p.GetBlock() != fsmpb.Pause_BLOCK_UNSPECIFIED && p.GetBlock() != fsmpb.Pause_BLOCK_RETIRED_IN_POD
	predatesRestore := p.GetWallMs() <= view.Meta().GetRestore().GetWallMs()
	sinceRestore := p.GetCause() == fsmpb.Pause_CAUSE_RUNS_ELSEWHERE && predatesRestore
	return (carried || sinceRestore) && k.GetRetiredReason() == "" && (k != nil || view.RestoreOpen())
}

// podsWithPausedKeys lists every pod with keys that have been paused since the restore, even if
// there are too many keys to list.
func podsWithPausedKeys(view *fsm.View) (pods []wire.PodWithPausedKeys) {
	counts := make(map[wire.PodWithPausedKeys]int)
	for p := range view.Pauses() {
		if !pauseMatters(view, p) {
			continue
		}
		for _, pod := range p.GetPods() {
			counts[wire.PodWithPausedKeys{Namespace: pod.GetNamespace(), Pod: pod.GetName(), PodUID: pod.GetUid()}]++
		}
	}
	for pod, keys := range counts {
		pod.Keys = keys
		pods = append(pods, pod)
	}
	slices.SortFunc(pods, func(a, b wire.PodWithPausedKeys) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Pod, b.Pod), cmp.Compare(a.PodUID, b.PodUID))
	})
	return pods
}

func (s *Service) unpaidOrders(view *fsm.View) (orders []wire.UnpaidOrder) {
	for _, o := range view.UnpaidOrders() {
		order := wire.UnpaidOrder{
			Pool:              o.Pool,
			Keys:              o.Keys,
			AmountGwei:        s.cfg.DefaultPool.AmountGwei,
			WithdrawalAddress: s.cfg.DefaultPool.WithdrawalAddress,
		}
		if o.Terms != nil {
			order.AmountGwei = httpserver.Int(o.Terms.GetAmountGwei())
			order.WithdrawalAddress = common.BytesToAddress(o.Terms.GetCredentials()).Hex()
		}
		orders = append(orders, order)
	}
	return orders
}

// addRemainingWork counts what still waits for the operator.
func addRemainingWork(w *wire.Restore, view *fsm.View) {
	r := view.Meta().GetRestore()
	w.WaitEndsAt = httpserver.EndOfWait(view, r.GetBarrierMs())
	for range view.UnplacedKeys() {
		w.UnplacedKeys++
	}
	for k := range view.QuarantinedWithoutPod() {
		confirmed := k.GetProof() != nil && !fsm.IsContradicted(k)
		sinceRestore := r.GetOpen() || k.GetFence() <= r.GetConfirmedFence()
		switch {
		case isAdoptedInQuarantine(k) && confirmed:
			w.ConfirmedAdoptedKeys++
		case !isAdoptedInQuarantine(k) && fsm.IsQuarantinedSinceImport(k) && !confirmed && sinceRestore:
			w.UnconfirmedImports++
		}
	}
	for a := range view.Allocations() {
		if a.GetCode() == fsm.CodeRestored && a.GetProof() == nil {
			w.ListedPods++
		}
	}
	for a := range view.Accounts() {
		w.DepositsStopped = w.DepositsStopped || view.StopOf(a) != nil
	}
}

func missingText(m fsm.Missing) string {
	if m.Code == fsm.MissingAccount {
		return fmt.Sprintf(
			"the next nonce of account %s on chain %d is unknown until all its transactions are finalized",
			httpserver.Hex(m.Account.GetAddress()), m.Account.GetChainId())
	}
	return fmt.Sprintf("the chain is being searched for deposits of the seed's keys: the next index is %d", m.NextIndex)
}
