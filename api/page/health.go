package page

import (
	"maps"
	"slices"

	"github.com/keysteward/keysteward/api/overview"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/format"
)

var healthShapes = map[wire.HealthState]string{
	wire.HealthStateWorking: "", wire.HealthStateDegraded: "warn", wire.HealthStateFailing: "bad",
	wire.HealthStatePaused: "paused", wire.HealthStateWaiting: "wait", wire.HealthStateIdle: "off",
}

func healthStatus(state wire.HealthState) statusLabel {
	shape, known := healthShapes[state]
	if !known {
		shape = "unknown"
	}
	return statusLabel{shape, state.Label()}
}

func verdictShape(level wire.VerdictLevel) string {
	return map[wire.VerdictLevel]string{
		wire.VerdictGood: "good", wire.VerdictNotice: "wait", wire.VerdictWarning: "warn", wire.VerdictCritical: "bad",
	}[level]
}

// HealthStates returns the choices of the filter by health, the worst first.
func (*viewRequest) HealthStates() []wire.HealthState {
	states := append(slices.Collect(maps.Keys(healthShapes)), wire.HealthStateUnknown)
	slices.SortFunc(states, func(a, b wire.HealthState) int { return a.Rank() - b.Rank() })
	return states
}

// wantedHealth returns the state that lists are filtered by, or "". A visitor without sign-in has
// no such filter, because problems are not public.
func (v *viewRequest) wantedHealth() wire.HealthState {
	if !v.SignedIn() {
		return ""
	}
	return wire.HealthState(v.Param("health"))
}

// healthIndex has the health of pods by NAMESPACE/NAME, and of pools by their name, which has no
// slash.
type healthIndex map[string]wire.Health

// healthOf returns nothing to a visitor without sign-in, because problems are not public.
func (v *viewRequest) healthOf(f overview.Filter) healthIndex {
	if !v.SignedIn() {
		return nil
	}
	index := healthIndex{}
	for _, o := range v.cfg.Overview.Health(v.call.Caller, f) {
		index[objectName(o)] = o.Health
	}
	return index
}

func objectName(o wire.ObjectHealth) string {
	if o.Kind == wire.ObjectKindPod {
		return format.PodName(o.Namespace, o.Name)
	}
	return o.Name
}
