package page

import (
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
