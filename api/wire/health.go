package wire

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
