package health

import (
	"slices"

	"github.com/keysteward/keysteward/api/overview/internal/checks"
	"github.com/keysteward/keysteward/api/overview/internal/grid"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/format"
)

// FailingPods counts the pods that fail.
func FailingPods(objects []grid.Object) (n int) {
	for _, o := range objects {
		if o.Kind == wire.ObjectKindPod && o.Health.State == wire.HealthStateFailing {
			n++
		}
	}
	return n
}

// UnlistedFailingPods returns the first failing pods of shared pools that have no item of their
// own. Neither the verdict nor the grid shows them, because other pods make up for them.
func UnlistedFailingPods(objects []grid.Object) (pods []wire.ObjectHealth) {
	for _, o := range objects {
		if o.Kind != wire.ObjectKindPod || !o.Shared || o.Health.State != wire.HealthStateFailing {
			continue
		}
		// A critical item about its pool or the cluster explains the pod too.
		explains := func(it wire.AttentionItem) bool {
			return it.Severity == wire.SeverityCritical || it.Object == format.PodName(o.Namespace, o.Name)
		}
		if len(pods) < checks.MaxPerCode && !slices.ContainsFunc(o.Health.Items, explains) {
			pods = append(pods, o.ObjectHealth)
		}
	}
	return pods
}

// ValidatorConcern returns a headline if one of the caller's objects does not work. A shared pool
// stands for its pods as long as one is left to make up for the others. A caller who does not see
// the pool has only her pods to go by.
func (e *Evaluator) ValidatorConcern(objects []grid.Object) (concern string) {
	hasPodLeft := make(map[string]bool)
	for _, o := range objects {
		if o.Kind == wire.ObjectKindPod && o.Shared && o.Health.State != wire.HealthStateFailing {
			hasPodLeft[grid.HolderOf(o.ObjectHealth).Pool] = true
		}
	}
	for _, o := range objects {
		pool := grid.HolderOf(o.ObjectHealth).Pool
		isPod := o.Kind == wire.ObjectKindPod
		hasRow := isPod != o.Shared
		switch rank := o.Health.State.Rank(); {
		case rank > wire.HealthStatePaused.Rank(), o.MayBeChance:
		case !hasRow && e.caller.HasPool(pool) && (!isPod || hasPodLeft[pool]):
		case o.Health.State == wire.HealthStatePaused:
			if concern == "" {
				concern = "Signing is paused"
			}
		case hasRow:
			return grid.NotAllValidatorsWork
		default:
			concern = "Not all pods work"
		}
	}
	return concern
}
