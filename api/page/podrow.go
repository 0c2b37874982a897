package page

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

type podRow struct {
	// Group has the totals of a namespace. It is set only in the table row of the namespace's first
	// pod.
	Group                                   *namespaceTotals
	Name, FullName, UID, Node, Pool, Toggle string
	// State is the state of the pod's allocation, such as "Held". Health is zero for a visitor
	// without sign-in.
	State                              string
	Health                             wire.Health
	Validators, Balance, Signed, Signs string
	Since                              time.Time

	Open bool
	Keys []keyRow
	// More is the number of keys that are not shown.
	More                    int
	Holding, Waiting        string
	MayRelease, MayWithdraw bool
	Duties                  string
	MayPause                bool
}

func (v *viewRequest) podRow(s *search, p listedPod, open bool) podRow {
	h := p.holding
	row := podRow{
		Name: p.GetName(), FullName: p.FullName(), UID: p.GetUid(), Node: h.Node, State: v.podState(p), Open: open,
		Signs: "Keystores", Since: httpserver.Time(cmp.Or(h.SinceWallMs, p.request.GetSinceWallMs())),
	}
	waitsForRemoteKeys := h.Pod == nil && p.request.GetRemote()
	if h.Remote || waitsForRemoteKeys {
		row.Signs = "Remote signer"
	}
	row.Pool = v.poolLabel(p.pool())
	var balance uint64
	epoch := int64(-1)
	statuses := make(map[string]int)
	all := s.matchesPod(p)
	for _, pubkey := range h.Keys {
		k := v.redactKey(v.state.Key(pubkey))
		balance += k.GetEffectiveBalanceGwei()
		statuses[k.GetValidatorStatus()]++
		if h.Remote {
			epoch = max(epoch, v.signedEpoch(pubkey))
		}
		if open && len(row.Keys) < pageRows && (all || s.isNamed[string(pubkey)]) {
			row.Keys = append(row.Keys, v.keyRow(k))
		}
	}
	row.Validators = validatorCounts(statuses)
	row.Balance = formatBillions(balance)
	// The signing history of a shared key does not say which pod asked. If this pod does not work,
	// the last signature was made for another pod.
	if h.PoolPod == nil || v.poolPod(p).Working {
		row.Signed = v.epochText(epoch)
	}
	if open {
		row.More = len(h.Keys) - len(row.Keys)
		v.describeHolding(&row, p)
	}
	return row
}

// poolPod returns a pod of a shared pool as the view Pools shows it. For a caller who does not see
// the pool, it uses the replicated state, which is slower to show that a pod has stopped working.
func (v *viewRequest) poolPod(p listedPod) wire.PoolPod {
	for _, pool := range v.Keys.Pools {
		for _, listed := range pool.Pods {
			if listed.Namespace == p.GetNamespace() && listed.Pod == p.GetName() && listed.PodUID == p.GetUid() {
				return listed
			}
		}
	}
	stored := p.holding.PoolPod
	state := fsm.PoolPodState(stored)
	return wire.PoolPod{
		Namespace: p.GetNamespace(), Pod: p.GetName(), State: state,
		Working: state != "silent" && stored.GetWork() == fsmpb.PoolPod_WORK_WORKING,
	}
}

// SharedState returns the label for the state of a pod of a shared pool. The API's "failed" also
// stands for a pod that does not attest because it is paused.
func (v *viewRequest) SharedState(pool string, p wire.PoolPod) string {
	targets := fsm.TargetsOfPod(&fsmpb.Pod{Namespace: p.Namespace, Name: p.Pod}, pool)
	if p.State == "failed" && v.SignedIn() && v.state.FirstPause(targets) != nil {
		return wire.HealthStatePaused.Label()
	}
	return capitalize(p.State)
}

func (v *viewRequest) podState(p listedPod) string {
	switch {
	case p.holding.PoolPod != nil:
		return v.SharedState(v.state.PoolName(p.pool()), v.poolPod(p))
	case p.hasState("quarantined"):
		return "Quarantined"
	case p.request != nil:
		return "Waits for keys"
	case p.holding.Allocation.GetCode() != "":
		return "Terminating"
	}
	return "Held"
}

func (v *viewRequest) describeHolding(row *podRow, p listedPod) {
	a := p.holding.Allocation
	switch {
	case p.holding.PoolPod != nil:
		row.Holding = "The pool's keys are divided among its pods, and the cluster signs for them. A pod keeps its " +
			"keys until other pods serve them. If a pod is paused or does not attest, other pods get its keys too."
		return
	case a == nil:
	case p.hasState("quarantined"):
		row.Holding = "Quarantined until " + validators.RestsUntil(v.state.Meta(), a) + "."
	case a.GetRemote():
		row.Holding = "The cluster signs for this pod."
	default:
		row.Holding = "The pod has the keys as files; the cluster does not see its signatures."
	}
	if a.GetDetail() != "" {
		row.Holding += " Reason: " + a.GetCode() + ", " + a.GetDetail()
	}
	// The release button is hidden if the keys are in quarantine because a backup was restored.
	// Their pod is probably still signing with them.
	row.MayRelease = a != nil && a.GetProof() == nil && a.GetCode() != fsm.CodeRestored && v.May("release")
	if p.request != nil {
		w := validators.PendingOf(v.state, &v.call.Caller, p.request)
		row.Waiting = fmt.Sprintf("Requests %s, %d ready: %s",
			countWithNoun(w.Keys, "key", "keys"), w.Held+w.Ready, w.Reason.Detail)
		row.MayWithdraw = v.May("withdraw")
	}
}

func validatorCounts(statuses map[string]int) string {
	var counts []string
	for _, name := range slices.Sorted(maps.Keys(statuses)) {
		label := validatorStatus(name)
		counts = append(counts, countWithNoun(statuses[name], cmp.Or(label, "key"), cmp.Or(label, "keys")))
	}
	return strings.Join(counts, ", ")
}
