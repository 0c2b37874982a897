package wire

import (
	"fmt"
	"slices"
)

// Label returns the word that people see for the state. For a state that only a newer server knows,
// it returns "Not known".
func (s HealthState) Label() string {
	switch s {
	case HealthStateWorking:
		return "Working"
	case HealthStateDegraded:
		return "Degraded"
	case HealthStateFailing:
		return "Failing"
	case HealthStatePaused:
		return "Paused"
	case HealthStateWaiting:
		return "Waiting"
	case HealthStateIdle:
		return "Idle"
	default:
		return "Not known"
	}
}

// Rank orders the states for lists: the lower it is, the sooner a person should look.
func (s HealthState) Rank() int {
	switch s {
	case HealthStateFailing:
		return 0
	case HealthStateDegraded:
		return 1
	case HealthStatePaused:
		return 2
	case HealthStateWaiting:
		return 4
	case HealthStateWorking:
		return 5
	case HealthStateIdle:
		return 6
	default:
		return 3
	}
}

// Concern returns the one-line verdict that the web page and the CLI show, or "" if everything is
// healthy. An attention item appears only after a fault has lasted a while, so Concern also checks
// the members and the rows of the epoch grid directly.
func (o Overview) Concern() string {
	isUnready := func(m MemberFigures) bool { return m.State != MemberStateLeader && m.State != MemberStateInSync }
	missesDuties := func(r EpochRow) bool { return r.Object.Health.State.Rank() <= HealthStateDegraded.Rank() }
	switch {
	case o.Outage != "":
		return o.Outage
	case o.Attention.Total == 1:
		return "1 thing needs attention"
	case o.Attention.Total > 1:
		return fmt.Sprintf("%d things need attention", o.Attention.Total)
	case o.Cluster.Leader == "" || slices.ContainsFunc(o.Cluster.Members, isUnready):
		return "Not all nodes are ready"
	case slices.ContainsFunc(o.Grid.Rows, missesDuties):
		return "Not all validators work"
	}
	return ""
}
